package chart_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// standIns let commands of the manual run where no Pod runs. They omit the waits and the commands for
// workloads. The folder $REGISTRY stands in for the registry.
const standIns = `helm() {
  case $* in
    'pull oci://ghcr.io/podlease/charts/podlease --version '*) cp "$REGISTRY/podlease-$4.tgz" . ;;
    *oci://*) return 1 ;;
    *) "$HELM" "${@/--wait/--disable-openapi-validation}" ;;
  esac
}
kubectl() { [[ $2 == shop || $3 == rollout ]] || "$KUBECTL" "$@"; }
sleep() { :; }
`

// follow runs commands of the manual in a checkout, after those that find the installed chart.
func (i installation) follow(steps ...string) {
	i.t.Helper()
	checkout := i.t.TempDir()
	charts, err := filepath.Abs(filepath.Dir(chart))
	i.Expect(err).NotTo(HaveOccurred())
	i.Expect(os.Symlink(charts, filepath.Join(checkout, "charts"))).To(Succeed())

	commands := documented(i.t, "install.md", "Change a value", "sh")[0]
	for _, step := range steps {
		commands += "{\n" + step + "} || exit\n" // -e ignores a failure within a list with &&
	}
	cmd := exec.CommandContext(i.t.Context(), "bash", "-euc", standIns+commands)
	cmd.Dir = checkout
	cmd.Env = append(os.Environ(), "KUBECONFIG="+i.kubeconfig, "REGISTRY="+i.registry,
		"HELM="+program(i.t, i.helmTool), "KUBECTL="+program(i.t, "kubectl"))
	out, err := cmd.CombinedOutput()
	i.Expect(err).NotTo(HaveOccurred(), "%s\n%s", commands, out)
}

var imageName = regexp.MustCompile(`[\w.]+/\w+/(podlease[\w-]*|redis):[\w.-]+`)

func keepsImages(i installation) {
	// The first values are those of hack/install, and the others are the user's.
	const built = "registry.example.com/team/"
	values := "--set=replicaCount=3,quorumDefaults.deploy.image.tag=own"
	for key, name := range map[string]string{
		"image": "podlease-controller", "sidecar.image": "podlease-sidecar", "tool.image": "podlease",
	} {
		values += fmt.Sprintf(",%[1]s.repository=%[2]s,%[1]s.tag=dev-1,%[1]s.digest=", key, built+name)
	}
	expectImages := func(path, tag string) {
		i.t.Helper()
		objects := i.kubectl("get", "deployments,statefulsets,configmaps", "--output=yaml",
			"--selector=app.kubernetes.io/part-of=podlease")
		hooks := i.words(i.helmTool, []string{"get", "hooks", "podlease"}) // only helm test runs the tool's image
		images := imageName.FindAllString(strings.Join(slices.Concat(objects, hooks), " "), -1)
		slices.Sort(images)
		i.Expect(slices.Compact(images)).To(ConsistOf(path+"podlease-controller:"+tag, path+"podlease-sidecar:"+tag,
			path+"podlease:"+tag, "docker.io/library/redis:own"))
		i.Expect(i.kubectl("get", "deployments", "--output=jsonpath={.items[*].spec.replicas}")).To(ConsistOf("3"))
	}

	i.install(chart, values)
	i.follow(documented(i.t, "runbook.md", "Redis port closed", "sh")...)
	expectImages(built, "dev-1")

	i.registry = i.t.TempDir()
	i.helm("package", chart, "--version=9.8.7", "--app-version=v9.8.7", "--destination", i.registry) // as in hack/release
	upgrade := strings.Replace(documented(i.t, "upgrade.md", "To a published release", "sh")[0],
		"oci://ghcr.io/podlease/charts/podlease --version VERSION", `"$REGISTRY/podlease-9.8.7.tgz"`, 1)
	i.follow(strings.TrimSpace(upgrade) + " " + documented(i.t, "upgrade.md", "From `make install` to a release", "")[0])
	expectImages("ghcr.io/podlease/", "v9.8.7")

	i.follow(documented(i.t, "redis.md", "Rename the nodes", "sh")...)
	expectImages("ghcr.io/podlease/", "v9.8.7")
}

// A shell runs the next line of a pasted block after a failure.
func TestNoProcedureChangesAnythingWithoutTheChart(t *testing.T) {
	t.Parallel()
	const tools = `helm() { "$HELM" "$@" >/dev/null 2>&1; }
kubectl() { echo kubectl "$@"; }
sleep() { :; }
`
	for _, page := range []string{"redis.md", "runbook.md"} {
		procedures := slices.DeleteFunc(documented(t, page, "", "sh"), func(code string) bool {
			return !strings.Contains(code, "helm upgrade")
		})
		g := NewWithT(t)
		g.Expect(procedures).NotTo(BeEmpty(), page)
		for _, commands := range procedures {
			g.Expect(commands).To(ContainSubstring(`helm upgrade podlease "$PODLEASE_CHART"`))
			// The shell itself stops at an empty variable, but only Helm finds a wrong one.
			for _, chart := range []string{"", "./no-such-chart"} {
				cmd := exec.CommandContext(t.Context(), "bash", "-c", tools+commands)
				cmd.Dir = t.TempDir()
				cmd.Env = append(os.Environ(), "PODLEASE_CHART="+chart, "KUBECONFIG="+os.DevNull, "HELM="+program(t, "helm"))
				ran, err := cmd.Output()
				g.Expect(string(ran)).To(BeEmpty(), "with PODLEASE_CHART=%s:\n%s", chart, commands)
				g.Expect(err).To(HaveOccurred(), "with PODLEASE_CHART=%s:\n%s", chart, commands)
			}
		}
	}
}
