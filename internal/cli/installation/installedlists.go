package installation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/cli/survey"
	"github.com/podlease/podlease/internal/pod/nodelist"
	"github.com/podlease/podlease/internal/pod/podview"
)

// installedLists compares running Pods with the lists that new Pods get. These are in the ConfigMap
// that the chart mounts in the controller.
func (e *examination) installedLists(ctx context.Context) (fit string, err error) {
	for _, pod := range e.controllers() {
		for _, v := range pod.Spec.Volumes {
			if v.Name != "config" || v.ConfigMap == nil {
				continue
			}
			found, err := e.Object(ctx, corev1.SchemeGroupVersion.WithResource("configmaps"), pod.Namespace, v.ConfigMap.Name)
			if m, ok := found.(*corev1.ConfigMap); ok {
				err = e.compareWithInstalled(m.Data["config.yaml"])
			}
			return "", err
		}
	}
	return "", nil
}

func (e *examination) compareWithInstalled(config string) error {
	var file struct {
		Quorums map[string]struct {
			Nodes     []string `json:"nodes"`
			SameAs    []string `json:"sameAs"`
			KeyPrefix string   `json:"keyPrefix"`
		} `json:"quorums"`
	}
	if err := yaml.Unmarshal([]byte(config), &file); err != nil {
		return fmt.Errorf("read the configuration of the controller: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(file.Quorums)) {
		q := file.Quorums[name]
		installed := nodelist.List{
			Nodes: strings.Join(q.Nodes, ","), SameAs: strings.Join(q.SameAs, ","), KeyPrefix: q.KeyPrefix,
		}
		if pods := e.conflictingWith(name, installed); len(pods) > 0 {
			e.report(nodeListsDiffer, survey.Unfit, "go back to the old list, or scale their workloads to 0, and then up again",
				"quorum %q now has %s, which conflicts with %s, so the webhook refuses new Pods of their locks",
				name, installed, some(pods))
		}
	}
	return nil
}

func (e *examination) conflictingWith(quorum string, installed nodelist.List) (pods []string) {
	for _, c := range e.candidates {
		status, _ := podview.ReadStatus(c.Annotations)
		if status.Quorum == quorum && nodelist.MayHold(c.Pod, time.Now()) && nodelist.Of(c.Pod).Conflicts(installed) {
			pods = append(pods, c.ID())
		}
	}
	return pods
}
