package install_test

import (
	"os"
	"os/exec"
	"testing"
	"testing/fstest"

	. "github.com/onsi/gomega"
)

func TestTheNotesOfAReleaseHaveTextAndAbsoluteLinks(t *testing.T) {
	const tagged = "https://github.com/podlease/podlease/blob/v1.0.0/"
	const released = "\n## [1.1.0]\n\nSecond.\n\n## [1.0.0] - 2027-01-31\n\n" +
		"[a](docs/a.md#b) [c](https://c.example) [d](#d)\n"
	script, err := os.ReadFile("../../hack/release")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())

	for _, c := range []struct{ version, unreleased, want string }{
		{"v1.0.0", "Next.\n", "[a](" + tagged + "docs/a.md#b) [c](https://c.example) [d](" + tagged + "CHANGELOG.md#d)\n"},
		{"v1.1.0-rc.1", "", "Second.\n"},
		{"v1.2.0-rc.1", "Next.\n", "Next.\n"},
		{"v1.2.0-rc.2", "", ""},
		{"v1.2.0", "Next.\n", ""},
	} {
		t.Run(c.version, func(t *testing.T) {
			g := NewWithT(t)
			checkout := t.TempDir()
			g.Expect(os.CopyFS(checkout, fstest.MapFS{
				"CHANGELOG.md":         {Data: []byte("## [Unreleased]\n\n" + c.unreleased + released)},
				"hack/release":         {Data: script},
				"hack/go-env":          {},
				"test/cluster/cluster": {Mode: 0o700},
			})).To(Succeed())

			notes, err := exec.CommandContext(t.Context(), "bash", checkout+"/hack/release", "notes", c.version).Output()
			g.Expect(string(notes)).To(Equal(c.want))
			g.Expect(err != nil).To(Equal(c.want == ""), "whether the script refuses the version; error: %v", err)
		})
	}
}
