package adopt

import (
	"cmp"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const releaseName = "meta.helm.sh/release-name"

func managedByHelm(o metav1.Object) bool {
	set := o.GetLabels()
	return set["app.kubernetes.io/managed-by"] == "Helm" || set["heritage"] == "Helm" ||
		set["helm.sh/chart"]+o.GetAnnotations()[releaseName] != ""
}

// What a step needs if it is a change of values.
const (
	// Server-side apply cannot remove the limits that the API server has added, and it refuses to
	// change a field that kubectl has set.
	helmStrategy = "run this patch first, and then set the same in the values. Helm 4 may refuse a new strategy."
	helmService  = "if the chart has no value for this, use a post-renderer, or add no standby. An upgrade may undo " +
		"a patch, and standbys would then refuse clients."
)

// withHelm adds a note to the last step.
func (p *planner) withHelm(note string) {
	if managedByHelm(p.Workload) {
		p.Steps[len(p.Steps)-1].Helm = note
	}
}

// helmCheck is for the annotations. A chart ignores a value that it does not know, and standbys
// without podlease would all work.
func (p *planner) helmCheck() string {
	release := cmp.Or(p.Workload.GetAnnotations()[releaseName], p.Workload.GetLabels()["app.kubernetes.io/instance"])
	render := shell("helm", "template", cmp.Or(release, "RELEASE"), "CHART",
		"--namespace", cmp.Or(p.Namespace, "NAMESPACE"), "--values", "VALUES")
	note := fmt.Sprintf("find the chart's value for the annotations of these Pods, and add no replica yet. Upgrade only "+
		"if `%s | podlease adopt -f - %s` says %q.", render, p.workload(), alreadyUses)
	if shapeOf(p.future[p.workload()]).recreates() {
		note += " The chart must render the strategy Recreate, or none."
	}
	return note
}
