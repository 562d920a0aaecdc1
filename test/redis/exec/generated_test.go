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
	scriptCount = flag.Uint64("scripts.count", 40, "how many scripts of each kind to generate")
)

const (
	// scriptsAtOnce can be high, because the scripts mostly wait.
	scriptsAtOnce = 12
	// scriptTimeout only ends a script that hangs.
	scriptTimeout = 3 * time.Minute
	// lateness is how long podlease exec may outlast flock. What it could wait for in vain never ends.
	lateness = 30 * time.Second
)

// Each script runs twice: under flock, which is the judge, and under podlease exec.
var _ = DescribeTable("Generated scripts keep their work, no cut run counts, and the lock becomes free",
	func(ctx SpecContext, withSSH bool) {
		need.Program(GinkgoTB(), "ssh-agent", "openssh-client")
		lab := laboratory{
			redis: nodes(1)[0], env: sidecartest.Environment(),
			namespace: unshare(ctx, "--pid", "--fork", "--kill-child", "--mount-proc"),
		}
		if withSSH {
			lab.env = append(lab.env, sshServer(ctx)...)
		}

		seeds, outcomes := make(chan uint64), make([]outcome, *scriptCount)
		var running sync.WaitGroup
		for range scriptsAtOnce {
			running.Go(func() {
				for seed := range seeds {
					outcomes[seed-*firstScript] = lab.try(ctx, generateScenario(seed, withSSH))
				}
			})
		}
		for n := range *scriptCount {
			seeds <- *firstScript + n
		}
		close(seeds)
		running.Wait()

		expectNoFault(outcomes)
		expectDisturbancesToCut(outcomes)
	},
	Entry("with local programs", false),
	Entry("with a real ssh", true),
)

// laboratory has what all generated scripts share.
type laboratory struct {
	redis     *redistest.Server
	env       []string
	namespace []string // starts a PID namespace, whose end kills each process that is left
}

// roleOf is a function of bash that sets $role for a folder in /proc. The role of work is the name of its program.
// It starts no process, and shares no guess with podlease: it knows the command lines of the scripts and the routes.
const roleOf = `role_of() {
	local words=() variables=()
	role=gone; read -r role <$1/comm; mapfile -d '' words <$1/cmdline; mapfile -d '' variables <$1/environ
	case "${words[*]} ${variables[*]} " in
	'ssh: '*' mux] '* | 'ssh: '*' [mux] '* | *' -W [127.0.0.1]:'* | *' PROXY=1 '*) role=connection ;;
	*' -fN '*) role=daemon ;;
	esac
} 2>&-
`

// listRoles prints the role of each process that can still work in the folder "files".
const listRoles = roleOf + `for p in /proc/[0-9]*; do
	[ $p/cwd -ef files ] && grep -qs '` + notKilled + `' $p/status && role_of $p && echo $role
done; true`

// awaitWork lets a namespace's first process wait until flock is free, and no work is left. One look can miss a new
// process.
const awaitWork = roleOf + `busy() {
	for p in /proc/[0-9]*; do
		role_of $p; [[ $p = /proc/1 || $role =~ ^(ssh-agent|connection|daemon)$ ]] || return 0
	done
	false
}
flock lock true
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

// files returns the sorted bytes of each file, because two writers have no order.
func (r scriptRun) files() map[string]string {
	sorted := func(text []byte) string { return string(slices.Sorted(slices.Values(text))) }
	files := map[string]string{"the pipe": sorted([]byte(r.Output()))}
	paths, _ := filepath.Glob(r.dir.file("files/*"))
	for _, path := range paths {
		files[filepath.Base(path)] = sorted(r.read("files/" + filepath.Base(path)))
	}
	return files
}

// try runs a scenario.
func (l laboratory) try(ctx context.Context, s scenario) outcome {
	defer GinkgoRecover()
	ctx, cancel := context.WithTimeout(ctx, scriptTimeout)
	defer cancel()

	toRedis := link.Start(GinkgoTB(), l.redis.Addr())
	plain := l.start(ctx, s, []string{"flock", "lock"}, awaitWork)
	guard := guardOf(s, toRedis.Addr(), "exit")
	if s.disturbance == sigquit { // in a container, that signal may only ask a JVM for its threads
		guard = slices.Concat(l.namespace, guard)
	}
	guarded := l.start(ctx, s, guard, "{ "+listRoles+"; } >survivors")
	guarded.wait("began")
	// The next holder has another command, so it exits with code 2 if it finds a record. On a busy machine, it can
	// lose a short lease too, so it waits for the next one.
	look := "{ " + listRoles + "; } >>beside; exit 9" // a failure needs no record
	next := l.run(ctx, guarded.dir, append(guardOf(s, l.redis.Addr(), "wait"), "bash", "-c", look))
	if s.disturbance != undisturbed && guarded.wait(s.marker) {
		pause(ctx, s.delay)
		guarded.disturb(ctx, s.disturbance, toRedis)
	}

	<-plain.Done()
	o := outcome{scenario: s, plainCode: plain.Ended().ExitCode(), want: plain.files()}
	guarded.awaitFiles(o.want)
	if s.leavesDaemon && s.code == 0 {
		pause(ctx, 500*time.Millisecond)
		o.daemonIsGone = !guarded.endDaemon()
	}
	select {
	case <-guarded.Done():
	case <-time.After(lateness):
		o.late = true
		cancel()
	}

	<-guarded.Done()
	<-next.Done()
	o.hangs = ctx.Err() != nil
	o.exitCode = guarded.Ended().ExitCode()
	o.nextCode = next.Ended().ExitCode()
	o.got = guarded.files()
	o.beside = strings.Fields(string(guarded.read("beside")))
	o.survivors = strings.Fields(string(guarded.read("survivors")))
	o.logs = fmt.Sprintf("%s\nunder flock: %s\nthe next holder: %s", guarded.read("log"), plain.read("log"), next.Output())
	return o
}

// awaitFiles returns when the run has these files, or has ended.
func (r scriptRun) awaitFiles(want map[string]string) {
	for r.Ended() == nil && !maps.Equal(r.files(), want) {
		select {
		case <-r.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// endDaemon does what the runbook advises, and reports whether the daemon was still there.
func (r scriptRun) endDaemon() (found bool) {
	for _, pid := range processes.Descendants(r.PID(), nil) {
		if strings.Contains(processes.File(pid, "cmdline"), "\x00-fN\x00") {
			found = syscall.Kill(pid, syscall.SIGTERM) == nil
		}
	}
	return found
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
	for _, pid := range processes.Descendants(r.PID(), nil) {
		if exectest.KeeperOf(pid) != 0 {
			guard = pid
			break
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
		signals := map[disturbance]syscall.Signal{
			sigterm: syscall.SIGTERM, sigint: syscall.SIGINT, sighup: syscall.SIGHUP, sigquit: syscall.SIGQUIT,
		}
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
