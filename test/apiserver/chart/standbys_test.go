package chart_test

import (
	"github.com/podlease/podlease/internal/testkit/release"

	. "github.com/onsi/gomega"
)

// An old controller cannot answer the webhook for standbys, so a rollback must remove it whole,
// although the controller has written one of its fields.
func removesStandbysWebhook(i installation) {
	const configuration = "mutatingwebhookconfiguration/podlease"
	webhooks := func() []string { return i.kubectl("get", configuration, "--output=jsonpath={.webhooks[*].name}") }
	without, err := release.Named("3f9b1bb")
	i.Expect(err).NotTo(HaveOccurred())
	i.installReleased(without)
	i.install(chart, "--reuse-values")
	i.Expect(webhooks()).To(HaveExactElements("inject.podlease.io", "standbys.podlease.io"))
	i.kubectl("patch", configuration, "--field-manager=podlease-controller", "--type=json",
		`--patch=[{"op":"add","path":"/webhooks/1/clientConfig/caBundle","value":"b2xk"}]`)
	i.helm("rollback", "podlease")
	i.Expect(webhooks()).To(HaveExactElements("inject.podlease.io"))
}
