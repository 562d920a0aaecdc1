package boottime

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/need"
)

// A time namespace can set CLOCK_BOOTTIME ahead, and leave CLOCK_MONOTONIC behind. A suspend does
// the same.
func TestNowCountsASuspend(t *testing.T) {
	const variable, suspend = "BOOTTIME_TEST_BEFORE", 24 * time.Hour
	if before, err := time.ParseDuration(os.Getenv(variable)); err == nil {
		if passed := Now() - before; passed < suspend {
			t.Fatalf("the clock has advanced by %v, want at least the suspend of %v (rule 9)", passed, suspend)
		}
		return
	}

	namespace := []string{"--fork", "--time", fmt.Sprint("--boottime=", int(suspend.Seconds()))}
	if exec.Command("unshare", append(namespace, "true")...).Run() != nil {
		namespace = append(namespace, "--user", "--map-root-user")
		need.Command(t, "a time namespace", "unshare", append(namespace, "true")...)
	}
	child := exec.Command("unshare", append(namespace, os.Args[0], "-test.run=^"+t.Name()+"$")...)
	child.Env = append(os.Environ(), variable+"="+Now().String())
	if out, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
}
