package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/testkit/markdown"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("podlease wait", Label("wait"), Ordered, ContinueOnFailure, func() {
	BeforeAll(func(ctx context.Context) {
		podleaseTool = buildTool(ctx)
		if cluster.isOwn() {
			cluster.run(ctx, "build", "helm4")
		}
		uninstall(ctx) // if an earlier run was interrupted
		DeferCleanup(uninstall)
		install(ctx, quickRedis...)
		rolledOut(ctx, controller)
		redisReady(ctx)
	}, NodeTimeout(5*timeout))

	Describe("gives the right verdict", func() { together(waitStories()...) })
})

// badRelease has values of testdata/releases, and what podlease wait must answer.
type badRelease struct {
	values string
	code   int
	says   []string
}

var (
	neverListens = badRelease{"args={start,1h}", 3, []string{"did not become ready"}}
	exitsAtOnce  = badRelease{"args={unknown}", 3, []string{"repeats the trial", "ended with code 1"}}
	wrongPort    = badRelease{"livenessPort=9", 3, []string{"repeats the trial", "The liveness probe"}}
	noProgram    = badRelease{"copiedCommand=/entry", 3, []string{"podlease.io/command", "entrypoint may have changed"}}
	// A timeout of 30 s is too short for a verdict on these two.
	noImage         = badRelease{"image=localhost/missing:1", 1, []string{"no verdict within", "container app"}}
	askNeverListens = badRelease{neverListens.values, 1, []string{"no verdict within", "is not Ready"}}
)

func waitStories() (stories []story) {
	for _, s := range []struct {
		kind, mode string
		bad        []badRelease
	}{
		{"Deployment", "worker", []badRelease{exitsAtOnce, noImage}},
		{"Deployment", "server", []badRelease{wrongPort}},
		{"Deployment", "gated", []badRelease{neverListens, noProgram}},
		{"StatefulSet", "worker", []badRelease{wrongPort}},
		{"StatefulSet", "server", []badRelease{neverListens, noProgram}},
		{"StatefulSet", "gated", []badRelease{neverListens}},
		{"DaemonSet", "worker", []badRelease{neverListens, noProgram}},
		{"DaemonSet", "server", []badRelease{exitsAtOnce}},
		{"Deployment", "ask", []badRelease{askNeverListens}},
		{"StatefulSet", "ask", nil},
		{"DaemonSet", "ask", []badRelease{noImage}},
	} {
		values := "kind=" + s.kind + ",mode=" + strings.Replace(s.mode, "gated", "worker,gated=true", 1)
		stories = append(stories, story{
			"wait-" + strings.ToLower(s.kind) + "-" + s.mode, fmt.Sprintf("for a %s (%s)", s.kind, s.mode),
			func(a *app) { (&releases{app: a, values: values}).pass(s.bad) },
		})
	}
	for _, helm := range []string{"helm", "helm4"} {
		stories = append(stories, story{"wait-" + helm, "in the guide's pipeline, with " + helm, pipelineWith(helm)})
	}
	return append(stories,
		story{"wait-sequence", "in the guide's pipeline, for a missing image and then a crash", outlastsTwoBadReleases},
		story{"wait-runbook", "in the runbook's steps that bring podlease back", bringsPodleaseBack})
}

// releases deploys one version of testdata/releases after the other.
type releases struct {
	*app
	values  string
	version int
}

func (r *releases) deploy(values ...string) {
	r.version++
	all := strings.Join(append([]string{r.values, fmt.Sprint("version=", r.version)}, values...), ",")
	r.run("helm", "upgrade", "--install", "shop", "testdata/releases", "--set", all)
}

// verdict returns the output of podlease wait, which must have the exit code.
func (r *releases) verdict(code int, flags ...string) string {
	began := time.Now()
	out, err := r.try(podleaseTool, append([]string{"wait", "orders"}, flags...)...)
	r.note("version %d, after %.1f s:\n%s", r.version, time.Since(began).Seconds(), out)
	r.Expect(codeOf(err)).To(Equal(code), out)
	return out
}

func codeOf(err error) int {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	if err != nil {
		return -1
	}
	return 0
}

// expectWorks looks only once, because the verdict promises that nothing is missing.
func (a *app) expectWorks(version int) {
	pods, err := client.CoreV1().Pods(a.namespace).List(a.ctx, metav1.ListOptions{})
	a.Expect(err).NotTo(HaveOccurred())
	a.Expect(len(pods.Items)).To(BeNumerically(">=", 2))
	a.Expect(pods.Items).To(HaveEach(HaveField("Labels", HaveKeyWithValue("version", fmt.Sprint(version)))))
	a.Expect(pods.Items).To(ContainElement(Satisfy(func(pod corev1.Pod) bool {
		ready := podview.Condition(&pod, corev1.PodReady).Status == corev1.ConditionTrue
		return ready && podview.Trusted(&pod) && pod.Labels[annotations.Role] == annotations.RoleActive
	})))
}

func (r *releases) pass(bad []badRelease) {
	const good = 2 // the version, and Helm's revision
	for range good {
		r.deploy()
		r.verdict(0, "--timeout=4m")
		r.expectWorks(r.version)
	}
	r.verdict(0, "--timeout=0s")

	r.run(podleaseTool, "pause", "orders")
	r.Expect(r.verdict(1)).To(ContainSubstring("is paused"))
	r.run(podleaseTool, "resume", "orders")
	r.verdict(0, "--timeout=2m")

	rollBack := func() { r.run("helm", "rollback", "shop", fmt.Sprint(good)) }
	recovers := func() {
		if strings.Contains(r.values, "StatefulSet") { // it does not replace an unready Pod
			r.kubectl("delete", "pods", "--wait=false", fmt.Sprint("--selector=version=", r.version))
		}
		r.verdict(0, "--timeout=4m")
		r.expectWorks(good)
	}
	for _, release := range bad {
		r.deploy(release.values)
		out := r.verdict(release.code, "--timeout="+map[int]string{1: "30s", 3: "4m"}[release.code])
		for _, words := range release.says {
			r.Expect(out).To(ContainSubstring(words))
		}
		if release.code == 3 {
			r.Expect(out).To(ContainSubstring("helm rollback --namespace " + r.namespace + " shop"))
			r.Expect(r.kubectl("get", "events", "--field-selector=reason=CommandFailed")).
				To(ContainSubstring(release.says[len(release.says)-1]))
		}
		rollBack()
		recovers()
	}

	r.deploy(neverListens.values)
	undone := make(chan string, 1)
	r.clients.Go(func() {
		out, err := r.try(podleaseTool, "wait", "orders", "--timeout=1m")
		undone <- fmt.Sprint(codeOf(err), " ", out)
	})
	r.wait(8 * time.Second)
	rollBack()
	r.Expect(<-undone).To(And(HavePrefix("1 "), ContainSubstring("an undo or a newer release")))
	recovers()
}

// installPipeline installs a gated release. It returns a function that runs the pipeline of the recipes with
// further values, and expects an exit code.
func (a *app) installPipeline(helm string) func(values string, code int) {
	program, err := exec.LookPath(helm)
	a.Expect(err).NotTo(HaveOccurred())
	a.Expect(os.CopyFS(filepath.Join(a.dir, "chart"), os.DirFS("testdata/releases"))).To(Succeed())
	a.write("pipeline", a.recipe("A pipeline", "sh"))
	a.run(helm, "install", "shop", "testdata/releases", "--set=gated=true")
	a.run(podleaseTool, "wait", "orders")

	return func(values string, code int) {
		a.write("values.yaml", "gated: true\n"+values)
		// A subshell before || would ignore the script's set -e. With the stop signal, adopt asks no registry.
		a.shell(fmt.Sprintf("cd %s; helm() { %s \"$@\"; }; export PODLEASE_STOP_SIGNAL=TERM; set +e; "+
			"(. ./pipeline); test $? = %d", a.dir, program, code))
	}
}

// pipelineWith runs the pipeline for a good release, a bad one, and one that gets no verdict.
func pipelineWith(helm string) func(*app) {
	return func(a *app) {
		pipeline := a.installPipeline(helm)
		pipeline("version: 2", 0)
		a.expectWorks(2)

		pipeline("version: 3\nargs: [start, 1h]", 1)
		a.Expect(a.run(helm, "history", "shop")).To(ContainSubstring("Rollback to 2"))
		a.expectWorks(2)

		a.run(podleaseTool, "pause", "orders")
		pipeline("version: 4", 1)
		a.Expect(strings.Count(a.run(helm, "history", "shop"), "Rollback to")).To(Equal(1))
	}
}

// outlastsTwoBadReleases wants the same good Pod to work after each of them.
func outlastsTwoBadReleases(a *app) {
	pipeline := a.installPipeline("helm")
	holder := func() string {
		return a.kubectl("get", "pods", "--output=name", "--selector="+annotations.Role+"="+annotations.RoleActive)
	}
	good := holder()

	for n, values := range []string{"version: 2\nimage: localhost/missing:1", "version: 3\nargs: [unknown]"} {
		pipeline(values, 1)
		a.Expect(strings.Count(a.run("helm", "history", "shop"), "Rollback to")).To(Equal(n + 1))
		a.expectWorks(1)
		a.Expect(holder()).To(Equal(good))
	}
}

// bringsPodleaseBack runs the commands without a pause between them, as a script does.
func bringsPodleaseBack(a *app) {
	blocks := func(heading string) []string {
		code, err := markdown.ReadCode("../../../docs/runbook.md", heading, "sh")
		a.Expect(err).NotTo(HaveOccurred())
		return code
	}
	a.applyRecipe("A server")
	a.run(podleaseTool, "wait", "orders")
	strategy := a.kubectl("get", "deployment/orders", "--output=jsonpath={.spec.strategy}")
	a.shell(blocks("Take podlease out")[1])
	a.visit("/")
	a.server()

	back := blocks("Bring podlease back")
	a.cost("the restart with podlease", func() { a.shell(back[0]) })
	rest := a.cost("the other steps", func() {
		a.shell(strings.ReplaceAll(strings.Join(back[2:], ""), "STRATEGY", strategy))
		a.run(podleaseTool, "wait", "orders")
		a.server()
	})
	a.Expect(rest).To(BeZero())
}
