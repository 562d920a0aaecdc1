// Package suite runs the specs of a Ginkgo suite side by side. Most specs wait for real timers, and
// go test alone would run them one after the other.
package suite

import (
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"

	"github.com/podlease/podlease/internal/testkit/child"
)

const (
	// ginkgoVariable has the path of the program ginkgo. hack/test sets it.
	ginkgoVariable = "PODLEASE_TEST_GINKGO"
	// folderVariable has the package's folder. ginkgo starts its processes in another one.
	folderVariable = "PODLEASE_TEST_FOLDER"
)

// Run runs the package's specs. Under hack/test, the given number of processes share them, and each
// process runs BeforeSuite. A plain go test runs all specs in its own process.
func Run(t *testing.T, description string, processes int) {
	t.Helper()
	if program := os.Getenv(ginkgoVariable); program != "" {
		distribute(t, program, processes)
		return
	}
	if folder := os.Getenv(folderVariable); folder != "" {
		t.Chdir(folder)
	}
	gomega.RegisterFailHandler(ginkgo.Fail)
	ginkgo.RunSpecs(t, description)
}

// distribute lets ginkgo start copies of this test program, which run only the test t.
func distribute(t *testing.T, program string, processes int) {
	t.Helper()
	g := gomega.NewWithT(t)
	self, err := os.Executable()
	g.Expect(err).NotTo(gomega.HaveOccurred())
	folder, err := os.Getwd()
	g.Expect(err).NotTo(gomega.HaveOccurred())

	args := []string{"--no-color", "--procs=" + strconv.Itoa(processes)}
	if deadline, ok := t.Deadline(); ok {
		// Ginkgo must end before go test does, because only Ginkgo can name a spec that hangs.
		args = append(args, "--timeout="+(time.Until(deadline)*9/10).String())
	}
	ownFlags := slices.DeleteFunc(slices.Clone(os.Args[1:]), func(arg string) bool {
		return strings.HasPrefix(arg, "-test.")
	})
	args = slices.Concat(args, []string{self, "--", "-test.run=^" + t.Name() + "$"}, ownFlags)

	cmd := exec.CommandContext(t.Context(), program, args...) //nolint:gosec // the developer gives these flags
	cmd.Env = append(os.Environ(), ginkgoVariable+"=", folderVariable+"="+folder)
	runner, err := child.Start(cmd)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	<-runner.Done()
	t.Log("\n" + runner.Output())
	if !runner.Ended().Success() {
		t.Fail()
	}
}
