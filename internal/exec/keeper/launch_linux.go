package keeper

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// processName does not contain "podlease", and the keeper's arguments do not name the command.
	// So a user who kills either by its name leaves the keeper to clean up.
	processName = "lease-keeper"
	// launchVariable makes the program a keeper. Variables with this prefix carry the launch.
	launchVariable = "PODLEASE_KEEPER"
	noFile         = -1
)

// launch is what a new keeper must know. It inherits its files under numbers that are free in the
// guard, because the command may need any other file that the guard has inherited.
type launch struct {
	link, witness int  // files; see guard.Launch.Witness
	foreground    bool // the command gets the terminal at its start
	path          string
	argv, env     []string
}

// start starts the keeper, and returns its PID.
func (l launch) start() (int, error) {
	env := append(slices.Clone(l.env), fmt.Sprintf("%s=%d %d %t", launchVariable, l.link, l.witness, l.foreground))
	for i, word := range append([]string{l.path}, l.argv...) {
		env = append(env, wordVariable(i)+"="+word)
	}
	return syscall.ForkExec(ownProgram(), []string{processName}, &syscall.ProcAttr{
		Env: env, Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setpgid: true},
	})
}

func wordVariable(i int) string { return launchVariable + "_" + strconv.Itoa(i) }

// inheritedLaunch returns false unless this process is a keeper.
func inheritedLaunch() (l launch, ok bool) {
	if _, err := fmt.Sscan(os.Getenv(launchVariable), &l.link, &l.witness, &l.foreground); err != nil {
		return launch{}, false
	}
	l.path = os.Getenv(wordVariable(0))
	l.env = slices.DeleteFunc(os.Environ(), func(e string) bool { return strings.HasPrefix(e, launchVariable) })
	for {
		word, found := os.LookupEnv(wordVariable(len(l.argv) + 1))
		if !found {
			return l, len(l.argv) > 0
		}
		l.argv = append(l.argv, word)
	}
}

// ownProgram returns a path of the running program. The one in /proc still works after an upgrade
// has replaced the file.
func ownProgram() string {
	const running = "/proc/self/exe"
	if _, err := os.Stat(running); err == nil {
		return running
	}
	path, _ := exec.LookPath(os.Args[0]) // the start reports an empty path
	return path
}

// inheritable returns a copy of a connection that the next child process inherits.
func inheritable(conn syscall.Conn) (int, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return noFile, err
	}
	copied := noFile
	if closed := raw.Control(func(fd uintptr) { copied, err = unix.Dup(int(fd)) }); closed != nil {
		return noFile, closed
	}
	return copied, err
}
