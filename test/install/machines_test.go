package install_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/testkit/need"

	. "github.com/onsi/gomega"
)

// machine has the shell scripts that stand in for the programs of a machine, by name.
type machine map[string]string

// run runs a command line in the repository. PATH has only the stand-ins and some basic tools.
func (m machine) run(t *testing.T, line string) (string, error) {
	t.Helper()
	g := NewWithT(t)
	home := t.TempDir()
	for name, script := range m {
		g.Expect(os.WriteFile(filepath.Join(home, name), []byte("#!/bin/sh\n"+script), 0o700)).To(Succeed())
	}
	for name, debianPackage := range map[string]string{
		"bash": "bash", "sed": "sed", "grep": "grep", "flock": "util-linux",
		"cat": "coreutils", "cut": "coreutils", "dirname": "coreutils", "id": "coreutils", "mkdir": "coreutils",
		"mktemp": "coreutils", "rm": "coreutils",
	} {
		g.Expect(os.Symlink(need.Program(t, name, debianPackage), filepath.Join(home, name))).To(Succeed())
	}

	cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
	cmd.Dir = "../.."
	cmd.Env = []string{"HOME=" + home, "PATH=" + home}
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func TestAMissingOrOldServerIsNamedWithCommandsThatInstallOne(t *testing.T) {
	for name, c := range map[string]struct {
		has     machine
		problem string
	}{
		"no server is refused":      {nil, "please install: redis-server"},
		"Redis 6 is refused":        {machine{"redis": "echo Redis server v=6.0.16 sha=0"}, "has version 6.0.16"},
		"a broken Redis is refused": {machine{"redis": "exit 127"}, "does not run"},
		"Redis 7 passes":            {machine{"redis": "echo Redis server v=7.0.15 sha=0"}, ""},
		"Valkey 10 passes":          {machine{"valkey": "echo Valkey server v=10.0.1 sha=0"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			// The script also searches /usr/sbin, where it could find programs with the real names.
			out, err := c.has.run(t, "hack/packages redis,valkey:redis-server")
			g.Expect(err != nil).To(Equal(c.problem != ""), out)
			if c.problem != "" {
				g.Expect(out).To(MatchRegexp(c.problem + `.*\n.*apt-get install redis-server\n.*dnf install valkey`))
			}
		})
	}
}

func TestOnlyCICompilesToolsForEnvtest(t *testing.T) {
	g := NewWithT(t)
	offline := machine{"kube-apiserver": "", "etcd": "", "go": `case "$1 $2" in
	  "list -m") echo example ;;
	  "list -f") echo example/test/apiserver/admission ;;
	  get* | mod*) echo no network >&2; exit 1 ;;
	  test*) echo "tests search $PATH" ;;
	esac`}

	out, err := offline.run(t, "KUBEBUILDER_ASSETS=$HOME hack/test envtest")
	g.Expect(err).NotTo(HaveOccurred(), out)
	g.Expect(out).To(MatchRegexp("^tests search .*/podlease-cluster/bin-"))

	for _, line := range []string{
		"PODLEASE_TEST_ROOT=yes KUBEBUILDER_ASSETS=$HOME hack/test envtest", "test/cluster/cluster build helm",
	} {
		out, err = offline.run(t, line)
		g.Expect(err).To(HaveOccurred(), line)
		g.Expect(out).To(ContainSubstring("no network"), line)
	}
}

// gotestsum counts each line of standard error as an error, and refuses other text than JSON without a flag.
func TestOnlyAFailedInstallationOfToolsCountsAsAnError(t *testing.T) {
	for group, target := range map[string]string{"envtest": "envtest", "chart": "test-chart", "upgrade": "test-upgrade"} {
		t.Run(group, func(t *testing.T) {
			g := NewWithT(t)
			fresh := machine{
				"redis-server": "echo Redis server v=7.0.15", "prometheus": "", "busybox": "", "git": "",
				"ln":         need.Program(t, "cp", "coreutils") + ` "$HOME/git" "$3"`, // so the link has a target
				"micromamba": `echo solving >&2; mkdir -p "$5"`,
				"go": `case "$1 $2" in
				  "list -m") echo example ;;
				  "list -f") echo example/test/apiserver/admission ;;
				  get* | mod*) echo no network >&2; exit 1 ;;
				esac`,
			}
			out, err := fresh.run(t, "hack/test "+group+" 2>$HOME/errors && echo errors: $(cat $HOME/errors)")
			g.Expect(err).NotTo(HaveOccurred(), out)
			g.Expect(out).To(MatchRegexp(`(?s)^cluster: installing .*\nsolving\n.*errors:$`))

			fresh["micromamba"] = "exit 1"
			out, err = fresh.run(t, "PODLEASE_TEST_ROOT=yes hack/test "+group+" 2>&1 >/dev/null")
			g.Expect(err).To(HaveOccurred(), out)
			g.Expect(out).To(MatchRegexp(`^hack/test: test/cluster/cluster build helm.* has failed`))

			recipe, err := exec.CommandContext(t.Context(), "make", "-C", "../..", "--dry-run", target).Output()
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(string(recipe)).To(MatchRegexp(`--ignore-non-json-output-lines .*hack/test ` + group))
		})
	}
}
