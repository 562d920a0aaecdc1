package operations_test

import (
	"strings"
	"text/template"
)

// workload is a Deployment, or CronJobs with one lock. testdata/workload.yaml is its manifest.
type workload struct {
	Name, Command string
	// Kind is StatefulSet or DaemonSet for a manifest of that kind.
	Kind string
	// Recipe is a heading of docs/recipes.md. If it is set, the manifest comes from there instead.
	Recipe string
	// StatefulSet says that the recipe has one in place of a Deployment.
	StatefulSet bool
	// Annotations is empty for the control, which runs without podlease.
	Annotations string
	// Selector is that of its Service. It is empty for a workload without one.
	Selector string
	// Important Pods outrank the batch that fills the cluster.
	Important   bool
	Gated, Cron bool
	// Alone omits the second CronJob, which can do a run that the first has lost.
	Alone bool
	// Patient clients wait for a hand-over, as docs/traffic.md expects behind the forwarder.
	Patient bool
	Journal string
	// Incident is nil unless the app itself gets a fault.
	Incident *incident
	traits
}

// traits are the ways in which users' apps and manifests differ.
type traits struct {
	// BusyBox replaces our app with the shell and the httpd of BusyBox.
	BusyBox bool
	// ByNumber means that the Service has the port's number as its targetPort, instead of the name.
	ByNumber bool
	// The app listens StartSeconds after its start. It closes its listener at the stop signal, and works
	// for StopSeconds more.
	StartSeconds, StopSeconds int
	PreStopSeconds            int
	CPULimit                  bool
	// Policy adds the NetworkPolicy that docs/traffic.md asks for.
	Policy bool
	// Stream adds a client whose request never ends.
	Stream bool
}

var (
	worker = workload{Name: "worker", Command: "work", Annotations: "podlease.io/mode: worker", Important: true,
		Selector: "app: worker, podlease.io/role: active"}
	server = workload{Name: "server", Command: "work", Annotations: "podlease.io/mode: server", Important: true,
		Selector: "app: server"}
	gated = workload{Name: "gated", Command: "work", Gated: true, Selector: "app: gated",
		Annotations: "podlease.io/mode: worker, podlease.io/readiness: active"}
	asker = workload{Name: "asker", Command: "ask", Annotations: "podlease.io/mode: ask"}
	cron  = workload{Name: "cron", Command: "job", Cron: true,
		Annotations: "podlease.io/mode: cron, podlease.io/lock: NAMESPACE/cron, podlease.io/run-id: schedule"}
	control = workload{Name: "control", Command: "work", Selector: "app: control"}
	// lingerer works on after its stop signal, so each round has a pause that must wait.
	lingerer = workload{Name: "lingerer", Command: "work", Annotations: worker.Annotations,
		traits: traits{StopSeconds: 15}}
)

func (w workload) singleton() bool { return w.Annotations != "" || w.Recipe != "" }

// CronJobs returns their names.
func (w workload) CronJobs() []string {
	switch {
	case !w.Cron:
		return nil
	case w.Alone:
		return []string{w.Name}
	}
	return []string{w.Name + "-east", w.Name + "-west"}
}

func (w workload) manifest(namespace, journal string) (string, error) {
	w.Journal, w.Annotations = journal, strings.ReplaceAll(w.Annotations, "NAMESPACE", namespace)
	if w.Recipe != "" {
		return w.manifestOfRecipe()
	}
	t, err := template.ParseFiles("testdata/workload.yaml")
	if err != nil {
		return "", err
	}
	var text strings.Builder
	err = t.Execute(&text, w)
	return text.String(), err
}
