package exec_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// This file generates the scripts of generated_test.go. The files of a script do not depend on its timing.
// In the texts, @ is the name of a step. The folder above the script's files has the FIFO "silent".

// sixRows copies its input, and then works for a second. It starts no other process.
const sixRows = `while read -r line; do echo "$line"; done; ` +
	`for n in 1 2 3 4 5 6; do echo @$n; read -t 0.2 -u 3 3<>../silent; done; echo whole >@.end`

// podlease can misjudge these two most easily, so they come more often.
const (
	hidesItsCut = `bash -c 'trap "exit 0" TERM INT HUP QUIT; ` + sixRows + `'`
	namedSSH    = `../ssh -c '` + sixRows + `'` // bash under that name
)

// hangs is a remote command that is silent until its connection ends. tail would exit when its output is closed.
const hangs = `exec tail --pid=\$PPID -f /dev/null >/dev/null`

// givesUp follows a step in the background. It does what timeout does, but only after the step has begun.
const givesUp = ` 2>>../log & until [ -e ../@.hangs ] || ! kill -0 $!; do sleep 0.05; done; kill $!; wait $!`

var (
	plainWork = []string{
		`bash -c '` + sixRows + `'`,
		hidesItsCut, hidesItsCut, namedSSH, namedSSH,
		`bash -c 'cat; sleep 1 && echo whole >@.end'`, // this sleep is no orphan
		`gzip -n`,
		`tee @.copy`,
		`python3 -ISuc 'import sys, threading; print(sys.stdin.read()); ` +
			`threading.Timer(1, lambda: open("@.end", "w").write("whole")).start()'`,
	}
	// sshWork needs an sshServer. ROUTE is one of its routes.
	sshWork = []string{
		`ssh -F "$SSH" $MUX ROUTE 'cat; for n in 1 2 3; do echo @$n; sleep 0.4; done'`,
		`ssh -F "$SSH" -o ControlMaster=no $MUX -f ROUTE 'sleep 1; echo @'`, // as a master, it would drop its command
		`ssh -F "$SSH" $MUX -W "$SLOW" ROUTE`,
	}

	// The script gives up on these steps, which would never end.
	plainEndless = `bash -c ': >../@.hangs; exec tail -f /dev/null' OUT` + givesUp
	sshEndless   = `ssh -F "$SSH" $MUX -n ROUTE ": >$PWD/../@.hangs; ` + hangs + `" OUT` + givesUp

	starts = []string{
		alone, alone, alone, "WORK IN OUT ERR &", "WORK IN OUT ERR", "(WORK IN OUT ERR &)", "nohup WORK IN OUT ERR &",
		"setsid -f WORK IN OUT ERR", "WORK IN ERR | cat >@.piped &", "FEEDER | WORK OUT ERR &",
		"FEEDER > >(WORK OUT ERR) &", "exec > >(WORK OUT ERR); echo @",
	}
	inputs  = []string{"", "</dev/null", "<../input", "< <(FEEDER)"}
	outputs = []string{"", ">@.out", ">/dev/null", "> >(cat >@.out)"}
	errOuts = []string{"", "2>@.err", "2>/dev/null", "2> >(cat >@.err)"}
	feeders = []string{"echo @", "{ for n in 1 2 3; do echo @$n; sleep 0.3; done; }", "{ echo @; exec sleep 2; }"}

	bystanders = []string{
		"",
		`eval "$(ssh-agent -a ../agent 3>&-)" >/dev/null`, // without the file of flock, which it would keep
		`(sleep 3; true) & trap "kill $! 2>&-" EXIT`,      // a killed watchdog, which leaves its sleep
		`(sleep 2; true) &`,
		hidesSignals,
	}

	// A daemon closes the file of flock, so only podlease waits for it. Its command line has the word -fN.
	plainDaemon = `setsid -f bash -c 'read -u 3' -fN 3<>../silent </dev/null >/dev/null 2>&1`
	sshDaemon   = `ssh -F "$SSH" -fN ROUTE </dev/null >/dev/null 2>&1`

	sockets = []string{"mux", "josé", "josé", `a\b`, "100%%"}

	// wholeLines redirect podlease exec itself, as a crontab does. Without that, it writes to a pipe.
	wholeLines = []string{">>stdout 2>>../log", ">/dev/null 2>&1", "2>>../log"}
)

const (
	// alone starts work that has no filter or feeder, for which podlease would wait anyway.
	alone = "WORK </dev/null >@.out 2>@.err &"

	hidesSignals = `trap "exit 0" TERM INT HUP QUIT`
	// No shared connection ends by itself.
	sharesConnections = `MUX='-o ControlMaster=auto -o ControlPersist=yes -S ../SOCKET'`
	opensConnection   = sharesConnections + `; ssh -F "$SSH" $MUX -n ROUTE true`
)

// disturbance is what happens to a run from outside.
type disturbance string

const (
	undisturbed disturbance = "nothing"
	sigterm     disturbance = "SIGTERM to the guard"
	sigint      disturbance = "SIGINT to the guard"
	sighup      disturbance = "SIGHUP to the guard"
	sigquit     disturbance = "SIGQUIT to the guard, which is a container's first process"
	shutdown    disturbance = "SIGTERM to all processes, and later to the guard"
	leaseLost   disturbance = "a lost lease"
)

// scenario is a script, and how podlease exec runs it.
type scenario struct {
	seed      uint64
	script    string
	code      int // the script's last command exits with it
	wholeLine string
	hasRunID  bool

	leavesDaemon  bool
	leavesChannel bool // a shared connection has a remote command that never ends

	disturbance disturbance
	// The disturbance comes this long after the script has made the file marker.
	marker string
	delay  time.Duration
}

func (s scenario) String() string {
	return fmt.Sprintf("seed %d, run ID: %t, the whole line ends with %q, %s %v after %q:\n%s",
		s.seed, s.hasRunID, s.wholeLine, s.disturbance, s.delay, s.marker, s.script)
}

func oneOf[T any](dice *rand.Rand, values ...T) T { return values[dice.IntN(len(values))] }

func generateScenario(seed uint64, withSSH bool) scenario {
	dice := rand.New(rand.NewPCG(seed, 0))
	s := scenario{
		seed: seed, code: oneOf(dice, 0, 0, 0, 0, 0, 0, 0, 7), wholeLine: oneOf(dice, wholeLines...),
		hasRunID: dice.IntN(4) > 0, disturbance: undisturbed,
		marker: oneOf(dice, "began", "ended"), delay: time.Duration(dice.IntN(600)) * time.Millisecond,
	}
	work, endless, daemon, sharing := plainWork, plainEndless, plainDaemon, ""
	if withSSH {
		work = slices.Concat(work, sshWork, sshWork, sshWork, sshWork)
		endless = sshEndless
		daemon = sshDaemon
		sharing = oneOf(dice, "", sharesConnections, opensConnection, opensConnection)
	}

	var lines []string
	for _, name := range oneOf(dice, []string{"a"}, []string{"a", "b"}) {
		lines = append(lines, generateStep(dice, name, oneOf(dice, starts...), oneOf(dice, work...)))
	}
	insert := func(line string) { lines = slices.Insert(lines, oneOf(dice, 0, len(lines)), line) }
	if dice.IntN(2) == 0 {
		insert(generateStep(dice, "c", endless, ""))
		s.leavesChannel = sharing == opensConnection
	}

	bystander := oneOf(dice, bystanders...)
	switch n := dice.IntN(12); {
	case n < 6:
		s.disturbance = oneOf(dice, sigterm, sigint, sighup, sigquit, shutdown, shutdown, leaseLost, leaseLost)
	case n == 6:
		s.leavesDaemon = true
		insert(daemon)
	}
	insert(bystander)
	if s.disturbance == sigquit { // bash ignores it without a trap, and a container's end kills background work
		lines = []string{hidesSignals, generateStep(dice, "a", "WORK <../input >@.out", oneOf(dice, plainWork...)), "sleep 1"}
		sharing = ""
		s.marker = "began"
		s.hasRunID = true // only a record shows that podlease has misjudged the signal
	}

	steps := strings.NewReplacer("ROUTE", oneOf(dice, routes...), "SOCKET", oneOf(dice, sockets...)).
		Replace(strings.Join(slices.Insert(lines, 0, sharing), "\n"))
	s.script = fmt.Sprintf("cd files; : >../began\n%s\nsleep %s; echo whole >script.end; : >../ended; exit %d",
		steps, oneOf(dice, "0", "0.3"), s.code)
	return s
}

// generateStep fills the gaps of a line.
func generateStep(dice *rand.Rand, name, line, work string) string {
	line = strings.NewReplacer(
		"WORK", work, " IN", " "+oneOf(dice, inputs...),
		" OUT", " "+oneOf(dice, outputs...), " ERR", " "+oneOf(dice, errOuts...),
	).Replace(line)
	line = strings.ReplaceAll(line, "FEEDER", oneOf(dice, feeders...))
	return strings.ReplaceAll(line, "@", name)
}
