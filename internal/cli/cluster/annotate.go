package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"k8s.io/apimachinery/pkg/types"
)

// Annotate sets a live annotation of a candidate's Pod. The sidecar reads it within seconds. An
// empty value removes the annotation.
func (c *Cluster) Annotate(ctx context.Context, candidate Candidate, key, value string) error {
	changed := map[string]*string{key: &value}
	if value == "" {
		changed[key] = nil
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"uid":         candidate.UID, // the patch fails if a new Pod has the same name
		"annotations": changed,
	}})
	if err != nil {
		return err
	}
	err = c.Request(http.MethodPatch, Pods, candidate.Namespace).Name(candidate.Name).
		SetHeader("Content-Type", string(types.MergePatchType)).Body(patch).Do(ctx).Error()
	if err != nil {
		return fmt.Errorf("annotate Pod %s: %w", candidate.ID(), err)
	}
	return nil
}
