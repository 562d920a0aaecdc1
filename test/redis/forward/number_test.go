package forward_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/forwardtest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// socketServer is Python's server, which sets SO_REUSEADDR only with the argument "reuse". It answers
// like echo. At SIGTERM it closes its listener, and then works until its input ends. At SIGQUIT it
// closes its listener for half a second, as in a reload.
const socketServer = `
import os, signal, socketserver, sys, threading, time
host, port = os.environ["` + appVariable + `"].split(":")
class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.sendall(host.encode())
        while data := self.request.recv(64):
            self.request.sendall(data)
class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, daemon_threads, request_queue_size = "reuse" in sys.argv, True, 64
signals = {signal.SIGTERM, signal.SIGQUIT}
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
while True:
    with Server((host, int(port)), Echo) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        print("the app listens", flush=True)
        received = signal.sigwait(signals)
        server.shutdown()
    print("the app has closed its listener", flush=True)
    if received == signal.SIGTERM:
        sys.exit(len(sys.stdin.read()))
    time.sleep(0.5)
`

func python(arguments ...string) *exec.Cmd {
	return exec.Command("python3", append([]string{"-Sc", socketServer}, arguments...)...)
}

// dialNumber connects to the app's own port, and keeps the connection until the spec ends.
func dialNumber(pod *forwardtest.Pod) (*net.TCPConn, error) {
	conn, err := forwardtest.Dial(pod.Addr(workload.Port.App))
	if err == nil {
		DeferCleanup(func() { _ = conn.Close() })
	}
	return conn, err
}

// awaitNumber returns the first connection that the app's own port accepts.
func awaitNumber(pod *forwardtest.Pod) (conn *net.TCPConn) {
	GinkgoHelper()
	Eventually(func() (err error) {
		conn, err = dialNumber(pod)
		return err
	}).Should(Succeed())
	return conn
}

// withAnnotations returns a function that tells the next Pods about their containers, as the controller does.
func withAnnotations() (annotate func(unready, earlyExit string)) {
	dir := GinkgoT().TempDir()
	annotate = func(unready, earlyExit string) {
		text := fmt.Appendf(nil, "podlease.io/unready=%q\npodlease.io/early-exit=%q\n", unready, earlyExit)
		text = fmt.Appendf(text, "podlease.io/status=%q\n", `{"app":"app"}`)
		Expect(os.WriteFile(filepath.Join(dir, "next"), text, 0o600)).To(Succeed())
		Expect(os.Rename(filepath.Join(dir, "next"), filepath.Join(dir, "annotations"))).To(Succeed())
	}
	annotate("", "")
	Expect(os.WriteFile(filepath.Join(dir, "labels"), nil, 0o600)).To(Succeed())
	workload.SidecarArgs = append(workload.SidecarArgs, "--podinfo-dir="+dir)
	return annotate
}

var _ = Describe("Python's socketserver at its own number", func() {
	var first, second *forwardtest.Pod
	refused := ContainSubstring(syscall.ECONNREFUSED.Error())

	BeforeEach(func() {
		workload.SidecarArgs = append(workload.SidecarArgs, "--require-command", "--grace-period=1m")
		workload.ForwarderArgs = []string{"--shared-ports=http"}
	})

	Context("if it needs long to stop", func() {
		var command *child.Process
		var finish func() error

		BeforeEach(func() {
			first, second = workload.Start(firstIP, "no-command"), workload.Start(secondIP, "no-command")
			slow := python("reuse")
			input, err := slow.StdinPipe()
			Expect(err).NotTo(HaveOccurred())
			command, finish = startUnderExec(first, slow), input.Close
			Eventually(command.Output).Should(ContainSubstring("the app listens"))
			startUnderExec(second, python("reuse"))
		})

		DescribeTable("lets clients wait for the next app", func(end func()) {
			end()
			Eventually(command.Output).Should(ContainSubstring("the app has closed its listener"))
			waiting := awaitNumber(first)
			Expect(command.Output()).NotTo(ContainSubstring("command exited"))
			Expect(finish()).To(Succeed())
			expectRest(waiting, secondIP)
		},
			Entry("in a step-down, as in a rollout", func() { first.Post("/v1/step-down?for=1h") }),
			Entry("in a deletion", func() {
				first.Post("/v1/retire")
				Expect(command.Signal(syscall.SIGTERM)).To(Succeed())
			}),
		)

		It("gets its port back for a restart within the term", func() {
			first.Post("/v1/drain")
			Eventually(command.Output).Should(ContainSubstring("the app has closed its listener"))
			waiting := awaitNumber(first)
			second.Post("/v1/pause")
			first.Post("/v1/resume")
			Expect(finish()).To(Succeed())
			expectRest(waiting, firstIP)
			Expect(command.Output()).NotTo(ContainSubstring("Address already in use"))
		})

		It("keeps its port in a reload", func() {
			Expect(command.Signal(syscall.SIGQUIT)).To(Succeed())
			Eventually(command.Output).Should(MatchRegexp("(?s)closed its listener.*(the app listens|in use)"))
			Expect(visitNumber(first)).To(Equal(firstIP))
			Expect(command.Output()).NotTo(ContainSubstring("Address already in use"))
		})
	})

	Context("without SO_REUSEADDR", func() {
		// failStart starts the app in the first Pod while a client waits at its number.
		failStart := func() {
			GinkgoHelper()
			first, second = workload.Start(firstIP, "no-command"), workload.Start(secondIP, "no-command")
			waiting := awaitNumber(first)
			command := startUnderExec(first, python())
			Eventually(command.Done()).Should(BeClosed())
			Expect(command.Output()).To(ContainSubstring("Address already in use"))
			Expect(waiting.SetDeadline(time.Now().Add(10 * time.Second))).To(Succeed()) // below --max-wait
			expectReset(waiting)
		}

		It("serves after one failed start, although clients keep coming", func(ctx context.Context) {
			useShortLease() // after a failed start, the sidecar contends half a TTL late
			failStart()
			Eventually(first.Forwarder.Output).Should(ContainSubstring("SO_REUSEADDR"))
			var clients sync.WaitGroup
			defer clients.Wait()
			ctx, stop := context.WithCancel(ctx)
			defer stop()
			clients.Go(func() {
				for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
					clients.Go(func() { visitNumber(first) })
				}
			})
			Consistently(visitNumber, "500ms", "50ms").WithArguments(first).Should(refused)
			command := startUnderExec(first, python())
			Eventually(command.Output).Should(MatchRegexp("the app listens|in use"))
			Expect(visitNumber(first)).To(Equal(firstIP))
		}, NodeTimeout(2*time.Minute))

		It("has the failed Pod answer again when another Pod's app is ready", func() {
			failStart()
			late := exec.Command("sh", "-c", `echo starts; read -r _; exec "$@"`, "sh", "python3", "-Sc", socketServer, "reuse")
			input, err := late.StdinPipe()
			Expect(err).NotTo(HaveOccurred())
			Eventually(startUnderExec(second, late).Output).Should(ContainSubstring("starts\n"))
			connect(first) // a waiting client makes the sidecar look for the holder at once
			Eventually(first.Forwarder.Output).Should(ContainSubstring(secondIP))
			Consistently(visitNumber, "500ms", "50ms").WithArguments(first).Should(refused)
			Expect(first.Worker().Kill()).To(Succeed()) // so that no client of this Pod reaches the app
			Expect(input.Close()).To(Succeed())
			Eventually(visitNumber).WithArguments(first).Should(Equal(secondIP))
		})
	})

	It("gets no client from a standby that has failed to start, although a port is unused", func() {
		unused := forwardtest.NewPort(GinkgoTB(), "https")
		workload.ForwarderArgs = []string{"--port=" + unused.String(), "--shared-ports=http,https", "--max-wait=3s"}
		first, second = workload.Start(firstIP, "no-command"), workload.Start(secondIP, "no-command")
		Eventually(startUnderExec(first, exec.Command("false")).Done()).Should(BeClosed())
		slow := python("reuse")
		input, err := slow.StdinPipe()
		Expect(err).NotTo(HaveOccurred())
		defer input.Close()
		startUnderExec(second, slow)
		request := expectText(awaitNumber(first), secondIP)
		second.Post("/v1/step-down?for=1h")
		time.Sleep(4 * time.Second) // a waiting client would cut the request, and then time out
		expectRest(send(request, "answer"), "answer")
		expectMetric(second, "accepted_total", `port="https"`, 0)
		expectMetric(second, "accepted_total", `port="http"`, 1)
	})

	It("is reached through a standby whose other container flaps", func() {
		annotate := withAnnotations()
		second, first = workload.Start(secondIP, "no-command"), workload.Start(firstIP, "no-command")
		startUnderExec(second, python("reuse"))
		Eventually(visitNumber).WithArguments(first).Should(Equal(secondIP))
		for _, unready := range []string{"proxy", "", "proxy", ""} {
			annotate(unready, "")
			Consistently(visitNumber, "1s", "100ms").WithArguments(first).Should(Equal(secondIP))
		}
	})

	It("can run in another container of a standby, after that has failed", func() {
		annotate := withAnnotations()
		startProxy := func() *child.Process {
			GinkgoHelper()
			cmd := python("reuse")
			cmd.Env = append(os.Environ(), appVariable+"="+firstIP+":"+strconv.Itoa(int(workload.Port.App)))
			proxy, err := child.Start(cmd)
			Expect(err).NotTo(HaveOccurred())
			DeferCleanup(func() { _ = proxy.Kill() })
			Eventually(proxy.Output).Should(MatchRegexp("the app listens|in use"))
			return proxy
		}
		first = workload.Start(firstIP, "no-command")
		awaitNumber(first)
		Expect(startProxy().Output()).To(ContainSubstring("Address already in use"))
		exit := time.Now().UTC().Format(time.RFC3339)
		annotate("proxy", exit)
		Eventually(func() error { _, err := dialNumber(first); return err }).Should(MatchError(syscall.ECONNREFUSED))
		Expect(startProxy().Output()).To(ContainSubstring("the app listens"))
		annotate("", exit)
		Expect(visitNumber(first)).To(Equal(firstIP))
	})
})
