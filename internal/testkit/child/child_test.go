package child_test

import (
	"bufio"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/child"

	. "github.com/onsi/gomega"
)

func start(t *testing.T, script string) *child.Process {
	t.Helper()
	p, err := child.Start(exec.Command("/bin/sh", "-c", script))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Kill() })
	return p
}

func TestEndedProcessHasExitCodeAndOutput(t *testing.T) {
	p := start(t, "echo out; echo err >&2; exit 3")
	<-p.Done()
	if code := p.Ended().ExitCode(); code != 3 {
		t.Errorf("exit code %d, want 3", code)
	}
	if got := p.Output(); !strings.Contains(got, "out\n") || !strings.Contains(got, "err\n") {
		t.Errorf("output %q, want both lines", got)
	}
}

func TestKillEndsAFrozenProcess(t *testing.T) {
	p := start(t, "exec sleep 600")
	if err := p.Freeze(); err != nil {
		t.Fatal(err)
	}
	if p.Ended() != nil {
		t.Fatal("the process ended in Freeze")
	}
	if err := p.Kill(); err != nil {
		t.Fatal(err)
	}
	if p.Ended() == nil {
		t.Fatal("the process still runs after Kill")
	}
}

// portsEnv makes the next test print the ports that it gets.
const portsEnv = "CHILD_TEST_PORTS"

func TestEachFreePortIsAnotherOneAlsoInAnotherProcess(t *testing.T) {
	var ports []string
	for range 500 {
		port, err := child.FreePort()
		if err != nil {
			t.Fatal(err)
		}
		ports = append(ports, strconv.Itoa(port))
	}
	if os.Getenv(portsEnv) != "" {
		os.Stdout.WriteString(strings.Join(ports, " ") + "\n")
		return
	}
	other := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	other.Env = append(os.Environ(), portsEnv+"=1")
	out, err := other.Output()
	if err != nil {
		t.Fatal(err)
	}
	line, _, _ := strings.Cut(string(out), "\n")
	ports = append(ports, strings.Fields(line)...)
	slices.Sort(ports)
	if different := len(slices.Compact(ports)); different != 1000 {
		t.Errorf("two processes got %d different ports, want 1000", different)
	}
}

// usedEnv makes the next test leave its ports in TIME_WAIT.
const usedEnv = "CHILD_TEST_USED"

// leaveInTimeWait closes a connection at the server's end first.
func leaveInTimeWait(t *testing.T, address string) {
	t.Helper()
	g := NewWithT(t)
	listener, err := net.Listen("tcp", address)
	g.Expect(err).NotTo(HaveOccurred())
	defer listener.Close()
	client, err := net.Dial("tcp", address)
	g.Expect(err).NotTo(HaveOccurred())
	defer client.Close()
	server, err := listener.Accept()
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(server.Close()).To(Succeed())
}

// Of 500 ports at random, about 12 would be among the 500 that the earlier process has used.
func TestAFreePortNeedsNoReuseOfItsAddress(t *testing.T) {
	g := NewWithT(t)
	if os.Getenv(usedEnv) != "" {
		for range 500 {
			port, err := child.FreePort()
			g.Expect(err).NotTo(HaveOccurred())
			leaveInTimeWait(t, "127.0.0.2:"+strconv.Itoa(port))
		}
		return
	}
	earlier := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	earlier.Env = append(os.Environ(), usedEnv+"=1")
	out, err := earlier.CombinedOutput()
	g.Expect(err).NotTo(HaveOccurred(), "%s", out)

	for range 500 {
		port, err := child.FreePort()
		g.Expect(err).NotTo(HaveOccurred())
		fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 2}, Port: port})).To(Succeed())
		g.Expect(syscall.Close(fd)).To(Succeed())
	}
}

// orphanEnv makes the next test start a child, print its process id, and wait until it is killed.
const orphanEnv = "CHILD_TEST_ORPHAN"

func TestChildEndsWithItsKilledParent(t *testing.T) {
	if os.Getenv(orphanEnv) != "" {
		p := start(t, "exec sleep 600")
		os.Stdout.WriteString(strconv.Itoa(p.PID()) + "\n")
		select {}
	}
	parent := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	parent.Env = append(os.Environ(), orphanEnv+"=1")
	out, err := parent.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil {
		t.Fatal(err)
	}
	_ = parent.Process.Kill()
	_ = parent.Wait()
	for end := time.Now().Add(10 * time.Second); running(pid); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("process %d still runs 10 s after the end of its parent", pid)
		}
	}
}

// running reports whether a process exists and is not a zombie.
func running(pid int) bool {
	if syscall.Kill(pid, 0) != nil {
		return false
	}
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return err == nil && !strings.Contains(string(stat), ") Z ")
}
