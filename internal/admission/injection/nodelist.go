package injection

import (
	"maps"
	"strings"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/nodelist"
)

// addRedisLabels lets the webhook compare the Pod's Redis nodes with those of later Pods.
func (i *injector) addRedisLabels() {
	delete(i.Pod.Annotations, annotations.SameAs)
	if same := i.settings.Quorums[i.Set.Quorum].SameAs; len(same) > 0 {
		i.Pod.Annotations[annotations.SameAs] = strings.Join(same, ",")
	}
	maps.Copy(i.Pod.Labels, nodelist.Labels(i.Lock, nodelist.Of(i.Pod)))
}
