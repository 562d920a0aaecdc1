package e2e_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// The specs of the README run make install on the test cluster. These specs give that cluster other
// names, so that make install does not recognize it.
var _ = Describe("make install", Label("recipes", "install"), ownCluster, Ordered, func() {
	BeforeAll(func(ctx context.Context) {
		cluster.skipUnlessOwn()
		uninstall(ctx) // if an earlier run was interrupted
		DeferCleanup(undoMakeInstall)
	}, NodeTimeout(timeout))

	DescribeTable("stops with one error before it builds", func(ctx context.Context, name, argument, want string) {
		output, err := makeInstall(ctx, name, argument)
		Expect(err).To(HaveOccurred())
		Expect(output).To(And(ContainSubstring(want), Not(ContainSubstring("build the images"))))
	},
		Entry("if the nodes cannot get the images", "production", "REGISTRY=",
			"use the context production\ninstall: cannot load images into the nodes of production"),
		Entry("if REGISTRY is a URL", "production", "REGISTRY=https://127.0.0.1:1", "want a host and an optional path"),
		Entry("if REGISTRY has no host", "production", "REGISTRY=team", "want a host and an optional path"),
		Entry("if kind would need two architectures", "kind-mine", "ARCHS=amd64 arm64", "more than one needs REGISTRY"),
	)

	It("loads the images with a stand-in for kind, and passes values on", func(ctx context.Context) {
		values := append([]string{"quorumDefaults.deploy.image.tag=7-alpine"}, quickRedis...)
		output, err := makeInstall(ctx, "kind-mine", "HELMFLAGS=--set "+strings.Join(values, ","))
		Expect(err).NotTo(HaveOccurred(), output)
		tryPrintedCommand(ctx, output)
		Expect(command(ctx, "../../../bin/podlease", "status", "counter")).To(ContainSubstring("held by default/counter-"))
	}, SpecTimeout(5*timeout))

	It("replaces the controller only if an image has changed, and keeps the values", func(ctx context.Context) {
		before := podsOfRelease(ctx, "controller")
		redis := podsOfRelease(ctx, "redis-default")
		output, err := makeInstall(ctx, "kind-mine")
		Expect(err).NotTo(HaveOccurred(), output)
		Expect(podsOfRelease(ctx, "controller")).To(Equal(before))

		output, err = makeInstall(ctx, "kind-mine", "SOURCE_DATE_EPOCH=1") // the date is a part of each image
		Expect(err).NotTo(HaveOccurred(), output)
		imageID := strings.Fields(before[0])[1]
		Expect(podsOfRelease(ctx, "controller")).To(HaveEach(Not(HaveSuffix(imageID))))
		Expect(podsOfRelease(ctx, "redis-default")).To(Equal(redis))
	}, SpecTimeout(5*timeout))

	It("pushes the images to a registry, from which the nodes pull them", func(ctx context.Context) {
		address := startRegistry(ctx)
		cluster.run(ctx, "registry", address)
		output, err := makeInstall(ctx, "production", "REGISTRY="+address+"/team")
		Expect(err).NotTo(HaveOccurred(), output)
		reconfigured(ctx)
		tryPrintedCommand(ctx, output)
		used := kubectl(ctx, "get", "pods", "--selector=app=counter", "--output=jsonpath={..spec..image}") + " " +
			kubectl(ctx, "get", controller, "--namespace", system, "--output=jsonpath={.spec..image}")
		Expect(strings.Fields(used)).To(HaveEach(Or(HavePrefix(address+"/team/"), HavePrefix("busybox:"))))
	}, SpecTimeout(5*timeout))
})

// startRegistry returns the address of an empty registry on loopback. The spec stops it.
func startRegistry(ctx context.Context) string {
	GinkgoHelper()
	command(ctx, "make", "--directory=../../..", "bin/crane")
	free, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	Expect(err).NotTo(HaveOccurred())
	Expect(free.Close()).To(Succeed())
	address := free.Addr().String()
	registry := exec.CommandContext(ctx, "../../../bin/crane", "registry", "serve", "--address", address)
	Expect(registry.Start()).To(Succeed())
	DeferCleanup(func() { _ = registry.Wait() }) // the end of ctx has killed it
	Eventually(func() error { return exec.CommandContext(ctx, "../../../bin/crane", "catalog", address).Run() }).
		WithContext(ctx).WithTimeout(timeout).Should(Succeed())
	return address
}

// makeInstall runs make install with a copy of the kubeconfig, whose context has another name. Its
// program kind loads images into the test cluster.
func makeInstall(ctx context.Context, name string, variables ...string) (string, error) {
	GinkgoHelper()
	dir := GinkgoT().TempDir()
	kubeconfig := filepath.Join(dir, "kubeconfig")
	Expect(os.WriteFile(kubeconfig, []byte(kubectl(ctx, "config", "view", "--raw")), 0o600)).To(Succeed())
	kubectl(ctx, "config", "--kubeconfig", kubeconfig, "rename-context", kubectl(ctx, "config", "current-context"), name)
	kind := fmt.Sprintf(`#!/bin/sh
[ "$1 $2 $3 $4" = 'load image-archive --name mine' ] && %q load image "$5"`, cluster)
	Expect(os.WriteFile(filepath.Join(dir, "kind"), []byte(kind), 0o700)).To(Succeed())

	cmd := exec.CommandContext(ctx, "make", append([]string{"--directory=../../..", "install"}, variables...)...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig, "PATH="+dir+":"+os.Getenv("PATH"))
	output, err := cmd.CombinedOutput()
	return string(output), err
}

// tryPrintedCommand starts the README's worker anew, as make install proposes.
func tryPrintedCommand(ctx context.Context, output string) {
	GinkgoHelper()
	printed := regexp.MustCompile(`To try it:\n(.*)`).FindStringSubmatch(output)
	Expect(printed).NotTo(BeNil(), output)
	kubectl(ctx, "delete", "deployment", "counter", "--ignore-not-found", "--cascade=foreground")
	shell(ctx, printed[1])
	expectOneCounter(ctx)
}

// podsOfRelease returns the UID of each Pod of a component, and the ID of the image that it runs.
func podsOfRelease(ctx context.Context, component string) []string {
	GinkgoHelper()
	reconfigured(ctx)
	pods := kubectl(ctx, "get", "pods", "--namespace", system, "--selector=app.kubernetes.io/component="+component,
		`--output=jsonpath={range .items[*]}{.metadata.uid} {.status.containerStatuses[0].imageID}{"\n"}{end}`)
	Expect(pods).NotTo(BeEmpty())
	return strings.Split(pods, "\n")
}
