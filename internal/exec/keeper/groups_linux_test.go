package keeper

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// No search runs here, which would find the group only after up to a minute.
func TestANewGroupOfTheCommandGetsAFuseWithoutASearch(t *testing.T) {
	r := newFuseRig(t, time.Minute, unix.Connect)
	start := func(script string) int {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", script)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		return cmd.Process.Pid
	}
	noted := t.TempDir() + "/pid"
	keeperPID := start(`sleep 1.5; setsid sleep 30 & echo $! >` + noted + `; wait`)
	start("exec sleep 600") // it is no process of the command
	tr := &tree{command: &Command{}, gone: make(chan struct{}), keeperPID: keeperPID, fuse: r.fuse}
	tr.status.PID = int32(os.Getpid())
	ended := make(chan struct{})
	go func() { defer close(ended); tr.watchNewGroups(keeperPID) }()

	var groups []int
	for limit := time.Now().Add(25 * time.Second); len(groups) == 0 && time.Now().Before(limit); {
		time.Sleep(50 * time.Millisecond)
		tr.command.locked(func() { groups = slices.Clone(tr.fuse.groups) })
	}
	close(tr.gone)
	<-ended
	want, _ := os.ReadFile(noted)
	if len(groups) != 1 || fmt.Sprintln(groups[0]) != string(want) {
		t.Fatalf("the fuse covers the groups %v, want only %s", groups, want)
	}
	_ = syscall.Kill(groups[0], syscall.SIGKILL)
}
