package doctor

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// installedConfig has the parts of the controller's configuration that doctor reads.
type installedConfig struct {
	Sidecar struct {
		Defaults map[string]string `json:"defaults"`
	} `json:"sidecar"`
	Quorums map[string]struct {
		Nodes     []string `json:"nodes"`
		SameAs    []string `json:"sameAs"`
		KeyPrefix string   `json:"keyPrefix"`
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

// sizes returns the installation's CPU and memory for podlease's containers, by annotation.
func (c *installedConfig) sizes() map[string]string {
	sizes := map[string]string{}
	for _, k := range podsettings.Keys() {
		switch k.Name {
		case annotations.CPU, annotations.Memory, annotations.ForwardCPU, annotations.ForwardMemory:
			if value := c.Sidecar.Defaults[k.Chart]; value != "" {
				sizes[k.Name] = value
			}
		}
	}
	return sizes
}
