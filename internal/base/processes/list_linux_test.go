package processes

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"testing"
)

func TestDescendantsAreFoundWithoutTheKernelsListOfChildren(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `setsid sh -c 'echo $$; read -r _'; true`)
	stdin, _ := cmd.StdinPipe()
	stdout, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = stdin.Close(), cmd.Wait() }()
	child, grandchild := cmd.Process.Pid, 0
	if _, err := fmt.Fscan(stdout, &grandchild); err != nil {
		t.Fatal(err)
	}
	if got, want := walk(os.Getpid(), nil, scanChildren()), []int{child, grandchild}; !slices.Equal(got, want) {
		t.Errorf("found %v, want %v", got, want)
	}
	if got := walk(os.Getpid(), map[int]bool{child: true}, scanChildren()); len(got) != 0 {
		t.Errorf("found %v, want none below a skipped process", got)
	}
}
