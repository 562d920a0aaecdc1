package forward_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/forwardtest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// appVariable makes the test program an app that listens at this address.
const appVariable = "FORWARD_TEST_APP"

func TestMain(m *testing.M) {
	if address := os.Getenv(appVariable); address != "" {
		log.Fatal(abruptApp(address))
	}
	m.Run()
}

// abruptApp needs a moment for each request, and drops all of them at SIGTERM. It outlives SIGQUIT.
func abruptApp(address string) error {
	quit, _ := signal.NotifyContext(context.Background(), syscall.SIGQUIT)
	context.AfterFunc(quit, func() { log.Print("the app got SIGQUIT") })
	if slices.Contains(os.Args, slowArgument) {
		stop, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		context.AfterFunc(stop, func() { log.Print("the app got SIGTERM") })
		// SIGHUP cannot end the app, because it stays ignored if the tests run under nohup.
		end, _ := signal.NotifyContext(context.Background(), syscall.SIGUSR1)
		context.AfterFunc(end, func() { log.Fatal("the app got SIGUSR1") })
	}
	var lc net.ListenConfig
	if slices.Contains(os.Args, strictArgument) {
		lc.Control = withoutReuse
	}
	ln, err := lc.Listen(context.Background(), "tcp", address)
	if err != nil {
		return err
	}
	if slices.Contains(os.Args, gracefulArgument) {
		return finishCall(ln)
	}
	for {
		conn, err := ln.Accept()
		if err != nil {
			return err
		}
		if slices.Contains(os.Args, uploadArgument) {
			go echoAtEnd(conn)
			continue
		}
		time.AfterFunc(50*time.Millisecond, func() { echo(conn.(*net.TCPConn)) })
	}
}

const (
	gracefulArgument = "graceful" // makes the app run finishCall
	uploadArgument   = "upload"   // makes it answer with echoAtEnd
	slowArgument     = "slow"     // makes it outlive SIGTERM too, until SIGUSR1
)

// echoAtEnd returns all that it has received, after the client's last byte.
func echoAtEnd(conn net.Conn) {
	defer conn.Close()
	request, _ := io.ReadAll(conn)
	_, _ = conn.Write(request)
}

// finishCall serves one call like a gRPC server: it announces its end at SIGTERM, and answers later.
func finishCall(ln net.Listener) error {
	stop, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	conn, err := ln.Accept()
	if err != nil {
		return err
	}
	_, _ = io.WriteString(conn, "hello")
	<-stop.Done()
	_, _ = io.WriteString(conn, "goaway")
	time.Sleep(3 * time.Second)
	_, _ = io.WriteString(conn, "answer")
	return errors.Join(conn.Close(), net.ErrClosed)
}

// startCommand runs abruptApp under podlease exec.
func startCommand(pod *forwardtest.Pod) *child.Process {
	return startUnderExec(pod, exec.Command(os.Args[0]))
}

func startUnderExec(pod *forwardtest.Pod, command *exec.Cmd) *child.Process {
	cmd := exec.Command(string(guard), append([]string{"exec", "--sidecar=http://" + pod.Sidecar.Addr,
		"--sidecar-control=http://" + pod.Sidecar.Control, "--on-loss=wait", "--"}, command.Args...)...)
	cmd.Env, cmd.Stdin = sidecartest.Environment(appVariable+"="+pod.Addr(workload.Port.App)), command.Stdin
	process, err := child.Start(cmd)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func() {
		_ = process.Kill()
		GinkgoWriter.Printf("--- output of podlease exec in %s:\n%s", pod.IP, process.Output())
	})
	return process
}

// visit returns the address of the app that answers a new connection, or else the error.
func visit(pod *forwardtest.Pod) string { return visitAt(pod.Addr(workload.Port.Listen)) }

func visitAt(address string) string {
	conn, err := forwardtest.Dial(address)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	got := make([]byte, len(firstIP))
	if _, err := io.ReadFull(conn, got); err != nil {
		return err.Error()
	}
	return string(got)
}

var _ = Describe("A command under podlease exec", func() {
	var old, next *forwardtest.Pod
	var command *child.Process

	BeforeEach(func() {
		workload.SidecarArgs = append(workload.SidecarArgs, "--stop-budget=5s")
		old, next = pair()
		command = startCommand(old)
		startCommand(next)
		Expect(visit(next)).To(Equal(firstIP))
	})

	DescribeTable("answers all clients before it gets SIGTERM", func(ctx context.Context, event func()) {
		var clients sync.WaitGroup
		var answers atomic.Int64
		last := make([]string, 8)
		for i := range last {
			clients.Go(func() {
				for last[i] = firstIP; last[i] == firstIP && ctx.Err() == nil; answers.Add(1) {
					last[i] = visit([]*forwardtest.Pod{old, next}[i%2])
				}
			})
		}
		Eventually(answers.Load).Should(BeNumerically(">", 3*len(last)))
		event()
		clients.Wait()
		Expect(last).To(HaveEach(secondIP))
	},
		Entry("in a step-down", func() { old.Post("/v1/step-down?for=1h") }, NodeTimeout(time.Minute)),
		Entry("in a deletion", func() {
			old.Post("/v1/retire")
			Expect(command.Signal(syscall.SIGTERM)).To(Succeed())
		}, NodeTimeout(time.Minute)),
	)

	It("keeps its connections, and gets new ones again, if it outlives its signal", func() {
		open := expectText(connect(next), firstIP)
		Expect(command.Signal(syscall.SIGQUIT)).To(Succeed())
		Eventually(command.Output).Should(ContainSubstring("the app got SIGQUIT"))
		Expect(visit(next)).To(Equal(firstIP))
		expectRest(send(open, "ping"), "ping")
	})
})

var _ = Describe("A command whose preStop hook only sleeps", func() {
	var old, next *forwardtest.Pod
	var command *child.Process

	// A signal comes after at most 0.25 s, unless it waits for a request.
	BeforeEach(func() {
		workload.SidecarArgs = append(workload.SidecarArgs, "--stop-budget=1s", "--grace-period=1h", "--pre-stop-sleep=10m")
		old, next = pair()
		command = startUnderExec(old, exec.Command(os.Args[0], uploadArgument))
		startCommand(next)
		expectRest(send(connect(next), "first"), "first")
	})

	DescribeTable("gets its stop signal after a slow request", func(event func(), early, late string) {
		expectMetric(old, "connections", `state="app"`, 0)
		upload := send(connect(next), early)
		expectMetric(old, "connections", `state="app"`, 1)
		event()
		time.Sleep(1500 * time.Millisecond)
		expectRest(send(upload, late), early+late)
		Eventually(visit).WithArguments(next).Should(Equal(secondIP))
	},
		Entry("in a step-down", func() { old.Post("/v1/step-down?for=1h") }, "up", "load"),
		Entry("if the client has not spoken yet", func() { old.Post("/v1/step-down?for=1h") }, "", "upload"),
		Entry("in a deletion", func() {
			old.Post("/v1/retire")
			time.Sleep(time.Second) // the kubelet runs the hook first
			Expect(command.Signal(syscall.SIGTERM)).To(Succeed())
		}, "up", "load"),
	)

	It("gets its stop signal in a deletion, although a request never ends", func() {
		expectMetric(old, "connections", `state="app"`, 0)
		send(connect(next), "up")
		expectMetric(old, "connections", `state="app"`, 1)
		old.Post("/v1/retire")
		time.Sleep(time.Second) // the kubelet runs the hook first
		Expect(command.Signal(syscall.SIGTERM)).To(Succeed())
		Eventually(command.Done()).Should(BeClosed())
	})
})

var _ = Describe("A command that has its stop signal", func() {
	It("finishes a call whose connection looks idle", func() {
		workload.SidecarArgs = append(workload.SidecarArgs, "--stop-budget=1s", "--grace-period=30s")
		old, next := pair()
		startUnderExec(old, exec.Command(os.Args[0], gracefulArgument))
		call := expectText(connect(next), "hello")
		old.Post("/v1/step-down?for=1h")
		Expect(io.ReadAll(call)).To(BeEquivalentTo("goawayanswer"))
		Eventually(old.Metric, "10s").WithArguments("podlease_forward_connections").Should(BeZero())
	})
})

var _ = Describe("A command whose probe has an initial delay", func() {
	var first, second *forwardtest.Pod

	start := func(delay int) {
		workload.ForwarderArgs = []string{"--max-wait=30s"} // a busy machine needs many seconds to start the command
		workload.SidecarArgs = append(workload.SidecarArgs, "--require-command",
			fmt.Sprintf(`--app-probe={"url":"tcp://127.0.0.1:%d","initialDelaySeconds":%d}`, workload.Port.App, delay))
		first, second = workload.Start(firstIP, "no-command"), workload.Start(secondIP, "no-command")
	}

	It("gets its clients after that delay", func() {
		start(3)
		began := time.Now()
		startCommand(first)
		Expect(visit(second)).To(Equal(firstIP))
		Expect(time.Since(began)).To(BeNumerically(">=", 3*time.Second))
	})

	DescribeTable("gets a client earlier whose wait would end", func(pod **forwardtest.Pod) {
		start(24)
		waiting := connect(*pod)
		time.Sleep(7 * time.Second) // so that the delay ends after the client's wait
		startCommand(first)
		expectRest(waiting, firstIP)
	}, Entry("in its own Pod", &first), Entry("in a standby", &second))
})

var _ = Describe("A command that listens before it is ready", func() {
	var ready atomic.Bool
	var active, standby *forwardtest.Pod
	var command *child.Process

	start := func(args ...string) {
		ready.Store(false)
		probe := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if !ready.Load() {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		DeferCleanup(probe.Close)
		workload.SidecarArgs = append(workload.SidecarArgs,
			"--require-command", `--app-probe={"url":"`+probe.URL+`","failureThreshold":1,"periodSeconds":1,`+
				`"timeoutSeconds":30,"lenient":true}`)
		active, standby = workload.Start(firstIP, "no-command"), workload.Start(secondIP, "no-command")
		command = startUnderExec(active, exec.Command(os.Args[0], args...))
		active.WaitState("active")
	}

	// An app that has been ready keeps the role for 10 minutes.
	onlyInLongRuns := func() {
		if os.Getenv("PODLEASE_LONG") == "" {
			Skip("it takes 10 minutes: set PODLEASE_LONG=1")
		}
		workload.SidecarArgs = append(workload.SidecarArgs, "--grace-period=5m")
	}
	awaitStop := func() { Eventually(command.Output, "11m").Should(ContainSubstring("the app got SIGTERM")) }

	It("gets its clients after the first success of its probe", func() {
		start()
		waiting := []*net.TCPConn{connect(active), connect(standby)}
		expectMetric(active, "connections", `state="waiting"`, len(waiting))
		Consistently(active.Metric, "1s", "100ms").WithArguments("podlease_forward_accepted_total").Should(BeZero())
		ready.Store(true)
		for _, conn := range waiting {
			expectRest(conn, firstIP)
		}
	})

	It("gets no new client of a standby while it is unready again", func() {
		start()
		ready.Store(true)
		open := expectText(connect(standby), firstIP)
		ready.Store(false)
		Eventually(visit).WithArguments(standby).Should(ContainSubstring(syscall.ECONNRESET.Error()))
		expectMetric(standby, "accepted_total", `result="unready"`, 1)
		expectRest(send(open, "more"), "more")
		Expect(visit(active)).To(Equal(firstIP), "a monitor calls the Pod itself")
		ready.Store(true)
		Eventually(visit).WithArguments(standby).Should(Equal(firstIP))
	})

	It("collects no clients for the next app while it stops for being unready", func() {
		onlyInLongRuns()
		start(slowArgument)
		startCommand(standby)
		ready.Store(true)
		Expect(visit(standby)).To(Equal(firstIP))
		ready.Store(false)
		awaitStop()
		ready.Store(true)
		Expect(visit(active)).To(ContainSubstring(syscall.ECONNRESET.Error()))
		Expect(visit(standby)).To(ContainSubstring(syscall.ECONNRESET.Error()))
		expectMetric(active, "accepted_total", `result="unready"`, 2)

		Expect(command.Signal(syscall.SIGUSR1)).To(Succeed())
		Eventually(visit).WithArguments(active).Should(Equal(secondIP))
	})

	It("loses its open stream soon after the first client was refused during its stop", func() {
		onlyInLongRuns()
		workload.ForwarderArgs = []string{"--max-wait=6s"}
		start(slowArgument)
		startCommand(standby)
		ready.Store(true)
		Eventually(visit).WithArguments(standby).Should(Equal(firstIP))
		stream := expectText(connect(standby), firstIP)
		ready.Store(false)
		awaitStop()
		Expect(stream.SetDeadline(time.Now().Add(time.Minute))).To(Succeed()) // that of the dial has passed
		expectRefusal(standby)
		expectReset(stream)
	})

	It("loses no client while it stops because another container is unready", func() {
		onlyInLongRuns()
		withoutAnnotations := slices.Clone(workload.SidecarArgs)
		annotate := withAnnotations()
		start(slowArgument)
		workload.SidecarArgs = append(withoutAnnotations, "--require-command", "--app-probe={}")
		next := workload.Start(thirdIP, "no-command")
		startCommand(next)
		ready.Store(true)
		Expect(visit(next)).To(Equal(firstIP))

		annotate("exporter", "")
		awaitStop()
		ready.Store(false) // as most apps do while they stop
		waiting := []*net.TCPConn{connect(active), connect(next)}
		expectMetric(active, "connections", `state="waiting"`, len(waiting))
		Expect(command.Signal(syscall.SIGUSR1)).To(Succeed())
		for _, conn := range waiting {
			expectRest(conn, thirdIP)
		}
	})

	It("stays reachable if it becomes ready only through a request", func() {
		workload.ForwarderArgs = []string{"--max-wait=2s"}
		start()
		Eventually(visit).WithArguments(standby).Should(Equal(firstIP))
	})
})

var _ = It("A command with an exec probe gets clients again when it passes, despite an outdated annotation", func() {
	annotate := withAnnotations()
	workload.SidecarArgs = append(workload.SidecarArgs, "--require-command",
		`--app-probe={"lenient":true}`, `--pod-probes=[{"container":"app","kind":"readiness"}]`)
	active, standby := workload.Start(firstIP, "no-command"), workload.Start(secondIP, "no-command")
	startCommand(active)
	active.WaitState("active")
	probed := func(passed bool) {
		active.Post(fmt.Sprintf("/v1/command/probed?container=app&kind=readiness&age=1us&passed=%t", passed))
	}
	probed(true)
	Expect(visit(standby)).To(Equal(firstIP))

	probed(false)
	Consistently(visit, "500ms").WithArguments(standby).Should(Equal(firstIP), "the failureThreshold is not reached")
	annotate("app", "")
	Eventually(visit).WithArguments(standby).Should(ContainSubstring(syscall.ECONNRESET.Error()))
	probed(true)
	Eventually(visit).WithArguments(standby).Should(Equal(firstIP))
})
