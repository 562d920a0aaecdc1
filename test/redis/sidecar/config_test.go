package sidecar_test

import (
	"context"
	"strings"

	"github.com/podlease/podlease/internal/testkit/behaviour"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// expectUsageError runs the sidecar, which must end with code 2 and one line that contains all
// parts.
func expectUsageError(ctx context.Context, env, parts []string, args ...string) {
	GinkgoHelper()
	code, stdout, stderr, err := program.Run(ctx, env, args...)
	Expect(err).NotTo(HaveOccurred())
	line := stdout + stderr
	Expect(code).To(Equal(2), line)
	Expect(strings.Count(line, "\n")).To(Equal(1), "want one line, got: %s", line)
	for _, part := range parts {
		Expect(line).To(ContainSubstring(part))
	}
}

var _ = Describe("Configuration", func() {
	DescribeTable("rejects a wrong value with exit code 2 and one line that names the flag and the value",
		func(ctx SpecContext, flag, value string, more ...string) {
			args := []string{
				"--lock=orders", "--redis=127.0.0.1:1", "--publish=none", "--listen=127.0.0.1:0",
				"--control-listen=127.0.0.1:0",
			}
			expectUsageError(ctx, nil, []string{flag, value}, append(append(args, more...), flag+"="+value)...)
		},
		Entry(nil, SpecTimeout(behaviour.Timeout), "--lock", "a//b"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--lock", "/a"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--lock", strings.Repeat("x", 201)),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--lock", "a b", "--bare-key"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--redis", "http://127.0.0.1:6379"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--redis", "127.0.0.1:notaport"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--bare-key", "maybe"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--ttl", "soon"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--ttl", "499ms"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--ttl", "31s"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--renew-interval", "9s"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--stop-budget", "9s"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--node-timeout", "2s"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--quarantine", "1s"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--allow-unfit-nodes", "perhaps"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--listen", "nowhere"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--control-listen", "0.0.0.0:8485"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--publish", "everywhere"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--fencing", "electric"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--app-health", "http://example.com/health"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--app-health-failures", "0"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--app-health-interval", "-1s"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--on-loss", "panic"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--priority", "101"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--native-sidecar", "x"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--drain-timeout", "-1s"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--password-file", "/nonexistent/password"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--username-file", "/nonexistent/user"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--tls-ca-file", "/nonexistent/ca.crt"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--log-level", "loud"),
		Entry(nil, SpecTimeout(behaviour.Timeout), "--log-format", "xml"),
	)

	It("reports a missing --lock and a missing --redis", func(ctx SpecContext) {
		expectUsageError(ctx, nil, []string{"--lock"}, "--redis=127.0.0.1:1")
		expectUsageError(ctx, nil, []string{"--redis"}, "--lock=orders")
	}, SpecTimeout(behaviour.Timeout))

	It("reports an unknown flag", func(ctx SpecContext) {
		expectUsageError(ctx, nil, []string{"--lokc"}, "--lokc=orders")
	}, SpecTimeout(behaviour.Timeout))

	It("accepts environment variables, and names the variable with a wrong value", func(ctx SpecContext) {
		env := []string{"PODLEASE_LOCK=orders", "PODLEASE_REDIS=127.0.0.1:1", "PODLEASE_PUBLISH=none"}
		env = append(env, "PODLEASE_TTL=soon")
		expectUsageError(ctx, env, []string{"PODLEASE_TTL"})
		// A flag overrides its variable. The sidecar ignores variables that match no flag.
		env = append(env, "PODLEASE_PORT=tcp://10.0.0.1:80")
		expectUsageError(ctx, env, []string{"--priority"}, "--ttl=3s", "--priority=1000")
	}, SpecTimeout(behaviour.Timeout))

	It("prints its flags and its version", func(ctx SpecContext) {
		code, stdout, _, err := program.Run(ctx, nil, "--help")
		Expect(err).NotTo(HaveOccurred())
		Expect(code).To(BeZero())
		Expect(stdout).To(And(
			ContainSubstring("--stop-budget"), ContainSubstring("PODLEASE_STOP_BUDGET"), Not(ContainSubstring("UNSAFE"))))
		code, stdout, _, err = program.Run(ctx, nil, "--version")
		Expect(err).NotTo(HaveOccurred())
		Expect(code).To(BeZero())
		Expect(strings.TrimSpace(stdout)).NotTo(BeEmpty())
	}, SpecTimeout(behaviour.Timeout))
})
