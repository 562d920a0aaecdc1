package e2e_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// buildTool builds podlease under both names, and returns the path of the plugin. The spec deletes it.
func buildTool(ctx context.Context) string {
	GinkgoHelper()
	path := filepath.Join(GinkgoT().TempDir(), "kubectl-podlease")
	command(ctx, "go", "build", "-ldflags=-s -w", "-o", path, "../../../cmd/podlease")
	Expect(os.Symlink(path, filepath.Join(filepath.Dir(path), "podlease"))).To(Succeed())
	return path
}

// specsOfTool test the program podlease outside the cluster, with only a kubeconfig.
func specsOfTool(shop workload) {
	It("podlease shows who is active, requests a hand-over and finds no problem", smoke, func(ctx context.Context) {
		path := buildTool(ctx)
		podlease := func(args ...string) (code int, output string) {
			var out bytes.Buffer
			c := exec.CommandContext(ctx, path, args...)
			c.Env = []string{"KUBECONFIG=" + os.Getenv("KUBECONFIG")}
			c.Stdout, c.Stderr = &out, &out
			_ = c.Run() // the caller checks the exit code
			return c.ProcessState.ExitCode(), out.String()
		}
		holds := func(pod string) {
			GinkgoHelper()
			Eventually(func(g Gomega) {
				code, output := podlease("status", "-n", shop.namespace, shop.name)
				g.Expect(code).To(BeZero(), output)
				g.Expect(output).To(HavePrefix("LOCK " + shop.String() + ": held by " + shop.namespace + "/" + pod + " since "))
				g.Expect(output).NotTo(Or(ContainSubstring("no reply"), ContainSubstring("refused")))
			}).WithContext(ctx).WithTimeout(timeout).WithPolling(time.Second).Should(Succeed())
		}
		v := shop.watch(ctx)
		from := v.active(ctx)
		holds(from.Candidate)
		code, output := podlease("step-down", shop.String())
		Expect(code).To(BeZero(), output)
		next := v.active(ctx, from.Candidate).Candidate
		Expect(output).To(HaveSuffix(next + " is active\n"))
		holds(next)
		code, output = podlease("step-down", shop.String(), "--to", from.Candidate)
		Expect(code).To(BeZero(), output)
		Expect(v.active(ctx, next).Candidate).To(Equal(from.Candidate), output)

		Eventually(func(g Gomega) { // the labels may change during the first run
			code, output := podlease("doctor")
			g.Expect(code).To(BeZero(), output)
			g.Expect(output).NotTo(ContainSubstring("not checked"))
		}).WithContext(ctx).WithTimeout(timeout).WithPolling(time.Second).Should(Succeed())
		v.expectExclusion()
	}, SpecTimeout(3*timeout))
}
