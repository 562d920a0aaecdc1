package install_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func TestNoSuiteGetsAnInstallationThatItDidNotMake(t *testing.T) {
	const own, installed = "up\nsuite on new /own\ndown\n", "FOUND=clusterrole/podlease-sidecar"
	script, err := os.ReadFile("../../hack/with-cluster")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	for name, c := range map[string]struct{ choice, env, want string }{
		"no cluster is given":                {"given", "", own},
		"the user's cluster is empty":        {"given", "KUBECONFIG=/user", "suite on given /user\n"},
		"the user's cluster has podlease":    {"given", "KUBECONFIG=/user " + installed, ""},
		"the user's cluster does not answer": {"given", "KUBECONFIG=/user KUBECTL=1", ""},
		"the gate ignores that cluster":      {"given", "KUBECONFIG=/user CLUSTER_NEW=yes", own},
		"so do the other suites":             {"running", "KUBECONFIG=/user", own},
		"the running cluster has podlease":   {"running", "OWN=/bin/sh " + installed, ""},
		"the ID of a new cluster is in use":  {"new", "UP=1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			g, root := NewWithT(t), t.TempDir()
			for path, text := range map[string]string{
				"hack/with-cluster": string(script),
				"path/kubectl":      "#!/bin/sh\necho $FOUND; exit ${KUBECTL:-0}",
				"test/cluster/cluster": "#!/bin/sh\ncase $1$UP in up1) exit 1 ;; " +
					"env*) echo export KUBECONFIG=${OWN:-/own} ;; *) echo $1 ;; esac",
			} {
				g.Expect(os.MkdirAll(filepath.Dir(root+"/"+path), 0o700)).To(Succeed())
				g.Expect(os.WriteFile(root+"/"+path, []byte(text), 0o700)).To(Succeed())
			}
			cmd := exec.Command(root+"/hack/with-cluster", c.choice, "3",
				"sh", "-c", "echo suite on $PODLEASE_TEST_CLUSTER $KUBECONFIG")
			cmd.Env = append(strings.Fields(c.env), "PATH="+root+"/path:"+os.Getenv("PATH"))
			out, err := cmd.Output()
			g.Expect(string(out)).To(Equal(c.want))
			g.Expect(err != nil).To(Equal(c.want == ""), "error: %v", err)
		})
	}
}
