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
	hidesItsCut = `bash -c 'trap "exit 0" TERM INT HUP; ` + sixRows + `'`
	namedSSH    = `../ssh -c '` + sixRows + `'` // bash under that name
)

var (
	plainWork = []string{
		`bash -c '` + sixRows + `'`,
		hidesItsCut, hidesItsCut, namedSSH, namedSSH,
		`gzip -n`,
		`tee @.copy`,
		`python3 -ISuc 'import sys, threading; print(sys.stdin.read()); ` +
			`threading.Timer(1, lambda: open("@.end", "w").write("whole")).start()'`,
	}
	// sshWork needs an sshServer. ROUTE is one of its hosts.
	sshWork = []string{
		`ssh -F "$SSH" $MUX ROUTE 'cat; for n in 1 2 3; do echo @$n; sleep 0.4; done'`,
		`ssh -F "$SSH" $MUX -f ROUTE 'sleep 1; echo @'`,
		`ssh -F "$SSH" $MUX -W "$SLOW" ROUTE`,
	}

	starts = []string{
		"WORK IN OUT ERR &", "WORK IN OUT ERR", "(WORK IN OUT ERR &)", "nohup WORK IN OUT ERR &",
		"setsid -f WORK IN OUT ERR", "WORK IN ERR | cat >@.piped &", "FEEDER | WORK OUT ERR &",
		"FEEDER > >(WORK OUT ERR) &", "exec > >(WORK OUT ERR); echo @",
	}
	inputs  = []string{"", "</dev/null", "<../input", "< <(FEEDER)"}
	outputs = []string{"", ">@.out", ">/dev/null", "> >(cat >@.out)"}
	errOuts = []string{"", "2>@.err", "2>/dev/null", "2> >(cat >@.err)"}
	feeders = []string{"echo @", "{ for n in 1 2 3; do echo @$n; sleep 0.3; done; }", "{ echo @; exec sleep 2; }"}

	plainBystanders = []string{
		"",
		`eval "$(ssh-agent -a ../agent)" >/dev/null`,
		`(sleep 3; true) & trap "kill $! 2>&-" EXIT`, // a killed watchdog, which leaves its sleep
		`(sleep 2; true) &`,
		`trap "exit 0" TERM INT HUP`,
	}
	sshBystanders = []string{sharesConnections, sharesConnections + `; ssh -F "$SSH" $MUX -n ROUTE true`}

	// wholeLines redirect podlease exec itself, as a crontab does. Without that, it writes to a pipe.
	wholeLines = []string{">>stdout 2>>../log", ">/dev/null 2>&1", "2>>../log"}
)

const sharesConnections = `MUX='-o ControlMaster=auto -o ControlPersist=3 -S ../%n'`

// disturbance is what happens to a run from outside.
type disturbance string

const (
	undisturbed disturbance = "nothing"
	sigterm     disturbance = "SIGTERM to the guard"
	sigint      disturbance = "SIGINT to the guard"
	sighup      disturbance = "SIGHUP to the guard"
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
	work, bystanders := plainWork, plainBystanders
	if withSSH {
		work = slices.Concat(work, sshWork, sshWork)
		bystanders = slices.Concat(bystanders, sshBystanders, sshBystanders)
	}

	var lines []string
	for _, step := range oneOf(dice, []string{"a"}, []string{"a", "b"}) {
		line := strings.NewReplacer(
			"WORK", oneOf(dice, work...), " IN", " "+oneOf(dice, inputs...),
			" OUT", " "+oneOf(dice, outputs...), " ERR", " "+oneOf(dice, errOuts...),
		).Replace(oneOf(dice, starts...))
		line = strings.ReplaceAll(line, "FEEDER", oneOf(dice, feeders...))
		lines = append(lines, strings.ReplaceAll(line, "@", step))
	}
	lines = slices.Insert(lines, oneOf(dice, 0, len(lines)), oneOf(dice, bystanders...))

	s := scenario{
		seed: seed, code: oneOf(dice, 0, 0, 0, 0, 0, 0, 0, 7), wholeLine: oneOf(dice, wholeLines...),
		hasRunID: dice.IntN(4) > 0, disturbance: undisturbed,
		marker: oneOf(dice, "began", "ended"), delay: time.Duration(dice.IntN(600)) * time.Millisecond,
	}
	if dice.IntN(2) == 0 {
		s.disturbance = oneOf(dice, sigterm, sigint, sighup, shutdown, shutdown, leaseLost, leaseLost)
	}
	steps := strings.ReplaceAll(strings.Join(lines, "\n"), "ROUTE", oneOf(dice, "direct", "jump"))
	s.script = fmt.Sprintf("cd files; : >../began\n%s\nsleep %s; : >../ended; exit %d",
		steps, oneOf(dice, "0", "0.3"), s.code)
	return s
}
