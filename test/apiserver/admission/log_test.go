package admission_test

import (
	"os"
	"os/exec"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = It("A closed log does not kill the controller", func(ctx SpecContext) {
	reader, writer, err := os.Pipe()
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(writer.Close)
	Expect(reader.Close()).To(Succeed())
	cmd := exec.CommandContext(ctx, program, "--no-such-flag")
	cmd.Stderr = writer
	Expect(cmd.Run()).To(MatchError("exit status 2"))
	Expect(runningReplicas()[0].readMetrics(ctx)).To(ContainSubstring("\npodlease_log_lines_dropped_total "))
})
