// Package controlplane runs a real kube-apiserver with its etcd for tests. A test can stop, freeze
// and restart the API server. There are no Kubernetes nodes and no controllers. Both programs end
// with the test's process.
package controlplane

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"

	"github.com/podlease/podlease/internal/testkit/child"
)

// version returns the Kubernetes version that test/cluster/cluster uses.
func version() string {
	const newest, packaged = "v1.37.2", "v1.34.3"
	asked := os.Getenv("KUBE_VERSION")
	if _, err := exec.LookPath("micromamba"); err == nil && asked == "" {
		return packaged
	}
	if asked == "" || asked == "newest" {
		return newest
	}
	return asked
}

// startTimeout limits the wait until the API server is ready. It is long, because the machine may
// be busy.
const startTimeout = 2 * time.Minute

const (
	adminToken = "admin-of-a-test"
	issuer     = "https://kubernetes.default.svc"
)

// Server is a kube-apiserver with its etcd.
type Server struct {
	dir, bin       string
	port           int
	etcdClientPort int
	etcdPeerPort   int
	etcd           *child.Process
	apiserver      *child.Process
}

// Binaries returns the folder with kube-apiserver and etcd. It is $KUBEBUILDER_ASSETS, or, if that
// is not set, the folder to which test/cluster/cluster writes them.
func Binaries() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "podlease-cluster", "bin-"+version())
	if assets := os.Getenv("KUBEBUILDER_ASSETS"); assets != "" {
		dir = assets
	}
	for _, name := range []string{"kube-apiserver", "etcd"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			return "", fmt.Errorf("%w: run export KUBEBUILDER_ASSETS=$(hack/envtest-assets)", err)
		}
	}
	return dir, nil
}

// Start starts both programs and waits until the API server is ready.
func Start(ctx context.Context) (*Server, error) {
	bin, err := Binaries()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "controlplane-")
	if err != nil {
		return nil, err
	}
	s := &Server{dir: dir, bin: bin}
	if err := errors.Join(s.ports(), s.keys()); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.startEtcd(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.StartAPI(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close ends both programs and removes their files.
func (s *Server) Close() error {
	var errs []error
	for _, p := range []*child.Process{s.apiserver, s.etcd} {
		if p != nil {
			errs = append(errs, p.Kill())
		}
	}
	return errors.Join(append(errs, os.RemoveAll(s.dir))...)
}

// Addr returns the address of the API server, as host:port.
func (s *Server) Addr() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(s.port)) }

// CAFile returns the path of the certificate that clients must trust.
func (s *Server) CAFile() string { return filepath.Join(s.dir, "serving.crt") }

// Admin returns a client with all rights. Do not give it to the code under test.
func (s *Server) Admin() (*kubernetes.Clientset, error) {
	return kubernetes.NewForConfig(s.AdminConfig())
}

// AdminConfig returns the configuration of Admin.
func (s *Server) AdminConfig() *rest.Config {
	return &rest.Config{
		Host:            "https://" + s.Addr(),
		BearerToken:     adminToken,
		TLSClientConfig: rest.TLSClientConfig{CAFile: s.CAFile()},
		QPS:             -1,
	}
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
func (s *Server) StopAPI() error { return s.apiserver.Kill() }

// FreezeAPI suspends the API server with SIGSTOP. It still accepts connections, but does not
// answer.
func (s *Server) FreezeAPI() error { return s.apiserver.Freeze() }

// ThawAPI continues a frozen API server.
func (s *Server) ThawAPI() error { return s.apiserver.Thaw() }

// StartAPI starts the API server and waits until it is ready. The port is always the same.
func (s *Server) StartAPI(ctx context.Context) error {
	p, err := child.Start(exec.Command(filepath.Join(s.bin, "kube-apiserver"), s.flags()...))
	if err != nil {
		return err
	}
	s.apiserver = p
	admin, err := s.Admin()
	if err != nil {
		return err
	}
	return wait(ctx, p, func(ctx context.Context) error {
		return admin.RESTClient().Get().AbsPath("/readyz").Do(ctx).Error()
	})
}

func (s *Server) flags() []string {
	return []string{
		"--etcd-servers=http://127.0.0.1:" + strconv.Itoa(s.etcdClientPort),
		"--bind-address=127.0.0.1", "--secure-port=" + strconv.Itoa(s.port),
		"--tls-cert-file=" + s.CAFile(), "--tls-private-key-file=" + filepath.Join(s.dir, "serving.key"),
		"--token-auth-file=" + filepath.Join(s.dir, "tokens.csv"),
		"--service-account-issuer=" + issuer,
		"--service-account-key-file=" + filepath.Join(s.dir, "accounts.key"),
		"--service-account-signing-key-file=" + filepath.Join(s.dir, "accounts.key"),
		"--service-cluster-ip-range=10.0.0.0/24",
		"--authorization-mode=RBAC",
		// This plugin rejects Pods whose ServiceAccount does not exist, and no controller creates one
		// here.
		"--disable-admission-plugins=ServiceAccount",
		"--allow-privileged=true",
	}
}

func (s *Server) startEtcd() error {
	client, peer := "http://127.0.0.1:"+strconv.Itoa(s.etcdClientPort), "http://127.0.0.1:"+strconv.Itoa(s.etcdPeerPort)
	p, err := child.Start(exec.Command(filepath.Join(s.bin, "etcd"),
		"--data-dir="+filepath.Join(s.dir, "etcd"), "--unsafe-no-fsync",
		"--listen-client-urls="+client, "--advertise-client-urls="+client,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer))
	s.etcd = p
	return err
}

func (s *Server) ports() (err error) {
	for _, p := range []*int{&s.port, &s.etcdClientPort, &s.etcdPeerPort} {
		if *p, err = child.FreePort(); err != nil {
			return err
		}
	}
	return nil
}

// keys creates the certificate of the API server, the key that signs ServiceAccount tokens, and the
// administrator's token.
func (s *Server) keys() error {
	crt, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", []net.IP{net.IPv4(127, 0, 0, 1)}, nil)
	if err != nil {
		return err
	}
	signing, err := keyutil.MakeEllipticPrivateKeyPEM()
	if err != nil {
		return err
	}
	return errors.Join(
		s.write("serving.crt", crt), s.write("serving.key", key),
		s.write("accounts.key", signing),
		s.write("tokens.csv", []byte(adminToken+`,admin,admin,"system:masters"`+"\n")),
	)
}

func (s *Server) write(name string, content []byte) error {
	return os.WriteFile(filepath.Join(s.dir, name), content, 0o600)
}

// wait calls ready until it succeeds, the program ends, or the time is over.
func wait(ctx context.Context, p *child.Process, ready func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-p.Done():
			return fmt.Errorf("the API server ended before it was ready: %s", p.Output())
		case <-ctx.Done():
			return fmt.Errorf("the API server is not ready in time: %w: %s", err, p.Output())
		case <-time.After(100 * time.Millisecond):
		}
	}
}
