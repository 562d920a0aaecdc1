package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/pod/nodelist"
	"github.com/podlease/podlease/internal/pod/podview"
)

// installedLists compares running Pods with the lists that new Pods get.
func (e *examination) installedLists(context.Context) (success string, err error) {
	for _, name := range slices.Sorted(maps.Keys(e.installed.Quorums)) {
		q := e.installed.Quorums[name]
		installed := nodelist.List{
			Nodes: strings.Join(q.Nodes, ","), SameAs: strings.Join(q.SameAs, ","), KeyPrefix: q.KeyPrefix,
		}
		if pods := e.conflictingWith(name, installed); len(pods) > 0 {
			e.report(nodeListsDiffer, diagnosis.Unfit,
				"go back to the old list, or scale their workloads to 0, and then up again",
				"quorum %q now has %s, which conflicts with %s, so the webhook refuses new Pods of their locks",
				name, installed, some(pods))
		}
	}
	return "", nil
}

func (e *examination) conflictingWith(quorum string, installed nodelist.List) (pods []string) {
	for _, c := range e.members {
		status, _ := podview.ReadStatus(c.Annotations)
		if status.Quorum == quorum && nodelist.MayHold(c.Pod, time.Now()) && nodelist.Of(c.Pod).Conflicts(installed) {
			pods = append(pods, c.ID())
		}
	}
	return pods
}
