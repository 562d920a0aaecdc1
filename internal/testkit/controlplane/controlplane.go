// Package controlplane runs a real kube-apiserver with its etcd through controller-runtime's envtest.
// A test can stop, freeze and restart the API server. There are no Kubernetes nodes and no
// controllers. Both programs end with the test's process.
package controlplane

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/kubetest"
)

// timeout limits the start and the end of a program. It is long, because the machine may be busy.
const timeout = 2 * time.Minute

const issuer = "https://kubernetes.default.svc"

// Server is a kube-apiserver with its etcd.
type Server struct {
	dir     string
	env     *envtest.Environment
	api     *envtest.APIServer
	process *os.Process  // of the API server
	output  child.Output // of the API server
}

// Start starts both programs and waits until the API server is ready.
func Start(ctx context.Context) (*Server, error) {
	bin, err := Binaries()
	if err != nil {
		return nil, err
	}
	port, err := child.FreePort() // no outgoing connection takes it during a restart
	if err != nil {
		return nil, err
	}
	s := &Server{}
	if s.dir, err = os.MkdirTemp("", "controlplane-"); err != nil {
		return nil, err
	}

	log.SetLogger(logr.Discard())
	etcd := &envtest.Etcd{Path: filepath.Join(s.dir, "etcd.sh")}
	etcd.Configure().Set("unsafe-no-fsync", "true")
	// With its own CertDir, the API server keeps its keys in a restart.
	s.api = &envtest.APIServer{Path: filepath.Join(s.dir, "kube-apiserver.sh"), CertDir: s.dir, Err: &s.output}
	s.api.Address, s.api.Port = "127.0.0.1", strconv.Itoa(port)
	s.api.Configure().Set("service-account-issuer", issuer)
	s.env = &envtest.Environment{
		ControlPlane:             envtest.ControlPlane{APIServer: s.api, Etcd: etcd},
		UseExistingCluster:       new(false), // whatever $USE_EXISTING_CLUSTER says
		ControlPlaneStartTimeout: timeout, ControlPlaneStopTimeout: timeout,
	}

	if err := s.start(ctx, bin); err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %s", err, &s.output), s.Close())
	}
	return s, nil
}

func (s *Server) start(ctx context.Context, bin string) error {
	bin, err := filepath.Abs(bin)
	err = errors.Join(err, wrapper(s.api.Path).write(filepath.Join(bin, "kube-apiserver")),
		wrapper(s.env.ControlPlane.Etcd.Path).write(filepath.Join(bin, "etcd")))
	if err != nil {
		return err
	}
	if _, err := s.env.Start(); err != nil {
		return err
	}
	if err := os.WriteFile(s.CAFile(), s.env.Config.CAData, 0o600); err != nil {
		return err
	}
	return s.awaitReady(ctx)
}

// awaitReady waits for /readyz. envtest waits only for /healthz, which does not cover the caches.
func (s *Server) awaitReady(ctx context.Context) (err error) {
	if s.process, err = wrapper(s.api.Path).process(); err != nil {
		return err
	}
	admin, err := s.Admin()
	if err != nil {
		return err
	}
	return poll(ctx, func(ctx context.Context) error {
		return admin.RESTClient().Get().AbsPath("/readyz").Do(ctx).
			Error()
	})
}

func poll(ctx context.Context, try func(context.Context) error) error {
	var last error
	err := wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, timeout, true, func(ctx context.Context) (bool, error) {
		last = try(ctx)
		return last == nil, nil
	})
	return errors.Join(err, last)
}

// Close ends both programs and removes their files.
func (s *Server) Close() error { return errors.Join(s.StopAPI(), s.env.Stop(), os.RemoveAll(s.dir)) }

// Addr returns the address of the API server, as host:port.
func (s *Server) Addr() string { return s.api.HostPort() }

// CAFile returns the path of the certificate that clients must trust.
func (s *Server) CAFile() string { return filepath.Join(s.dir, "ca.crt") }

// Admin returns a client with all rights. Do not give it to the code under test.
func (s *Server) Admin() (*kubernetes.Clientset, error) {
	return kubernetes.NewForConfig(s.AdminConfig())
}

// AdminConfig returns the configuration of Admin.
func (s *Server) AdminConfig() *rest.Config {
	config := rest.CopyConfig(s.env.Config)
	config.Host, config.QPS = "https://"+s.Addr(), -1
	return config
}

// AdminKubeconfig returns the content of a kubeconfig file for Admin.
func (s *Server) AdminKubeconfig() string { return string(s.env.KubeConfig) }

// AdminToken returns a new token with all rights, for a client that cannot use Admin's certificate.
func (s *Server) AdminToken(ctx context.Context) (string, error) {
	admin, err := s.Admin()
	if err != nil {
		return "", err
	}
	meta, create := metav1.ObjectMeta{GenerateName: "admin-"}, metav1.CreateOptions{}
	account, err := admin.CoreV1().ServiceAccounts("default").Create(ctx, &corev1.ServiceAccount{ObjectMeta: meta}, create)
	if err != nil {
		return "", err
	}
	_, err = admin.RbacV1().ClusterRoleBindings().Create(ctx, &rbacv1.ClusterRoleBinding{
		ObjectMeta: meta, RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "cluster-admin"},
		Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: account.Namespace, Name: account.Name}},
	}, create)
	if err != nil {
		return "", err
	}
	return kubetest.Token(ctx, admin, account.Namespace, account.Name, nil)
}

// Kubeconfig returns the content of a kubeconfig file. credentials is the entry of the user, such
// as "tokenFile: /path".
func (s *Server) Kubeconfig(credentials string) string {
	return fmt.Sprintf(`
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://%s", certificate-authority: %s}}]
users: [{name: test, user: {%s}}]
`, s.Addr(), s.CAFile(), credentials)
}

// StopAPI ends the API server with SIGKILL. etcd keeps the data.
func (s *Server) StopAPI() error {
	if s.process != nil {
		_ = s.process.Kill() // it may have ended already
	}
	// Stop fails between the end of the process and the moment at which envtest notices it.
	return poll(context.Background(), func(context.Context) error { return s.api.Stop() })
}

// StartAPI starts the API server again at the same address, and waits until it is ready.
func (s *Server) StartAPI(ctx context.Context) error {
	if err := s.api.Start(); err != nil {
		return fmt.Errorf("%w: %s", err, &s.output)
	}
	return s.awaitReady(ctx)
}

// FreezeAPI suspends the API server with SIGSTOP. It still accepts connections, but does not
// answer.
func (s *Server) FreezeAPI() error { return child.Freeze(s.process) }

// ThawAPI continues a frozen API server.
func (s *Server) ThawAPI() error { return s.process.Signal(syscall.SIGCONT) }
