package install_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
)

func TestChecksThatNeedAClusterRefuseALeftoverOneAtTheirStart(t *testing.T) {
	state := t.TempDir()
	NewWithT(t).Expect(os.Mkdir(state+"/pki", 0o700)).To(Succeed())
	// Each step runs under timeout. This one runs nothing.
	NewWithT(t).Expect(os.WriteFile(state+"/timeout", []byte("#!/bin/sh\n"), 0o700)).To(Succeed())
	for command, refuses := range map[string]bool{
		"run": true, "run lint e2e": true, "slow": true, "slow e2e:apps": true, "slow demo": true,
		"run lint": false, "run --list": false, "slow faults": false,
	} {
		t.Run(command, func(t *testing.T) {
			g := NewWithT(t)
			cmd := exec.CommandContext(t.Context(), "sh", "-c", "../../.ci/"+command)
			cmd.Env = []string{"CLUSTER_RUN=" + state, "HOME=" + state, "PATH=" + state + ":" + os.Getenv("PATH")}
			out, err := cmd.CombinedOutput()
			g.Expect(err != nil).To(Equal(refuses), "%s", out)
			if refuses {
				g.Expect(string(out)).To(HavePrefix("cluster: a cluster exists already"))
			}
		})
	}
}

func TestRepeatCountsARareFailure(t *testing.T) {
	const failsOnce = `package rare
import ("os"; "testing")
func TestSteady(*testing.T) {}
func TestRare(t *testing.T) { if os.Mkdir("ran", 0o700) == nil { t.Fail() } }`
	g := NewWithT(t)
	script, err := filepath.Abs("../../hack/repeat")
	g.Expect(err).NotTo(HaveOccurred())
	cmd := exec.CommandContext(t.Context(), script, "0", ".")
	cmd.Dir = t.TempDir()
	g.Expect(os.WriteFile(cmd.Dir+"/go.mod", []byte("module rare\n"), 0o600)).To(Succeed())
	g.Expect(os.WriteFile(cmd.Dir+"/rare_test.go", []byte(failsOnce), 0o600)).To(Succeed())

	out, _ := cmd.CombinedOutput()
	g.Expect(cmd.ProcessState.ExitCode()).To(Equal(1), "%s", out)
	g.Expect(string(out)).To(MatchRegexp(`\n +([2-9]|10) \.\n\n failed test\n +1 \.: TestRare\n$`))
	g.Expect(filepath.Glob(cmd.Dir + "/build/repeat/*.log")).To(HaveLen(1))
}
