package controlplane

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/yaml"
)

// System is the namespace of the shipped manifests.
const System = "podlease-system"

// config is the folder of the shipped manifests, from a suite in test/apiserver.
const config = "../../../config"

// Install applies the shipped rights, policies and webhook configurations. The webhooks point to a port
// of localhost. replace contains pairs of an old and a new text in the rights and policies.
func (s *Server) Install(ctx context.Context, webhookPort int, replace ...string) error {
	objects, err := client.New(s.AdminConfig(), client.Options{})
	if err != nil {
		return err
	}
	if err := objects.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: System}}); err != nil {
		return err
	}
	rights, _ := filepath.Glob(config + "/rbac/*_*.yaml")
	policies, _ := filepath.Glob(config + "/policy/*_*.yaml")
	if len(rights) == 0 || len(policies) == 0 {
		return fmt.Errorf("%s has no rights or no policies", config)
	}
	for _, file := range append(rights, policies...) {
		raw, err := os.ReadFile(file)
		o, text := &unstructured.Unstructured{}, strings.NewReplacer(replace...).Replace(string(raw))
		if err := errors.Join(err, yaml.Unmarshal([]byte(text), &o.Object), objects.Create(ctx, o)); err != nil {
			return fmt.Errorf("apply %s: %w", file, err)
		}
	}
	return s.installWebhooks(webhookPort)
}

func (s *Server) installWebhooks(port int) error {
	o := envtest.WebhookInstallOptions{
		Paths: []string{config + "/webhook"}, LocalServingHost: "localhost", LocalServingPort: port, MaxTime: timeout,
	}
	if err := errors.Join(o.PrepWithoutInstalling(), o.Cleanup()); err != nil {
		return err
	}
	// As in a cluster, the API server trusts no authority until the controller has written its own.
	withoutAuthority := o
	withoutAuthority.LocalServingCAData = nil
	if err := withoutAuthority.ModifyWebhookDefinitions(); err != nil {
		return err
	}
	return o.Install(s.AdminConfig())
}

// ControllerConfig returns the shipped configuration of the controller, for a webhook on localhost and
// three Redis nodes at these addresses.
func ControllerConfig(nodes ...string) (string, error) {
	var shipped corev1.ConfigMap
	raw, err := os.ReadFile(config + "/controller/controller_config_map.yaml")
	if err := errors.Join(err, yaml.Unmarshal(raw, &shipped)); err != nil {
		return "", err
	}
	replace := []string{"podlease-webhook.podlease-system.svc", "localhost"}
	for n, node := range nodes {
		deployed := fmt.Sprintf("rediss://podlease-redis-default-%d.podlease-redis-default.%s.svc:6380", n, System)
		replace = append(replace, deployed, node)
	}
	return strings.NewReplacer(replace...).Replace(shipped.Data["config.yaml"]), nil
}
