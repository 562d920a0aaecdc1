// Package doctor checks an installation of podlease through the API server. It checks the
// sidecars, the webhook, the rights, and the connections between sidecars and Redis nodes. It
// changes nothing, and does not read the content of Secrets.
package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/redischeck"
	"github.com/podlease/podlease/internal/cli/shortlist"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/placement"
)

// examination has the facts that several checks need.
type examination struct {
	*cluster.Cluster
	namespace string // empty means all
	version   string // of this program; empty unless it is a release

	candidates []cluster.Candidate
	answers    []cluster.Answer
	components []*corev1.Pod // the Pods of the controller and of Redis that the chart deploys
	unowned    []*corev1.Pod // the stray Pods among the candidates, after the check of the owners
	services   []*corev1.Service
	workloads  []advice.Workload
	roleLabels []string        // the default key, and then the other keys that sidecars use
	installed  installedConfig // empty if the user may not read it

	diagnosis redischeck.Diagnosis
}

// Examine checks the installation, and the Pods of one namespace. An empty namespace means all
// namespaces. version is the version of the calling program, or empty if the program is not a
// release.
func Examine(ctx context.Context, k *cluster.Cluster, namespace, version string) (redischeck.Diagnosis, error) {
	e := &examination{
		Cluster: k, namespace: namespace, version: version,
		diagnosis: redischeck.Diagnosis{Verdict: redischeck.Fit, Nodes: []redischeck.Health{}},
	}

	if err := e.findCandidates(ctx); err != nil {
		return e.diagnosis, err
	}
	e.answers = k.AskTwice(ctx, e.candidates)
	e.findRoleLabels()
	e.check(ctx, "components", e.findComponents)
	e.check(ctx, "services", e.findServices)
	e.check(ctx, "workloads", e.findWorkloads)
	e.check(ctx, "installed node lists", e.findInstalled)

	e.check(ctx, "sidecars", e.sidecars)
	e.check(ctx, "secrets", e.secrets)
	e.check(ctx, "redis", e.redisNodes)
	e.check(ctx, "redis", e.plainPorts)
	e.check(ctx, "roles", e.roles)
	e.check(ctx, "locks", e.unobeyed)
	e.check(ctx, "obstacles", e.obstacles)
	e.check(ctx, "pauses", e.pauses)
	e.check(ctx, "pauses", e.pausesWithoutPods)
	e.check(ctx, "rollouts", e.rollouts)
	e.check(ctx, "rollouts", e.oldPods)
	e.check(ctx, "owners", e.strays)
	e.check(ctx, "services", e.endpoints)
	e.check(ctx, "peer ports", e.peerPorts)
	e.check(ctx, "injection", e.injection)
	e.check(ctx, "workloads", e.findings)
	e.check(ctx, "defaults", e.defaults)
	e.check(ctx, "webhook", e.webhook)
	e.check(ctx, "certificate", e.certificate)
	e.check(ctx, "rights", e.rights)
	e.check(ctx, "node lists", e.nodeLists)
	e.check(ctx, "installed node lists", e.installedLists)
	e.check(ctx, "redis", e.missingRedisPods)
	e.check(ctx, "placement", e.placement)
	e.check(ctx, "zones", e.zones)
	e.check(ctx, "connections", e.connections)
	e.check(ctx, "standbys", e.standbys)
	e.check(ctx, "versions", e.versions)
	return e.diagnosis, nil
}

// findCandidates finds the candidates of all namespaces. If the user may not list all Pods, it uses
// only the namespace of the context.
func (e *examination) findCandidates(ctx context.Context) (err error) {
	e.candidates, err = e.Candidates(ctx, e.namespace)
	if e.namespace == "" && apierrors.IsForbidden(err) {
		e.skip("other namespaces", err)
		e.namespace = e.Namespace
		e.candidates, err = e.Candidates(ctx, e.namespace)
	}
	return err
}

func (e *examination) findComponents(ctx context.Context) (success string, err error) {
	e.components, err = e.Pods(ctx, "", placement.Selector)
	return "", err
}

func (e *examination) findServices(ctx context.Context) (success string, err error) {
	e.services, err = e.Services(ctx, e.namespace)
	return "", err
}

func (e *examination) findWorkloads(ctx context.Context) (success string, err error) {
	e.workloads, err = e.Workloads(ctx, e.namespace)
	return "", err
}

func (e *examination) findRoleLabels() {
	e.roleLabels = []string{annotations.Role}
	for _, c := range e.candidates {
		if !slices.Contains(e.roleLabels, c.RoleLabel()) {
			e.roleLabels = append(e.roleLabels, c.RoleLabel())
		}
	}
}

// check runs one check. If that finds no problem and returns a text for its success, the diagnosis
// gets a line with this text. If it returns an error, the diagnosis says "not checked".
func (e *examination) check(ctx context.Context, name string, run func(context.Context) (success string, err error)) {
	before := len(e.diagnosis.Set)
	success, err := run(ctx)
	switch {
	case err != nil:
		e.skip(name, err)
	case success != "" && len(e.diagnosis.Set) == before:
		e.diagnosis.Add(redischeck.Check{Name: name, Verdict: redischeck.Fit, Found: success})
	}
}

// skip reports that a check could not run.
func (e *examination) skip(name string, err error) {
	reason := strings.ReplaceAll(err.Error(), "\n", "; ")
	e.diagnosis.Add(redischeck.Check{Name: name, Verdict: redischeck.NotChecked, Found: reason, Docs: notChecked.docs()})
}

// report adds a problem. format and args describe it.
func (e *examination) report(p problem, verdict redischeck.Verdict, advice, format string, args ...any) {
	e.diagnosis.Add(redischeck.Check{
		Name: string(p), Verdict: verdict, Found: fmt.Sprintf(format, args...), Advice: advice, Docs: p.docs(),
	})
}

// maxNamed is how many objects a message names.
const maxNamed = 3

// some names a few objects, and counts the others.
func some(names []string) string { return shortlist.Of(names, maxNamed) }
