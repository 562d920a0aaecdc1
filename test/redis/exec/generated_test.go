package exec_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/base/processes"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var (
	firstScript = flag.Uint64("scripts.first", 1, "the seed of the first generated script")
	scriptCount = flag.Uint64("scripts.count", 70, "how many scripts to generate")
	scriptsSSH  = flag.Bool("scripts.ssh", false, "let generated scripts use a real ssh, which needs sshd")
)

const (
	// scriptsAtOnce can be high, because the scripts mostly wait.
	scriptsAtOnce = 12
	// scriptTimeout only ends a script that hangs.
	scriptTimeout = 2 * time.Minute
)

// Each script runs twice: alone, which is the judge, and under podlease exec.
var _ = It("Generated scripts keep their work, and no cut run counts", func(ctx SpecContext) {
	need.Program(GinkgoTB(), "ssh-agent", "openssh-client")
	lab := laboratory{
		redis: nodes(1)[0], env: sidecartest.Environment(),
		namespace: unshare(ctx, "--pid", "--fork", "--kill-child", "--mount-proc"),
	}
	if *scriptsSSH {
		need.Program(GinkgoTB(), sshd, "openssh-server")
		lab.env = append(lab.env, sshServer(ctx)...)
	}

	seeds, faults := make(chan uint64), make([]string, *scriptCount)
	var running sync.WaitGroup
	for range scriptsAtOnce {
		running.Go(func() {
			for seed := range seeds {
				faults[seed-*firstScript] = lab.faultOf(ctx, generateScenario(seed, *scriptsSSH))
			}
		})
	}
	for n := range *scriptCount {
		seeds <- *firstScript + n
	}
	close(seeds)
	running.Wait()

	if faults = slices.DeleteFunc(faults, func(f string) bool { return f == "" }); len(faults) > 0 {
		Fail(fmt.Sprintf("%d of %d scripts have failed; replay one with -scripts.first=SEED -scripts.count=1 "+
			"-scripts.ssh=%t\n\n%s", len(faults), *scriptCount, *scriptsSSH, strings.Join(faults, "\n\n")))
	}
})

// laboratory has what all generated scripts share.
type laboratory struct {
	redis     *redistest.Server
	env       []string
	namespace []string // starts a PID namespace, whose end kills each process that is left
}

// listWorkers prints each process that can still work in the folder "files".
const listWorkers = `for p in /proc/[0-9]*; do
	[ $p/cwd -ef files ] && grep -qs '` + notKilled + `' $p/status && cat $p/comm
done; true`

// awaitOthers lets a namespace's first process wait until only ssh-agent is left. One look can miss a new process.
const awaitOthers = `busy() {
	for p in /proc/[0-9]*; do read -r name <$p/comm; [[ $p = /proc/1 || $name = ssh-agent ]] || return 0; done 2>&-
	false
}
while busy || busy; do read -t 0.1 <>silent; done`

// scriptRun is one run of a script, in a folder and a namespace of its own.
type scriptRun struct {
	*child.Process
	dir lockDir
}

// start runs the script below a wrapper. The commands in last follow that wrapper's exit.
func (l laboratory) start(ctx context.Context, s scenario, wrapper []string, last string) scriptRun {
	dir := newLockDir()
	bash := need.Program(GinkgoTB(), "bash", "bash")
	Expect(os.Symlink(bash, dir.file("ssh"))).To(Succeed())
	Expect(os.Mkdir(dir.file("files"), 0o700)).To(Succeed())
	Expect(os.WriteFile(dir.file("input"), []byte("one\ntwo\n"), 0o600)).To(Succeed())
	Expect(syscall.Mkfifo(dir.file("silent"), 0o600)).To(Succeed())

	first := fmt.Sprintf(`exec 2>>log
		(cd files; exec %s; cd ..; exec env --default-signal "$@"); code=$?
		%s
		exit $code`, s.wholeLine, last)
	return scriptRun{
		l.run(ctx, dir, slices.Concat(l.namespace, []string{"bash", "-c", first, "bash"}, wrapper,
			[]string{"bash", "-c", s.script})), dir,
	}
}

func (l laboratory) run(ctx context.Context, dir lockDir, argv []string) *child.Process {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir, cmd.Env = string(dir), l.env
	process, err := child.Start(cmd)
	Expect(err).NotTo(HaveOccurred())
	return process
}

// wait reports whether the script has made the file before the run has ended.
func (r scriptRun) wait(file string) bool {
	for r.read(file) == nil {
		select {
		case <-r.Done():
			return false
		case <-time.After(20 * time.Millisecond):
		}
	}
	return true
}

// read returns nil for a missing file.
func (r scriptRun) read(file string) []byte {
	text, _ := os.ReadFile(r.dir.file(file))
	return text
}

// files waits for the end of the run, and returns the sorted bytes of each file, because two writers have no order.
func (r scriptRun) files() map[string]string {
	<-r.Done()
	sorted := func(text []byte) string { return string(slices.Sorted(slices.Values(text))) }
	files := map[string]string{"the pipe": sorted([]byte(r.Output()))}
	paths, _ := filepath.Glob(r.dir.file("files/*"))
	for _, path := range paths {
		files[filepath.Base(path)] = sorted(r.read("files/" + filepath.Base(path)))
	}
	return files
}

// faultOf returns what podlease exec has done wrong in a scenario, or an empty string.
func (l laboratory) faultOf(ctx context.Context, s scenario) (fault string) {
	defer GinkgoRecover()
	ctx, cancel := context.WithTimeout(ctx, scriptTimeout)
	defer cancel()

	toRedis := link.Start(GinkgoTB(), l.redis.Addr())
	plain := l.start(ctx, s, nil, awaitOthers)
	guarded := l.start(ctx, s, guardOf(s, toRedis.Addr(), "exit"), "{ "+listWorkers+"; } >survivors")
	guarded.wait("began")
	// The next holder has another command, so it exits with code 2 if it finds a record. On a busy machine, it can
	// lose a short lease too, so it waits for the next one.
	look := "{ " + listWorkers + "; } >>beside; exit 9" // a failure needs no record
	next := l.run(ctx, guarded.dir, append(guardOf(s, l.redis.Addr(), "wait"), "sh", "-c", look))
	if s.disturbance != undisturbed && guarded.wait(s.marker) {
		pause(ctx, s.delay)
		guarded.disturb(ctx, s.disturbance, toRedis)
	}

	want, got := plain.files(), guarded.files()
	<-next.Done()
	code, nextCode := guarded.Ended().ExitCode(), next.Ended().ExitCode()
	cut, recorded := !maps.Equal(got, want), nextCode == 2
	succeeded := s.hasRunID && code == 0
	switch {
	case ctx.Err() != nil:
		fault = "a run does not end"
	case plain.Ended().ExitCode() != s.code:
		fault = "the script alone fails: " + string(plain.read("log"))
	case nextCode != 9 && !recorded:
		fault = "the next holder fails: " + next.Output()
	case len(guarded.read("beside")) > 0:
		fault = "these processes run beside the next holder: " + string(guarded.read("beside"))
	case len(guarded.read("survivors")) > 0:
		fault = "these processes outlive podlease exec: " + string(guarded.read("survivors"))
	case recorded && s.code != 0:
		fault = "a failed run is recorded"
	case recorded && cut:
		fault = "a cut run is recorded"
	case succeeded && !recorded:
		fault = "a run exits with 0 without a record"
	case s.disturbance != undisturbed:
		return ""
	case code != s.code:
		fault = "the exit code is not the script's"
	case cut && code == 0:
		fault = "work is cut"
	default:
		return ""
	}
	return fmt.Sprintf("%s: %v\nexit code %d\nfiles: %q\nalone: %q\n%s", fault, s, code, got, want, guarded.read("log"))
}

// guardOf returns the beginning of a command line that runs under the scenario's lock.
func guardOf(s scenario, redis, onLoss string) []string {
	argv := []string{
		string(tool), "exec", fmt.Sprint("--lock=script-", s.seed), "--redis=" + redis, "--quarantine=0s",
		"--on-loss=" + onLoss,
	}
	lease := []string{"--ttl=60s"}
	if s.disturbance == leaseLost { // the term ends while many scripts still work
		lease = []string{shortLease, "--stop-budget=1500ms", "--renew-interval=300ms"}
	}
	if s.hasRunID {
		argv = append(argv, "--run-id=1")
	}
	return slices.Concat(argv, lease, []string{"--"})
}

func (r scriptRun) disturb(ctx context.Context, d disturbance, toRedis *link.Link) {
	var guard int
	for _, first := range exectest.ChildrenOf(r.PID()) {
		for _, pid := range exectest.ChildrenOf(first) {
			if exectest.KeeperOf(pid) != 0 {
				guard = pid
			}
		}
	}
	if guard == 0 { // the command has ended
		return
	}

	switch d {
	case leaseLost:
		toRedis.Cut()
	case shutdown:
		signalAllBelow(guard, syscall.SIGTERM)
		pause(ctx, 300*time.Millisecond)
		if processes.Descends(guard, r.PID()) {
			_ = syscall.Kill(guard, syscall.SIGTERM)
		}
	default:
		signals := map[disturbance]syscall.Signal{sigterm: syscall.SIGTERM, sigint: syscall.SIGINT, sighup: syscall.SIGHUP}
		_ = syscall.Kill(guard, signals[d])
	}
}

// signalAllBelow signals the descendants of a guard as if at once. The keeper's idle sleep comes first, because
// a busy machine may hold the test up between two signals.
func signalAllBelow(guard int, sig syscall.Signal) {
	all := processes.Descendants(guard, nil)
	isIdle := func(pid int) bool { return processes.File(pid, "cmdline") == "sleep\x002147483647\x00" }
	if i := slices.IndexFunc(all, isIdle); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	for _, pid := range all {
		_ = syscall.Kill(pid, sig) // it may have exited
	}
}
