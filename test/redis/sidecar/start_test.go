package sidecar_test

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// inImage returns a copy of the sidecar, in a directory that has only it and the other programs.
func inImage(others ...sidecartest.Program) sidecartest.Program {
	GinkgoHelper()
	dir := GinkgoT().TempDir()
	for _, p := range append(others, program) {
		data, err := os.ReadFile(string(p))
		Expect(err).NotTo(HaveOccurred())
		Expect(os.WriteFile(filepath.Join(dir, filepath.Base(string(p))), data, 0o700)).To(Succeed())
	}
	return sidecartest.Program(filepath.Join(dir, filepath.Base(string(program))))
}

// quorumWait is how long the postStart hook waits for a quorum after the sidecar's first reply.
const quorumWait = 2 * time.Second

// await runs the postStart hook, and sends its exit code.
func await(ctx context.Context, address string) <-chan int {
	ended := make(chan int, 1)
	go func() {
		code, _, _, err := program.Run(ctx, []string{"PODLEASE_LISTEN=" + address}, "await")
		if err != nil {
			code = -1
		}
		ended <- code
	}()
	return ended
}

var _ = Describe("The start of a Pod", func() {
	var options sidecartest.Options
	var copied string
	BeforeEach(func() {
		copied = filepath.Join(GinkgoT().TempDir(), "podlease")
		options = sidecartest.Options{Name: "a", Lock: "orders", Redis: redistest.URLs(nodes(1))}
		// This sidecar finds a free port. It has its own lock, because its lease outlasts the crash.
		first := program.Start(GinkgoTB(), sidecartest.Options{Name: "first", Lock: "port", Redis: options.Redis})
		first.Crash()
		Eventually(first.Ended).ShouldNot(BeNil())
		options.Addr = first.Addr
	})

	It("goes on when the sidecar answers, and podlease exec is in place", func(ctx SpecContext) {
		image := inImage(sidecartest.BuildExec(GinkgoTB()))
		hook := await(ctx, options.Addr)
		Consistently(hook, "300ms").ShouldNot(Receive())
		options.Args = []string{"--install-exec=" + copied, "--require-command"}
		image.Start(GinkgoTB(), options)
		Eventually(hook).Should(Receive(BeZero()))
		_, version, _, err := sidecartest.Program(copied).Run(ctx, nil, "version")
		Expect(version, err).To(HavePrefix("podlease "))
	})

	It("replaces a copy that differs, as from a backup", func(ctx SpecContext) {
		Expect(os.WriteFile(copied, []byte("of another architecture"), 0o500)).To(Succeed())
		options.Args = []string{"--install-exec=" + copied, "--require-command"}
		inImage(sidecartest.BuildExec(GinkgoTB())).Start(GinkgoTB(), options)
		_, version, _, err := sidecartest.Program(copied).Run(ctx, nil, "version")
		Expect(version, err).To(HavePrefix("podlease "))
	})

	It("stops if the sidecar cannot copy podlease exec, unless the copy exists", func(ctx SpecContext) {
		image, flag := inImage(), "--install-exec="+copied
		code, _, stderr, err := image.Run(ctx, nil, "--lock=orders", "--publish=none", "--redis="+options.Redis[0],
			"--require-command", flag)
		Expect(code, err).To(Equal(1))
		Expect(stderr).To(And(ContainSubstring("--install-exec"), ContainSubstring(copied)))

		Expect(os.WriteFile(copied, nil, 0o600)).To(Succeed())
		options.Args = []string{flag, "--require-command"}
		image.Start(GinkgoTB(), options)
		Eventually(await(ctx, options.Addr)).Should(Receive(BeZero()))
	}, SpecTimeout(behaviour.Timeout))

	It("does not go on if the nodes are ineligible", func(ctx SpecContext) {
		node := replica(nodes(1)[0])
		hook := await(ctx, options.Addr)
		began := time.Now()
		code, _, _, err := program.Run(ctx, nil, "--lock=orders", "--publish=none", "--redis="+node.URL(),
			"--listen="+options.Addr, "--control-listen=127.0.0.1:0", "--require-command")
		Expect(code, err).To(Equal(3))
		// On a busy machine, the sidecar may answer for so long that the hook rightly goes on without a quorum.
		if time.Since(began) < quorumWait {
			Consistently(hook, quorumWait+time.Second).ShouldNot(Receive())
		}
	}, SpecTimeout(behaviour.Timeout))

	It("waits for a quorum, but goes on without one after 2 s", func(ctx SpecContext) {
		options.Redis, options.Args = []string{replica(nodes(1)[0]).URL()}, []string{"--on-ineligible=wait"}
		program.Start(GinkgoTB(), options)
		began := time.Now()
		Eventually(await(ctx, options.Addr)).Should(Receive(BeZero()))
		Expect(time.Since(began)).To(BeNumerically(">=", quorumWait))
	}, SpecTimeout(behaviour.Timeout))
})
