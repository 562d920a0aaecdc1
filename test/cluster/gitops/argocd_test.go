package gitops_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const stateOfApplication = "{.status.sync.status} {.status.health.status} {.status.operationState.phase}"

// repositories is the folder that the Git server serves.
var repositories string

// startArgoCD starts a Git server, and Argo CD's cache, repository server and controller.
func startArgoCD(ctx context.Context) {
	GinkgoHelper()
	apply(ctx, "argocd", render("argocd.yaml", map[string]string{
		"Application": "applications", "AppProject": "appprojects",
	}))
	kubectl(ctx, "wait", "customresourcedefinitions", "--all", "--for=condition=Established")
	apply(ctx, "argocd", render("project.yaml", nil))

	repositories = GinkgoT().TempDir()
	serve(nil, run(ctx, "git", "--exec-path")+"/git-daemon", "--listen=127.0.0.1", "--reuseaddr", "--export-all",
		"--base-path="+repositories)
	serve(nil, "redis-server", "--bind", "127.0.0.1", "--save", "")
	component := func(name string, flags ...string) {
		serve([]string{"ARGOCD_BINARY_NAME=" + name, "ARGOCD_FAKE_IN_CLUSTER=true", "ARGOCD_GPG_ENABLED=false"},
			append([]string{"argocd", "--redis=127.0.0.1:6379", "--loglevel=warn"}, flags...)...)
	}
	component("argocd-repo-server", "--address=127.0.0.1", "--metrics-address=127.0.0.1", "--disable-tls")
	component("argocd-application-controller", "--namespace=argocd", "--repo-server=127.0.0.1:8081",
		"--repo-server-plaintext", "--persist-resource-health", "--app-resync=20", "--app-resync-jitter=0")
}

// configureArgoCD merges the settings under a heading of docs/platforms.md into argocd-cm.
func configureArgoCD(ctx context.Context, heading string) {
	GinkgoHelper()
	kubectl(ctx, "patch", "configmap/argocd-cm", "--namespace=argocd", "--type=merge",
		"--patch", documented("platforms.md", heading)[0])
}

// removeApplications deletes the Applications, but not their objects, and resets Argo CD's settings.
func removeApplications(ctx context.Context) {
	GinkgoHelper()
	Eventually(ctx, func() []string { // a parent may create its children again
		names := strings.Fields(get(ctx, "argocd", "applications", "{.items[*].metadata.name}"))
		for _, name := range names {
			for _, verb := range [][]string{
				{"patch", "--type=merge", `--patch={"metadata":{"finalizers":null}}`}, {"delete", "--wait=false"},
			} {
				_, _ = testcluster.Run(ctx, "", "kubectl", append(verb, "--namespace=argocd", "application", name)...)
			}
		}
		return names
	}).Should(BeEmpty())
	kubectl(ctx, "patch", "configmap/argocd-cm", "--namespace=argocd", "--type=merge", `--patch={"data":null}`)
}

// repository is the folder of a Git repository that Argo CD can read.
type repository string

func newRepository(ctx context.Context) repository {
	GinkgoHelper()
	folder, err := os.MkdirTemp(repositories, "platform")
	Expect(err).NotTo(HaveOccurred())
	run(ctx, "git", "init", "--initial-branch=main", folder)
	return repository(folder)
}

func (r repository) url() string { return "git://127.0.0.1/" + filepath.Base(string(r)) }

func (r repository) write(name, text string) {
	GinkgoHelper()
	path := filepath.Join(string(r), name)
	Expect(os.MkdirAll(filepath.Dir(path), 0o700)).To(Succeed())
	Expect(os.WriteFile(path, []byte(text), 0o600)).To(Succeed())
}

func (r repository) copy(name, folder string) {
	GinkgoHelper()
	Expect(os.CopyFS(filepath.Join(string(r), name), os.DirFS(folder))).To(Succeed())
}

// push commits all files, and notifies Argo CD as the webhook of a Git server does.
func (r repository) push(ctx context.Context) {
	GinkgoHelper()
	run(ctx, "git", "-C", string(r), "add", "--all")
	run(ctx, "git", "-C", string(r), "-c", "user.name=test", "-c", "user.email=test@example.com",
		"-c", "commit.gpgSign=false", "commit", "--message=Change")
	kubectl(ctx, "annotate", "applications", "--all", "--namespace=argocd", "--overwrite",
		"argocd.argoproj.io/refresh=normal")
}

// application is an Application with automated sync, pruning and self-healing.
type application struct {
	Name, Repository, Path, Namespace, ReleaseName string
	Wave                                           int
	Values                                         map[string]string
	ValueFiles                                     []string // they need Values
	ServerSideApply                                bool
}

func (a application) manifest() string { return render("application.yaml", a) }

func (a application) eventually(ctx context.Context, jsonPath string) AsyncAssertion {
	return eventuallyGet(ctx, "argocd", "application/"+a.Name, jsonPath)
}

// settles waits until Argo CD has applied the last commit of the repository, and all is well.
func (a application) settles(ctx context.Context, r repository) {
	GinkgoHelper()
	a.eventually(ctx, stateOfApplication+" {.status.sync.revision}").
		Should(Equal("Synced Healthy Succeeded "+run(ctx, "git", "-C", string(r), "rev-parse", "HEAD")), a.Name)
}
