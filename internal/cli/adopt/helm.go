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
	// Server-side apply cannot remove the limits that the API server has added to a RollingUpdate. A
	// patch could, but Helm 4 would then refuse each later change of the patch's fields.
	helmRecreate = "give Helm 4 --server-side=false, or it refuses this strategy. Later upgrades keep that setting " +
		"until you give --server-side=true."
	helmService = "if the chart has no value for this, use a post-renderer, or add no standby. An upgrade may undo " +
		"a patch, and standbys would then refuse clients."
)

// withHelm adds a note to the last step.
func (p *planner) withHelm(note string) {
	if managedByHelm(p.Workload) {
		p.Steps[len(p.Steps)-1].Helm = note
	}
}

// patchBack is patch for the way back. Under Helm's name, the patched fields return to Helm 4 at its
// next rollback or client-side upgrade. Under kubectl's name, they would conflict for ever.
func (p *planner) patchBack(t target, patch Tree) string {
	if managedByHelm(p.Workload) {
		return p.patch(t, patch, "--field-manager=helm")
	}
	return p.patch(t, patch)
}

// helmCheck is for the annotations. A chart ignores a value that it does not know, and standbys
// without podlease would all work. Without head, the output would have the phrase in this very note.
func (p *planner) helmCheck() string {
	release := cmp.Or(p.Workload.GetAnnotations()[releaseName], p.Workload.GetLabels()["app.kubernetes.io/instance"])
	render := shell("helm", "template", cmp.Or(release, "RELEASE"), "CHART",
		"--namespace", cmp.Or(p.Namespace, "NAMESPACE"), "--values", "VALUES")
	note := fmt.Sprintf("find the chart's value for the annotations of these Pods, and add no replica yet. Upgrade only "+
		"if `%s | podlease adopt -f - %s | head -n 3` says %q.", render, p.workload(), alreadyUses)
	if shapeOf(p.future[p.workload()]).recreates() {
		note += " The chart must render the strategy Recreate, or none."
	}
	return note
}
