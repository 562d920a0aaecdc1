package cli

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	registryv1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/podlease/podlease/internal/cli/adopt"
)

// chart is like the output of helm template. Its images are always on loopback.
const chart = `---
# Source: operator/templates/empty.yaml
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: shops.example.com}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, annotations: {helm.sh/hook: pre-install}}
---
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Service
  metadata: {name: webhook}
  spec: {selector: {app: operator}, ports: [{port: 443, targetPort: 9443}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: operator, namespace: shop}
spec:
  selector: {matchLabels: {app: operator}}
  template:
    metadata: {labels: {app: operator}}
    spec:
      containers: [{name: manager, image: %q, ports: [{name: webhook, containerPort: 9443}]}]
`

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// logIn replaces the credentials of the user who runs the test.
func logIn(t *testing.T, host, password string) {
	t.Helper()
	auth := base64.StdEncoding.EncodeToString([]byte("user:" + password))
	file := writeFile(t, "config.json", fmt.Sprintf(`{"auths":{%q:{"auth":%q}}}`, host, auth))
	t.Setenv("DOCKER_CONFIG", filepath.Dir(file))
}

// startRegistry returns the address of a registry that needs the password secret.
func startRegistry(t *testing.T) string {
	t.Helper()
	images := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "secret" {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		images.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// push makes an image with these configurations by platform. The platform "" makes no index, and
// the index does not name a platform that ends in a question mark.
func push(t *testing.T, image string, configs map[string]registryv1.Config) string {
	t.Helper()
	ref, err := name.ParseReference(image)
	if err != nil {
		t.Fatal(err)
	}
	var pushed remote.Taggable
	var index registryv1.ImageIndex = empty.Index
	for platform, config := range configs {
		system, architecture, _ := strings.Cut(strings.TrimSuffix(platform, "?"), "/")
		file := &registryv1.ConfigFile{OS: system, Architecture: architecture, Config: config}
		one, err := mutate.ConfigFile(empty.Image, file)
		if err != nil {
			t.Fatal(err)
		}
		entry := mutate.IndexAddendum{Add: one}
		if !strings.HasSuffix(platform, "?") {
			entry.Platform = file.Platform()
		}
		index = mutate.AppendManifests(index, entry)
		if pushed = index; platform == "" {
			pushed = one
		}
	}
	if err := remote.Push(ref, pushed, remote.WithAuth(&authn.Basic{Username: "user", Password: "secret"})); err != nil {
		t.Fatal(err)
	}
	return image
}

func adoptChart(t *testing.T, image string, args ...string) (code int, stdout string) {
	t.Helper()
	t.Setenv("KUBECONFIG", "/there/is/none")
	file := writeFile(t, "chart.yaml", fmt.Sprintf(chart, image))
	code, stdout, stderr := podlease(t, nil, append([]string{"adopt", "-f", file}, args...)...)
	if stderr != "" {
		t.Errorf("stderr: %s", stderr)
	}
	return code, stdout
}

func TestAdoptReadsTheCommandFromTheRegistry(t *testing.T) {
	host := startRegistry(t)
	manager := registryv1.Config{Entrypoint: []string{"/manager"}, Cmd: []string{"run"}, StopSignal: "SIGINT"}
	other := registryv1.Config{Entrypoint: []string{"other"}}
	const found = `"podlease.io/command":"[\"/manager\",\"run\"]","podlease.io/mode":"server",` +
		`"podlease.io/stop-signal":"SIGINT"`
	type platforms = map[string]registryv1.Config
	for name, tc := range map[string]struct {
		image          platforms
		password, want string
		code           int
	}{
		"one platform": {platforms{"": manager}, "secret", found, 0},
		"only the platforms of podlease count": {
			platforms{"linux/arm64": manager, "linux/s390x": other, "windows/amd64": other, "unknown/unknown": {}},
			"secret", found, 0,
		},
		"an index without platforms": {platforms{"linux/amd64?": manager, "windows/arm64?": other}, "secret", found, 0},
		"the platforms differ": {
			platforms{"linux/amd64": manager, "linux/arm64": other}, "secret", "on arm64 than on amd64", 1,
		},
		"a GODEBUG that podlease exec rejects": {
			platforms{"": {Cmd: []string{"/app"}, Env: []string{"GODEBUG=fips140=auto"}}}, "secret", "PODLEASE_APP_GODEBUG", 0,
		},
		"no platform fits": {platforms{"windows/amd64": manager}, "secret", "not built for Linux", 1},
		"a wrong password": {platforms{"": manager}, "wrong", "`crane config -- " + host + "/operator`", 1},
	} {
		t.Run(name, func(t *testing.T) {
			logIn(t, host, tc.password)
			code, stdout := adoptChart(t, push(t, host+"/operator", tc.image))
			if code != tc.code || !strings.Contains(strings.Join(strings.Fields(stdout), " "), tc.want) {
				t.Errorf("exit code %d, want %d and %s in:\n%s", code, tc.code, tc.want, stdout)
			}
			if hasSteps := strings.Contains(stdout, "kubectl -n shop patch deployment/operator"); hasSteps != (tc.code == 0) {
				t.Errorf("want steps only with a command:\n%s", stdout)
			}
		})
	}
}

func TestAdoptStopsWaitingForASilentRegistry(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer server.Close()
	host := server.Listener.Addr().String()
	logIn(t, host, "secret")
	_, err := readImage(t.Context(), 50*time.Millisecond, host+"/operator", nil)
	if err == nil || !strings.Contains(err.Error(), "not answered within 50ms") {
		t.Errorf("got %v, want the time limit", err)
	}
}

func TestAdoptQuotesTheUsersTextForAShell(t *testing.T) {
	const command, kubeContext = `["sh","-c","echo 'a' \"$HOME\" $(id) ` + "`id`" + ` && b\n"]`, "it's mine; $(id)"
	_, stdout := adoptChart(t, "127.0.0.1:1/unused", "-o=json", "--command", command, "--context", kubeContext)
	var plan adopt.Plan
	if err := json.Unmarshal([]byte(stdout), &plan); err != nil {
		t.Fatal(err)
	}
	n := slices.IndexFunc(plan.Steps, func(s adopt.Step) bool { return strings.Contains(s.Commands[0], "annotations") })
	if n < 0 {
		t.Fatalf("no step adds the annotations: %s", stdout)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	const printWords = `kubectl() { printf '%s\n' "$@"; }; `
	out, err := exec.CommandContext(ctx, "sh", "-c", printWords+plan.Steps[n].Commands[0]).Output()
	if err != nil {
		t.Fatal(err)
	}
	words := strings.Split(strings.TrimSpace(string(out)), "\n")
	var patch appsv1.Deployment
	if err := json.Unmarshal([]byte(words[len(words)-1]), &patch); err != nil {
		t.Fatal(err)
	}
	if got := patch.Spec.Template.Annotations["podlease.io/command"]; got != command || words[1] != kubeContext {
		t.Errorf("kubectl got the command %s and the context %s", got, words[1])
	}
}

func TestAdoptExplainsAWrongManifest(t *testing.T) {
	operator := fmt.Sprintf(chart, "127.0.0.1:1/unused")
	for name, tc := range map[string]struct{ text, arg, want string }{
		"empty":        {"", "-o=table", "has no workload"},
		"no YAML":      {"kind: Secret\n---\na: [", "-o=table", "document 2"},
		"no object":    {"Error: chart not found\n---\nsome text", "-o=table", "no Kubernetes object"},
		"a wrong type": {"{apiVersion: apps/v1, kind: Deployment, spec: {replicas: two}}", "-o=table", "spec.replicas"},
		"a wrong name": {`{apiVersion: v1, kind: Service, metadata: {name: "a\nb"}}`, "-o=table", "metadata.name"},
		"two workloads": {
			operator + "---\n{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: agent}}", "-o=table",
			"2 workloads match: name one of deployment/operator -n shop, daemonset/agent",
		},
		"another name":      {operator, "sts/operator", "0 workloads match"},
		"another namespace": {operator, "-n=web", `has the namespace "shop", but --namespace is "web"`},
		"another kind": {
			"{apiVersion: argoproj.io/v1alpha1, kind: Rollout, metadata: {name: a}, spec: {workloadRef: {name: b}}}",
			"-o=table", `adopt skips Rollout a (apiVersion "argoproj.io/v1alpha1")`,
		},
	} {
		code, stdout, stderr := podlease(t, nil, "adopt", "-f", writeFile(t, "m.yaml", tc.text), tc.arg)
		if code != 2 || stdout != "" || strings.Count(stderr, "\n") != 1 || !strings.Contains(stderr, tc.want) {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q: want 2, and one line with %q", name, code, stdout, stderr, tc.want)
		}
	}
}

func TestAdoptReadsEachFile(t *testing.T) {
	text := fmt.Sprintf(chart, "127.0.0.1:1/operator")
	workload := strings.LastIndex(text, "---")
	code, stdout, stderr := podlease(t, nil, "adopt", "--command=/manager",
		"-f", writeFile(t, "service.yaml", text[:workload]), "-f", writeFile(t, "workload.yaml", text[workload:]))
	if code != 0 || !strings.Contains(stdout, ": mode server") {
		t.Errorf("exit code %d, %s%s: want the mode server, because of the Service", code, stdout, stderr)
	}
}

func TestAdoptReadsADirectoryAndNamesWhatItSkips(t *testing.T) {
	dir := filepath.Dir(writeFile(t, "chart.yaml", fmt.Sprintf(chart, "127.0.0.1:1/operator")))
	code, stdout, stderr := podlease(t, nil, "adopt", "--command=/manager", "-R", "-f", filepath.Dir(dir))
	if code != 0 || !strings.Contains(stdout, "adopt skips Job migrate (a hook of Helm)") {
		t.Errorf("exit code %d, %s%s: want a plan that names the hook", code, stdout, stderr)
	}
}

func TestAdoptFirstWarnsAboutAKustomization(t *testing.T) {
	app := fmt.Sprintf(chart, "127.0.0.1:1/operator")
	const kustomization = "resources: [app.yaml]"
	type files = map[string]string
	for name, tc := range map[string]struct {
		files files
		args  string
		code  int
		warns bool
	}{
		"a base":                        {files{"app.yaml": app, "kustomization.yaml": kustomization}, "-f .", 0, true},
		"a pattern":                     {files{"app.yaml": app, "kustomization.yml": kustomization}, "-f *ml", 0, true},
		"no extension":                  {files{"app.yaml": app, "Kustomization": kustomization}, "-f .", 0, true},
		"an overlay without a workload": {files{"kustomization.yaml": kustomization}, "-f .", 2, true},
		"a patch that is no object": {
			files{"a.yaml": "[{op: remove}]", "kustomization.yaml": kustomization}, "-f .", 2, true,
		},
		"an overlay that repeats the workload": {
			files{"app.yaml": app, "live/app.yaml": app, "live/kustomization.yaml": kustomization}, "-R -f .", 2, true,
		},
		"a subdirectory that adopt does not read": {
			files{"app.yaml": app, "live/kustomization.yaml": kustomization}, "-f .", 0, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			for file, text := range tc.files {
				if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
					t.Fatal(err)
				}
			}
			code, _, stderr := podlease(t, nil, strings.Fields("adopt --command=/manager "+tc.args)...)
			first, _, _ := strings.Cut(stderr, "\n")
			if code != tc.code || strings.Contains(first, "kubectl kustomize DIR | podlease adopt -f -") != tc.warns {
				t.Errorf("exit code %d and %q, want %d (with the advice to render first: %v)", code, stderr, tc.code, tc.warns)
			}
		})
	}
}

func TestAdoptCoversEachNetworkPolicyOfItsFiles(t *testing.T) {
	const plugins = `---
{apiVersion: cilium.io/v2, kind: CiliumNetworkPolicy, metadata: {name: only-9443}}
---
{apiVersion: projectcalico.org/v3, kind: NetworkPolicy, metadata: {name: clients, namespace: web}}
---
{apiVersion: projectcalico.org/v3, kind: GlobalNetworkPolicyList, items: [{metadata: {name: deny-all}}]}
`
	const ofClients = `---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: to-shop, namespace: web}
spec:
  policyTypes: [Egress]
  egress: [{to: [{namespaceSelector: {}, podSelector: {matchLabels: {app: operator}}}], ports: [{port: 9443}]}]
`
	const names = "CiliumNetworkPolicy only-9443, GlobalNetworkPolicy deny-all, " +
		"NetworkPolicy.projectcalico.org web/clients"
	server := strings.Replace(fmt.Sprintf(chart, "127.0.0.1:1/operator"), "targetPort: 9443", "targetPort: webhook", 1)
	for name, tc := range map[string]struct {
		policies, mode string
		want           []string
	}{
		"a server": {plugins, "server", []string{names, "Redis", "port 8484", "clients at port 28", "own Pods at port 2"}},
		"a worker": {plugins, "worker", []string{names, "Redis", "port 8484"}},
		"an ordinary policy of another namespace": {ofClients, "server", []string{"web/to-shop"}},
	} {
		file := writeFile(t, "all.yaml", server+tc.policies)
		code, stdout, stderr := podlease(t, nil, "adopt", "--command=/manager", "--mode", tc.mode, "-f", file)
		for _, want := range tc.want {
			if code != 0 || !strings.Contains(strings.Join(strings.Fields(stdout), " "), want) {
				t.Errorf("%s: exit code %d, want 0 and %q in:\n%s%s", name, code, want, stdout, stderr)
			}
		}
	}
}

func TestAdoptSaysThatAContainerHasNoImage(t *testing.T) {
	if code, stdout := adoptChart(t, ""); code != 1 || strings.Contains(stdout, "<nil>") {
		t.Errorf("exit code %d, want 1 and a reason:\n%s", code, stdout)
	}
}

func TestAdoptSaysThatATemplateHasNoApp(t *testing.T) {
	for _, spec := range []string{"{initContainers: [{name: migrate}]}", "{containers: [{name: istio-proxy}]}"} {
		for _, annotations := range []string{"{}", "{podlease.io/mode: worker}", "{podlease.io/mode: server}"} {
			file := writeFile(t, "patch.yaml", fmt.Sprintf("{apiVersion: apps/v1, kind: Deployment, metadata: {name: shop}, "+
				"spec: {template: {metadata: {annotations: %s}, spec: %s}}}", annotations, spec))
			code, stdout, stderr := podlease(t, nil, "adopt", "-f", file)
			if code != 1 || !strings.Contains(stdout, "has no container that can be the app") {
				t.Errorf("%s, %s: exit code %d, want 1 and a reason:\n%s%s", spec, annotations, code, stdout, stderr)
			}
		}
	}
}

func TestAdoptNeedsNoAppForTheModeAsk(t *testing.T) {
	file := writeFile(t, "agent.yaml", "{apiVersion: apps/v1, kind: Deployment, metadata: {name: agent}, "+
		"spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, "+
		"spec: {containers: [{name: vault-agent, image: agent}]}}}}")
	if code, stdout, stderr := podlease(t, nil, "adopt", "--mode", "ask", "-f", file); code != 0 {
		t.Errorf("exit code %d, want 0:\n%s%s", code, stdout, stderr)
	}
}

func TestAdoptPrintsStepsBesideAPartOnlyWithTheFlagThatItPrints(t *testing.T) {
	text := fmt.Sprintf(chart, "127.0.0.1:1/operator") + "      initContainers: [{name: a}, {name: b}]\n"
	args := []string{"adopt", "--command=/manager", "-f", writeFile(t, "chart.yaml", text)}
	const flag, standby = "--accept=container/a,container/b", `"replicas":2`
	code, stdout, _ := podlease(t, nil, args...)
	if code != 1 || !strings.Contains(stdout, flag+"\n") || strings.Contains(stdout, "kubectl") {
		t.Errorf("exit code %d, want 1, the flag %s and no steps:\n%s", code, flag, stdout)
	}
	code, stdout, _ = podlease(t, nil, append(args, flag)...)
	if code != 0 || !strings.Contains(stdout, "You gain a fail-over") || !strings.Contains(stdout, standby) {
		t.Errorf("exit code %d, want 0 and a standby:\n%s", code, stdout)
	}
}

// rendered is a chart as helm template prints it, with the workload's name and its Pods' annotations.
const rendered = `---
# Source: operator/templates/all.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: %s, namespace: shop, labels: {app.kubernetes.io/instance: mail}}
spec:
  replicas: 1
  selector: {matchLabels: {app: operator}}
  template:
    metadata: {labels: {app: operator}, annotations: {%s}}
    spec: {containers: [{name: manager, image: %q, ports: [{name: webhook, containerPort: 9443}]}]}
`

func TestAdoptPrintsAChartsValuesOnOnePage(t *testing.T) {
	host := startRegistry(t)
	logIn(t, host, "secret")
	image := push(t, host+"/operator", map[string]registryv1.Config{"": {Entrypoint: []string{"/manager"}}})
	const service = "---\n{kind: Service, metadata: {name: a}, spec: {selector: {app: operator}, ports: [{port: 9443}]}}"
	worker := fmt.Sprintf(rendered, "operator", "", image)
	for _, text := range []string{worker, worker + service} {
		code, stdout, _ := podlease(t, nil, "adopt", "-f", writeFile(t, "chart.yaml", text))
		if code != 0 || strings.Count(stdout, "\n") > 45 || strings.Contains(stdout, " patch ") {
			t.Errorf("exit code %d, want 0, at most 45 lines, and no patch:\n%s", code, stdout)
		}
		// If a user appends the second block to the first, Helm reads only the second.
		blocks := strings.Split(stdout, "podAnnotations:")[1:]
		if len(blocks) != 2 || strings.Count(stdout, "podlease.io/mode") != 2 ||
			strings.Contains(blocks[0], "podlease.io/standbys") || !strings.Contains(blocks[1], `podlease.io/standbys: "1"`) {
			t.Errorf("want two blocks of values, both with the mode, and only the second with a standby:\n%s", stdout)
		}
	}
}

func TestAdoptCheckFailsWhenTheImageGetsAnotherEntrypoint(t *testing.T) {
	host := startRegistry(t)
	logIn(t, host, "secret")
	for entrypoint, want := range map[string]int{"/manager": 0, "/usr/bin/manager": 1} {
		image := push(t, host+"/operator", map[string]registryv1.Config{"": {Entrypoint: []string{entrypoint}}})
		file := writeFile(t, "chart.yaml",
			fmt.Sprintf(rendered, "operator", "podlease.io/mode: server, podlease.io/command: /manager", image))
		if code, stdout, _ := podlease(t, nil, "adopt", "-f", file, "--check"); code != want {
			t.Errorf("exit code %d for %s, want %d:\n%s", code, entrypoint, want, stdout)
		}
		code, stdout, _ := podlease(t, nil, "adopt", "-f", file)
		if code != 0 || strings.Contains(stdout, "/usr/bin/manager") != (want == 1) {
			t.Errorf("exit code %d for %s without --check, want 0, and a warning about a difference:\n%s",
				code, entrypoint, stdout)
		}
	}
}

func TestAdoptSaysAlreadyUsesPodleaseInOneOfThreeLines(t *testing.T) {
	for length := 1; length <= 253; length += 7 {
		text := fmt.Sprintf(rendered, strings.Repeat("a", length), "podlease.io/mode: ask", "127.0.0.1:1/unused")
		_, stdout, _ := podlease(t, nil, "adopt", "-f", writeFile(t, "chart.yaml", text))
		if head := strings.SplitAfter(stdout, "\n")[:3]; !strings.Contains(strings.Join(head, ""), "already uses podlease") {
			t.Errorf("the output begins with %q", head)
		}
	}
}

func TestAdoptNamesOnlySomeOfManyWorkloads(t *testing.T) {
	var text strings.Builder
	for n := range 2000 {
		fmt.Fprintf(&text, `{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "app-%d"}}`, n)
	}
	code, _, stderr := podlease(t, nil, "adopt", "-f", writeFile(t, "many.yaml", text.String()))
	if code != 2 || len(stderr) > 1000 || !strings.Contains(stderr, "and 1980 more") {
		t.Errorf("exit code %d, want 2 and a short list: %s", code, stderr)
	}
}

// The reader pastes the commands, and bin/podlease or a plugin is not podlease in the PATH.
func TestAdoptsCommandsCallTheToolAsTheUserHas(t *testing.T) {
	file := writeFile(t, "app.yaml", `{apiVersion: apps/v1, kind: Deployment,
  metadata: {name: app, labels: {app.kubernetes.io/managed-by: Helm}},
  spec: {selector: {matchLabels: {app: app}}, template: {metadata: {labels: {app: app}},
    spec: {containers: [{name: app, image: app, command: [/app]}]}}}}`)
	for program, want := range map[string]string{
		"bin/podlease": "bin/podlease", "/usr/bin/kubectl-podlease": "kubectl podlease", "/my tools/p": "'/my tools/p'",
	} {
		var out strings.Builder
		args := []string{program, "adopt", "-f", file, "--stop-signal=INT", "--context=prod", "-n", "shop"}
		Run(t.Context(), "", args, nil, &out, &out)
		for _, command := range []string{
			"| " + want + " adopt -f - deployment/app --check --stop-signal INT --context prod -n shop\n",
			" " + want + " wait deployment/app --timeout=10m --context prod -n shop",
		} {
			if !strings.Contains(out.String(), command) {
				t.Errorf("want %q in\n%s", command, out.String())
			}
		}
	}
}
