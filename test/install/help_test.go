package install_test

import (
	"os"
	"os/exec"
	"regexp"
	"testing"

	. "github.com/onsi/gomega"
)

func TestMakeHelpHasEachTargetOfTheReadme(t *testing.T) {
	g := NewWithT(t)
	readme, err := os.ReadFile("../../README.md")
	g.Expect(err).NotTo(HaveOccurred())
	help, err := exec.CommandContext(t.Context(), "make", "-C", "../..", "help").CombinedOutput()
	g.Expect(err).NotTo(HaveOccurred(), "%s", help)

	commands := regexp.MustCompile("(?m)(?:^ *|`)make ([a-z][a-z0-9-]*)").FindAllStringSubmatch(string(readme), -1)
	g.Expect(commands).NotTo(BeEmpty())
	for _, command := range commands {
		g.Expect(string(help)).To(MatchRegexp(`(?m)^  %s `, command[1]), "add the target to COMMON in the Makefile")
	}
}
