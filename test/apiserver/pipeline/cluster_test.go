package pipeline_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/markdown"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/gomega"
)

// cluster is an API server with the controllers of Kubernetes and podlease.
type cluster struct {
	server     *controlplane.Server
	admin      *kubernetes.Clientset
	pods       listers.PodLister
	configMaps listers.ConfigMapLister

	recipe string // the guide's script
	path   string // has Helm, kubectl and the tool
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startCluster(t *testing.T) *cluster {
	controlplane.Need(t)
	c := &cluster{}
	scripts, err := markdown.ReadCode(filepath.Join(cmp.Or(*tree, "../../.."), "docs", "recipes.md"), "A pipeline", "sh")
	must(t, err)
	tool := filepath.Join(*tree, "bin")
	if *tree == "" {
		tool = filepath.Dir(string(sidecartest.BuildTool(t)))
	}
	c.recipe, c.path = scripts[0], strings.Join([]string{
		tool, filepath.Dir(controlplane.Tool(t, "helm")), filepath.Dir(controlplane.Tool(t, "kubectl")), os.Getenv("PATH"),
	}, ":")

	c.server, err = controlplane.Start(t.Context())
	must(t, err)
	t.Cleanup(func() { _ = c.server.Close() })
	c.admin, err = c.server.Admin()
	must(t, err)
	c.startController(t)
	start(t, controlplane.Tool(t, "kube-controller-manager"), "--controllers=deployment,replicaset,serviceaccount",
		"--kubeconfig="+sidecartest.File(t, c.server.AdminKubeconfig()), "--leader-elect=false", "--secure-port=0")

	caches := informers.NewSharedInformerFactory(c.admin, 0)
	c.pods, c.configMaps = caches.Core().V1().Pods().Lister(), caches.Core().V1().ConfigMaps().Lister()
	caches.Start(t.Context().Done())
	caches.WaitForCacheSync(t.Context().Done())
	c.startMachine(t)
	return c
}

func start(t *testing.T, program string, args ...string) *child.Process {
	process, err := child.Start(exec.CommandContext(t.Context(), program, args...))
	must(t, err)
	t.Cleanup(func() { _ = process.Kill() })
	return process
}

func (c *cluster) startController(t *testing.T) {
	webhookPort, err := child.FreePort()
	must(t, err)
	healthPort, err := child.FreePort()
	must(t, err)
	metricsPort, err := child.FreePort()
	must(t, err)
	must(t, c.server.Install(t.Context(), webhookPort))
	c.waitLongerForWebhooks(t)

	config, err := controlplane.ControllerConfig("127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3")
	must(t, err)
	token, err := kubetest.Token(t.Context(), c.admin, controlplane.System, "podlease-controller", nil)
	must(t, err)
	health := fmt.Sprint("127.0.0.1:", healthPort)
	process := start(t, string(sidecartest.BuildController(t)), "--namespace="+controlplane.System,
		"--config="+sidecartest.File(t, config), "--kubeconfig="+sidecartest.File(t, c.server.Kubeconfig("token: "+token)),
		fmt.Sprint("--webhook-listen=127.0.0.1:", webhookPort), "--health-listen="+health,
		fmt.Sprint("--metrics-listen=127.0.0.1:", metricsPort), "--leader-election=false")
	NewWithT(t).Eventually(http.Get, 3*time.Minute, time.Second).WithArguments("http://"+health+"/readyz").
		Should(HaveHTTPStatus(http.StatusOK), process.Output)
}

// waitLongerForWebhooks keeps a busy machine from failing an upgrade, or from leaving a Pod without its sidecar.
func (c *cluster) waitLongerForWebhooks(t *testing.T) {
	api := c.admin.AdmissionregistrationV1()
	mutating, err := api.MutatingWebhookConfigurations().List(t.Context(), metav1.ListOptions{})
	must(t, err)
	for _, config := range mutating.Items {
		for n := range config.Webhooks {
			config.Webhooks[n].FailurePolicy = new(admissionregistrationv1.Fail)
			config.Webhooks[n].TimeoutSeconds = new(int32(30))
		}
		_, err = api.MutatingWebhookConfigurations().Update(t.Context(), &config, metav1.UpdateOptions{})
		must(t, err)
	}

	validating, err := api.ValidatingWebhookConfigurations().List(t.Context(), metav1.ListOptions{})
	must(t, err)
	for _, config := range validating.Items {
		for n := range config.Webhooks {
			config.Webhooks[n].TimeoutSeconds = new(int32(30))
		}
		_, err = api.ValidatingWebhookConfigurations().Update(t.Context(), &config, metav1.UpdateOptions{})
		must(t, err)
	}
}

// shop is a namespace, and the folder in which its pipeline runs.
type shop struct {
	*cluster
	dir      string
	script   string
	strategy strategy
	kubelet  *kubelet
}

func (c *cluster) newShop(t *testing.T, namespace string, s strategy) *shop {
	_, err := c.admin.CoreV1().Namespaces().
		Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}, metav1.CreateOptions{})
	must(t, err)

	dir := t.TempDir()
	must(t, os.CopyFS(filepath.Join(dir, "chart"), os.DirFS("testdata/chart")))
	config, err := clientcmd.Load([]byte(c.server.AdminKubeconfig()))
	must(t, err)
	config.Contexts[config.CurrentContext].Namespace = namespace
	must(t, clientcmd.WriteToFile(*config, filepath.Join(dir, "kubeconfig")))
	return &shop{c, dir, c.recipe, s, c.startKubelet(t, namespace)}
}

// cutShort is the exit code of timeout, and so of a cancelled run.
const cutShort = 124

// prelude comes before the script. It records the verdict of the first wait after the upgrade, and cancels the
// run there. Helm's validation would only cost CPU time.
const prelude = `
helm() {
  case $1 in install | upgrade) set -- "$@" --disable-openapi-validation; esac
  command helm "$@" && if [ "$1" = upgrade ]; then touch upgraded; fi
}
podlease() {
  [ -e upgraded ] || { command podlease "$@"; return; }
  rm upgraded
  code=0
  timeout "$CUT_AFTER" podlease "$@" $FLAGS || code=$?
  echo $code >verdict
  [ $code != 124 ] || exit 124
  return $code
}
`

type result struct {
	code, verdict int // of the script, and of its wait for the new release
	took          time.Duration
	output        string
}

func (s *shop) install(t *testing.T) {
	s.prepare(t, helmInstall+" && podlease wait deployment/orders --timeout=10m", good)
}

const (
	helmInstall = "helm install shop ./chart -f values.yaml"
	helmUpgrade = "helm upgrade shop ./chart -f values.yaml"
	helmFails   = "! " + helmUpgrade + " --set refused=true" // after it has written the Deployment
)

// prepare runs commands that must succeed, with the values of version 1.
func (s *shop) prepare(t *testing.T, script string, r release) {
	if got := s.shell(t, script, 1, run{release: r}); got.code != 0 {
		t.Fatalf("%s has failed:\n%s", script, got.output)
	}
}

func (s *shop) deploy(t *testing.T, version int, r run) result {
	got := s.shell(t, s.script, version, r)
	file := filepath.Join(s.dir, "verdict")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("the script has not waited for an upgrade:\n%s", got.output)
	}
	got.verdict, err = strconv.Atoi(strings.TrimSpace(string(text)))
	must(t, errors.Join(err, os.Remove(file)))
	return got
}

func (s *shop) shell(t *testing.T, script string, version int, r run) result {
	config := good
	if r.release == badConfigMap || r.release == cutsOffRedis {
		config = r.release
	}
	values := fmt.Sprintf("{strategy: %s, version: %d, release: %s, config: %s}", s.strategy, version, r.release, config)
	must(t, os.WriteFile(filepath.Join(s.dir, "values.yaml"), []byte(values), 0o600))

	cmd := exec.CommandContext(t.Context(), "sh", "-c", prelude+script)
	cmd.Dir = s.dir
	// With the stop signal, adopt asks no registry.
	cmd.Env = append(os.Environ(), "PATH="+s.path, "HOME="+s.dir, "KUBECONFIG="+filepath.Join(s.dir, "kubeconfig"),
		"PODLEASE_STOP_SIGNAL=TERM", fmt.Sprint("CUT_AFTER=", r.cutAfter.Seconds()), "FLAGS=")
	if r.release == unschedulable { // its verdict comes at the timeout, which is over 10 minutes by default
		cmd.Env = append(cmd.Env, "FLAGS=--timeout=220s")
	}
	began := time.Now()
	output, _ := cmd.CombinedOutput() // the exit code is the result
	return result{code: cmd.ProcessState.ExitCode(), took: time.Since(began).Round(time.Second), output: string(output)}
}
