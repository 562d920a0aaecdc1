// Package kernel_test runs a Pod's programs under their limits, on a kernel with cgroup v2.
// The test program is the first process of a virtual machine, which hack/test-kernel starts. It plays
// the kubelet, the clients and the app. All addresses exist only in that machine.
package kernel_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/testkit/exectest"
)

func TestMain(m *testing.M) {
	exectest.BusyMain()
	if os.Getenv("PODLEASE_TEST_GUEST") == "" {
		fmt.Println("skipped: these tests need the virtual machine of make test-kernel")
		return
	}
	os.Args = append(os.Args[:1], strings.Fields(read("/flags"))...)
	boot()
	m.Run()
	time.Sleep(time.Second) // lets the console print the result
	check(unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART))
}

// check ends the machine after an error of the set-up.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func write(path, text string) { check(os.WriteFile(path, []byte(text), 0o644)) }

func read(path string) string { return string(must(os.ReadFile(path))) }

func run(line string) {
	words := strings.Fields(line)
	if output, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
		panic(fmt.Sprintf("%s: %v: %s", line, err, output))
	}
}

func boot() {
	check(unix.Mount("", "/proc", "proc", 0, ""))
	check(unix.Mount("", "/dev", "devtmpfs", 0, ""))
	check(unix.Mount("", "/sys", "sysfs", 0, ""))
	check(unix.Mount("", "/sys/fs/cgroup", "cgroup2", 0, ""))
	check(os.Chmod("/tmp", 0o777))
	check(syscall.Setrlimit(unix.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 1 << 16, Max: 1 << 16}))
	write("/sys/fs/cgroup/cgroup.subtree_control", "+memory +cpu")
	// As with 16 GiB of memory. Otherwise this small machine would limit the buffers itself.
	write("/proc/sys/net/ipv4/tcp_mem", "190000 250000 380000")
	for _, module := range must(filepath.Glob("/*.ko")) {
		check(unix.InitModule([]byte(read(module)), ""))
	}
	write("/proc/sys/net/ipv4/ip_forward", "1")
	fmt.Print("Linux ", read("/proc/sys/kernel/osrelease"))
}

// network is a Pod's network namespace. The test's clients are outside.
type network int

var lastNetwork network

func newNetwork() network {
	lastNetwork++
	n := lastNetwork
	write("/tmp/outside", fmt.Sprintf(`netns add pod%d
		link add pod%[1]d up type veth peer name eth0 netns pod%[1]d
		address add 10.0.%[1]d.1/24 dev pod%[1]d`, n))
	write("/tmp/inside", fmt.Sprintf(`link set lo up
		link set eth0 up
		address add %s/24 dev eth0
		route add default via 10.0.%d.1`, n.ip(), n))
	run("ip -batch /tmp/outside")
	n.inside(func() { run("ip -batch /tmp/inside") })
	return n
}

func (n network) ip() string { return fmt.Sprintf("10.0.%d.2", n) }

func (n network) address(port int32) string { return fmt.Sprint(n.ip(), ":", port) }

// inside lets do open sockets and start processes in the network.
func (n network) inside(do func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, there := must(os.Open("/proc/thread-self/ns/net")), must(os.Open(fmt.Sprint("/run/netns/pod", n)))
	defer home.Close()
	defer there.Close()
	check(unix.Setns(int(there.Fd()), unix.CLONE_NEWNET))
	defer func() { check(unix.Setns(int(home.Fd()), unix.CLONE_NEWNET)) }()
	do()
}

// delay adds this time to each round trip.
func (n network) delay(d time.Duration) {
	run(fmt.Sprintf("tc qdisc add dev pod%d root netem delay %dus limit 100000", n, d.Microseconds()))
}

// losses has the kernel's counts of packets for which a receive buffer had no room, and of the
// retransmission timeouts that follow. Each of those pauses a request for 200 ms or more.
type losses struct{ drops, timeouts int }

// countLosses adds up those of the clients and of these networks.
func countLosses(networks ...network) (sum losses) {
	add := func() {
		lines := strings.Split(read("/proc/thread-self/net/netstat"), "\n")
		names, values := strings.Fields(lines[0]), strings.Fields(lines[1])
		count := func(name string) int { return must(strconv.Atoi(values[slices.Index(names, name)])) }
		sum.drops += count("TCPRcvQDrop")
		sum.timeouts += count("TCPTimeouts")
	}
	add()
	for _, n := range networks {
		n.inside(add)
	}
	return sum
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("after a minute, still waiting until %s", what)
		}
	}
}
