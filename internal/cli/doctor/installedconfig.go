package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// installedConfig has the parts of the controller's configuration that doctor reads.
type installedConfig struct {
	CrossNamespaceLocks bool `json:"crossNamespaceLocks"`
	Sidecar             struct {
		Quarantine string            `json:"quarantine"`
		Defaults   map[string]string `json:"defaults"`
	} `json:"sidecar"`
	Quorums map[string]struct {
		Nodes     []string `json:"nodes"`
		SameAs    []string `json:"sameAs"`
		KeyPrefix string   `json:"keyPrefix"`
		// ACLSecretName is set if the chart deploys the nodes.
		ACLSecretName string `json:"aclSecretName"`
	} `json:"quorums"`
}

// findInstalled reads the ConfigMap that the chart mounts in the controller.
func (e *examination) findInstalled(ctx context.Context) (success string, err error) {
	for _, pod := range e.controllers() {
		for _, v := range pod.Spec.Volumes {
			if v.Name != "config" || v.ConfigMap == nil {
				continue
			}
			found, err := e.Object(ctx, corev1.SchemeGroupVersion.WithResource("configmaps"), pod.Namespace, v.ConfigMap.Name)
			if m, ok := found.(*corev1.ConfigMap); ok {
				err = e.installed.parse(m.Data["config.yaml"])
			}
			return "", err
		}
	}
	return "", nil
}

func (c *installedConfig) parse(text string) error {
	if err := yaml.Unmarshal([]byte(text), c); err != nil {
		return fmt.Errorf("read the configuration of the controller: %w", err)
	}
	return nil
}

// settings returns nil if doctor has not read the configuration. It ignores the values of a newer chart.
func (c *installedConfig) settings() *podsettings.Installation {
	if len(c.Quorums) == 0 {
		return nil
	}
	s := &podsettings.Installation{
		Defaults: map[string]string{}, Quorums: slices.Sorted(maps.Keys(c.Quorums)),
		CrossNamespaceLocks: c.CrossNamespaceLocks,
	}
	for _, k := range podsettings.Keys() {
		if value := c.Sidecar.Defaults[k.Chart]; value != "" && k.Check(value) == nil {
			s.Defaults[k.Name] = value
		}
	}
	if quarantine, err := time.ParseDuration(c.Sidecar.Quarantine); err == nil {
		s.Quarantine = &quarantine
	}
	return s
}

// defaults checks that the installation's defaults fit together. The controller accepts those that
// do not, because all Pods may have their own times.
func (e *examination) defaults(context.Context) (success string, err error) {
	if s := e.installed.settings(); s != nil {
		ordinary := podsettings.Metadata{Annotations: map[string]string{annotations.Quorum: s.Quorums[0]}}
		if _, _, errs := podsettings.Parse(ordinary, *s); len(errs) > 0 {
			e.report(defaultsRefusePods, diagnosis.Warning, "correct the values below sidecar in podlease's chart",
				"the webhook refuses each Pod that has no times of its own: %v", errs.ToAggregate())
		}
	}
	return "", nil
}
