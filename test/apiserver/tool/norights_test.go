package tool_test

import (
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// A Pod's default ServiceAccount is such a user.
var _ = DescribeTable("A user without rights in a namespace gets one line about it",
	func(ctx SpecContext, code int, args []string) {
		token := reader(ctx, newNamespace(ctx, "no-rights-"+args[0]))
		r := podleaseAs(ctx, token, "default", args...)
		Expect(r.code).To(Equal(code), r.stderr)
		Expect(r.stderr).To(MatchRegexp(`^.*forbidden.*\n$`))
	},
	Entry("from version, which succeeds", 0, []string{"version"}, SpecTimeout(timeout)),
	Entry("from status", 1, []string{"status"}, SpecTimeout(timeout)),
	Entry("from history", 1, []string{"history", "web"}, SpecTimeout(timeout)),
	Entry("from wait", 1, []string{"wait", "web"}, SpecTimeout(timeout)),
	Entry("from doctor", 1, []string{"doctor"}, SpecTimeout(timeout)),
	Entry("from adopt", 1, []string{"adopt", "deployment/web"}, SpecTimeout(timeout)),
	Entry("from step-down", 1, []string{"step-down", "web"}, SpecTimeout(timeout)),
	Entry("from pause", 1, []string{"pause", "web"}, SpecTimeout(timeout)),
	Entry("from resume", 1, []string{"resume", "web"}, SpecTimeout(timeout)),
)
