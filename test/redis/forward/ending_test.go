package forward_test

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/forwardtest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const downloadSize = 4 << 20

// slowApp greets, and then follows the client's first byte: w waits for the end of the channel and
// answers, r first sends a receipt, p answers after a pause, d sends a download, s streams until the
// channel ends, and any other byte returns at once.
func slowApp(answer <-chan struct{}) func(*net.TCPConn) {
	return func(conn *net.TCPConn) {
		defer conn.Close()
		_, _ = io.WriteString(conn, firstIP)
		for request := make([]byte, 1); ; {
			if _, err := conn.Read(request); err != nil {
				return
			}
			switch request[0] {
			case 'w':
				<-answer
			case 'r':
				_, _ = conn.Write(request)
				<-answer
			case 'p':
				time.Sleep(300 * time.Millisecond)
			case 'd':
				_, _ = conn.Write(make([]byte, downloadSize))
			case 's':
				for streams := true; streams; {
					select {
					case <-answer:
						streams = false
					case <-time.After(20 * time.Millisecond):
						_, _ = conn.Write([]byte{0})
					}
				}
			}
			_, _ = conn.Write(request)
		}
	}
}

func request(pod *forwardtest.Pod, kind string) *net.TCPConn {
	GinkgoHelper()
	return send(expectText(connect(pod), firstIP), kind)
}

func expectAnswer(conn *net.TCPConn, kind string) {
	GinkgoHelper()
	Expect(conn.CloseWrite()).To(Succeed())
	all, err := io.ReadAll(conn)
	Expect(err).NotTo(HaveOccurred())
	Expect(string(all[max(len(all)-1, 0):])).To(Equal(kind))
}

var _ = Describe("At a planned end", func() {
	var old, next *forwardtest.Pod
	var answer chan struct{}

	start := func(args ...string) {
		workload.SidecarArgs = append(append(workload.SidecarArgs, "--stop-budget=1s", "--grace-period=1m"), args...)
		old, next = pair()
		answer = make(chan struct{})
		old.Serve(slowApp(answer))
		next.Serve(echo)
	}
	// startCommand runs a command that outlives SIGTERM, until the test closes its input.
	startCommand := func() (end func() error, signal func()) {
		cmd := exec.Command("sh", "-c", `trap "" TERM; echo runs; read -r _ || true`)
		input, err := cmd.StdinPipe()
		Expect(err).NotTo(HaveOccurred())
		process := startUnderExec(old, cmd)
		Eventually(process.Output).Should(ContainSubstring("runs\n"))
		return input.Close, func() { Expect(process.Signal(syscall.SIGTERM)).To(Succeed()) }
	}
	deleteStandby := func(ctx context.Context) {
		next.Sidecar.Terminate()
		Expect(next.Sidecar.ExitCode(ctx)).To(BeZero())
		Expect(next.Forwarder.Signal(syscall.SIGTERM)).To(Succeed())
	}

	It("requests finish, but idle connections do not delay the hand-over", func() {
		start("--on-retire=step-down")
		requests := map[*net.TCPConn]string{
			request(old, "w"): "w", request(next, "w"): "w", request(next, "d"): "d", request(next, "s"): "s",
		}
		silent, kept := expectText(connect(old), firstIP), expectText(request(next, "k"), "k")
		old.Post("/v1/retire")
		expectReset(silent)
		expectReset(kept)
		waiting := connect(next)
		Consistently(next.Metric, "1s", "100ms").WithArguments("podlease_transitions_total").Should(BeZero())
		close(answer)
		for conn, kind := range requests { // an answered connection is idle, so a reset may follow its answer
			_ = conn.CloseWrite()
			all, _ := io.ReadAll(conn)
			Expect(string(all[max(len(all)-1, 0):])).To(Equal(kind))
		}
		expectRest(waiting, secondIP)
	})

	It("idle connections stay for as long as a command runs", func() {
		start()
		end, _ := startCommand()
		silent, kept := expectText(connect(old), firstIP), expectText(request(next, "k"), "k")
		old.Post("/v1/step-down?for=1h")
		Consistently(old.Metric, "2s", "100ms").WithArguments("podlease_forward_cut_total").Should(BeZero())
		expectText(send(kept, "k"), "k")
		Expect(end()).To(Succeed())
		expectReset(silent)
		expectReset(kept)
		expectRest(connect(next), secondIP)
	})

	It("a long poll delays a standby's client for a third of the longest wait", func() {
		workload.ForwarderArgs = []string{"--max-wait=6s"}
		start("--on-retire=step-down")
		poll := request(old, "w")
		old.Post("/v1/retire")
		Eventually(old.Forwarder.Output).Should(ContainSubstring("stopping app"))
		began := time.Now()
		expectRest(connect(next), secondIP)
		Expect(time.Since(began)).To(BeNumerically(">", 1500*time.Millisecond))
		expectReset(poll)
	})

	It("a deleted command loses its long poll, but keeps its grace period", func() {
		workload.ForwarderArgs = []string{"--max-wait=6s"}
		start()
		end, signal := startCommand()
		poll := request(next, "w")
		old.Post("/v1/retire")
		signal()
		Eventually(old.Forwarder.Output).Should(ContainSubstring("stopping app"))
		waiting := connect(next)
		expectReset(poll)
		Expect(next.Metric("podlease_transitions_total")).To(BeZero())
		Expect(end()).To(Succeed())
		expectRest(waiting, secondIP)
	})

	It("a slow reader gets the last reply of a command that has exited", func() {
		start()
		end, signal := startCommand()
		download := request(next, "d")
		old.Post("/v1/retire")
		signal()
		Eventually(old.Forwarder.Output).Should(ContainSubstring("stopping app"))
		Expect(end()).To(Succeed())
		Consistently(next.Metric, "2s", "100ms").WithArguments("podlease_transitions_total").Should(BeZero())
		expectAnswer(download, "d")
	})

	It("an app that gets no signal keeps the stop budget", func() {
		start("--on-retire=step-down")
		poll := request(next, "w")
		old.Post("/v1/step-down?for=1h")
		expectReset(poll)
	})

	It("a deleted standby lets requests finish, also those that wait for the app", func(ctx SpecContext) {
		late := forwardtest.NewPort(GinkgoTB(), "late")
		workload.ForwarderArgs = []string{"--port=" + late.String()}
		start("--forward-linger=0s")
		busy, kept := request(next, "w"), expectText(request(next, "k"), "k")
		waiting := connectTo(next.Addr(late.Listen))
		deleteStandby(ctx)
		expectReset(kept)
		close(answer)
		expectAnswer(busy, "w")
		forwardtest.Serve(GinkgoTB(), old.Addr(late.App), echo)
		expectRest(waiting, firstIP)
		Eventually(next.Forwarder.Done()).Should(BeClosed())
	})

	It("a deleted standby ends a connection between two requests, even if they keep coming", func(ctx SpecContext) {
		start("--forward-linger=0s")
		stream, kept := request(next, "s"), expectText(request(next, "p"), "p")
		deleteStandby(ctx)
		Eventually(func() error { // the grace period is longer
			Expect(kept.SetReadDeadline(time.Now().Add(800 * time.Millisecond))).To(Succeed())
			_, err := kept.Read(make([]byte, 1))
			if errors.Is(err, os.ErrDeadlineExceeded) {
				Expect(kept.SetDeadline(time.Now().Add(time.Minute))).To(Succeed())
				expectText(send(kept, "p"), "p")
			}
			return err
		}, "20s", "1ms").Should(MatchError(syscall.ECONNRESET))
		Expect(stream.SetDeadline(time.Now().Add(time.Minute))).To(Succeed())
		close(answer)
		expectAnswer(stream, "s")
	})

	It("a deleted standby does not take a receipt for the answer", func(ctx SpecContext) {
		start("--forward-linger=0s")
		call, answered := expectText(connect(next), firstIP), expectText(request(next, "p"), "p")
		time.Sleep(200 * time.Millisecond) // the greeting is no part of the call
		expectText(send(call, "r"), "r")
		deleteStandby(ctx)
		expectReset(answered)
		close(answer)
		expectText(call, "r")
	})
})

var _ = Describe("A deleted Pod", func() {
	It("serves during its own hook, until a standby is ready", func() {
		workload.SidecarArgs = append(workload.SidecarArgs, "--stop-budget=1s", "--on-retire=step-down-when-ready")
		deleted := workload.Start(firstIP, "active")
		deleted.Serve(echo)
		deleted.Post("/v1/retire")
		Consistently(visit, "1s", "100ms").WithArguments(deleted).Should(Equal(firstIP))
		workload.Start(secondIP, "active").Serve(echo)
		expectRest(connect(deleted), secondIP)
	})

	It("does not wait for a replacement that waits for its end", func(ctx SpecContext) {
		workload.SidecarArgs = append(workload.SidecarArgs,
			"--stop-budget=1s", "--replaced-after-exit", "--forward-linger=10m")
		deleted := workload.Start(firstIP, "active")
		waiting := connect(deleted)
		deleted.Sidecar.Terminate()
		Expect(deleted.Sidecar.ExitCode(ctx)).To(BeZero())
		Expect(deleted.Forwarder.Signal(syscall.SIGTERM)).To(Succeed())
		expectReset(waiting)
	}, NodeTimeout(time.Minute))

	It("waits for a standby that contends late, even if its replacement waits for its end", func() {
		useShortLease()
		workload.SidecarArgs = append(workload.SidecarArgs,
			"--stop-budget=1s", "--replaced-after-exit", "--forward-linger=10m", "--priority=-50")
		deleted, next := pair()
		next.Serve(echo)
		waiting := connect(deleted)
		deleted.Sidecar.Terminate()
		expectRest(waiting, secondIP)
	})
})
