package forward_test

import (
	"bufio"
	"cmp"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("The nginx example", func() {
	var config, stopSignal string

	BeforeEach(func() {
		need.Program(GinkgoTB(), "nginx", "nginx")
		manifest, err := os.ReadFile("../../../examples/nginx/manifest.yaml")
		Expect(err).NotTo(HaveOccurred())
		objects := strings.Split(string(manifest), "\n---\n")
		var files corev1.ConfigMap
		var deployment appsv1.Deployment
		Expect(yaml.Unmarshal([]byte(objects[0]), &files)).To(Succeed())
		Expect(yaml.Unmarshal([]byte(objects[1]), &deployment)).To(Succeed())
		config = files.Data["nginx.conf"]
		stopSignal = cmp.Or(deployment.Spec.Template.Annotations[annotations.StopSignal], "TERM")
	})

	// slowRequestInHandOver steps down during a slow reply, and returns how that reply ended.
	slowRequestInHandOver := func(signal string) error {
		// The signal first waits for open connections, for a part of the stop budget.
		workload.SidecarArgs = []string{
			"--require-command", "--grace-period=60s", "--stop-budget=1s", "--node-timeout=3s",
		}
		pod := workload.Start(firstIP, "no-command")
		dir := GinkgoT().TempDir()
		file := filepath.Join(dir, "nginx.conf")
		local := strings.NewReplacer("/tmp/", dir+"/", "8080", pod.Addr(workload.Port.App)).Replace(config)
		Expect(os.WriteFile(file, []byte(local), 0o600)).To(Succeed())
		cmd := exec.Command(string(guard), "exec", "--sidecar=http://"+pod.Sidecar.Addr,
			"--sidecar-control=http://"+pod.Sidecar.Control, "--stop-signal="+signal, "--", "nginx", "-e", "stderr", "-c", file)
		cmd.Env = sidecartest.Environment()
		process, err := child.Start(cmd)
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(func() {
			_ = process.Kill()
			GinkgoWriter.Printf("--- output of podlease exec:\n%s", process.Output())
		})
		pod.WaitState("active")

		replies := bufio.NewReader(send(connect(pod), "GET /slow HTTP/1.1\r\nHost: nginx\r\n\r\n"))
		Expect(replies.Peek(1)).To(HaveLen(1))
		pod.Post("/v1/step-down?for=60s")
		reply, err := http.ReadResponse(replies, nil)
		if err != nil {
			return err
		}
		defer reply.Body.Close()
		Expect(reply.StatusCode).To(Equal(http.StatusOK))
		_, err = io.ReadAll(reply.Body)
		return err
	}

	It("finishes a slow request in a planned hand-over", func() {
		Expect(slowRequestInHandOver(stopSignal)).To(Succeed())
	})

	It("would cut that request without its stop signal", func() {
		config = strings.Replace(config, "limit_rate 50", "limit_rate 5", 1) // it lasts even on a busy machine
		Expect(slowRequestInHandOver("TERM")).NotTo(Succeed())
	})
})
