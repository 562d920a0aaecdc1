package e2e_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var exitCodeLine = regexp.MustCompile(`(?m)^exit code: \d+$`)

var _ = Describe("The walkthrough", Label("recipes", "walkthrough"), ownCluster, func() {
	It("shows what each of its commands prints", func(ctx context.Context) {
		cluster.skipUnlessOwn()
		path := "PATH=" + filepath.Dir(buildTool(ctx)) + ":" + os.Getenv("PATH")
		uninstall(ctx) // if an earlier run was interrupted
		DeferCleanup(uninstall)
		install(ctx, quickRedis...)
		rolledOut(ctx, controller)
		redisReady(ctx)
		DeferCleanup(func(ctx context.Context) { command(ctx, "helm", "uninstall", "shop", "--ignore-not-found") })

		dir, output := GinkgoT().TempDir(), ""
		for _, block := range blocksOf("docs/walkthrough.md") {
			if block.Language != "sh" {
				expectPrinted(output, block.Code)
				Expect(exitCodeLine.FindString(output)).To(Equal(exitCodeLine.FindString(block.Code)))
				continue
			}
			By(block.Code)
			cmd := exec.CommandContext(ctx, "bash", "-c", block.Code)
			cmd.Dir, cmd.Env = dir, append(os.Environ(), path)
			printed, _ := cmd.CombinedOutput() // some commands must fail, and the page shows their errors
			output = string(printed)
			GinkgoWriter.Print(output)
		}
	}, SpecTimeout(storyTimeout))
})
