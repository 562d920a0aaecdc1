package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/pod/pauses"
)

var configMaps = corev1.SchemeGroupVersion.WithResource("configmaps")

// RecordPause records that a lock is paused in a namespace, so that its new Pods start paused.
func (c *Cluster) RecordPause(ctx context.Context, namespace, lock string) error {
	record, err := c.patchPauses(ctx, namespace, lock, &lock)
	if apierrors.IsNotFound(err) {
		err = c.Request(http.MethodPost, configMaps, namespace).
			Body(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: pauses.ConfigMap}}).Do(ctx).Error()
		if err == nil || apierrors.IsAlreadyExists(err) {
			record, err = c.patchPauses(ctx, namespace, lock, &lock)
		}
	}
	if err == nil && len(record.Data) > pauses.MaxLocks {
		err = errors.Join(fmt.Errorf("%d locks are paused already: resume one", pauses.MaxLocks),
			c.RemovePause(ctx, namespace, lock))
	}
	if err != nil {
		return fmt.Errorf("record the pause in ConfigMap %s/%s: %w", namespace, pauses.ConfigMap, err)
	}
	return nil
}

// RemovePause removes the record of a paused lock, if there is one.
func (c *Cluster) RemovePause(ctx context.Context, namespace, lock string) error {
	return c.removePause(ctx, namespace, lock)
}

// CheckRemovePause is a dry run of RemovePause.
func (c *Cluster) CheckRemovePause(ctx context.Context, namespace, lock string) error {
	return c.removePause(ctx, namespace, lock, metav1.DryRunAll)
}

func (c *Cluster) removePause(ctx context.Context, namespace, lock string, dryRun ...string) error {
	if _, err := c.patchPauses(ctx, namespace, lock, nil, dryRun...); err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("remove the pause from ConfigMap %s/%s: %w", namespace, pauses.ConfigMap, err)
	}
	return nil
}

func (c *Cluster) patchPauses(
	ctx context.Context, namespace, lock string, value *string, dryRun ...string,
) (*corev1.ConfigMap, error) {
	patch, err := json.Marshal(map[string]map[string]*string{"data": {pauses.Key(lock): value}})
	if err != nil {
		return nil, err
	}
	record := &corev1.ConfigMap{}
	return record, c.Request(http.MethodPatch, configMaps, namespace).Name(pauses.ConfigMap).
		VersionedParams(&metav1.PatchOptions{DryRun: dryRun}, c.params).
		SetHeader("Content-Type", string(types.MergePatchType)).Body(patch).Do(ctx).Into(record)
}

// Pause is the record of a paused lock.
type Pause struct{ Namespace, Lock string }

// Pauses returns the recorded pauses where [Cluster.Find] first looks for the name, which may be empty.
func (c *Cluster) Pauses(ctx context.Context, scope Scope, name string) ([]Pause, error) {
	list := &corev1.ConfigMapList{}
	namespace := c.namespaceOf(scope, name)
	options := metav1.ListOptions{FieldSelector: "metadata.name=" + pauses.ConfigMap}
	if err := c.List(ctx, configMaps, namespace, options, list); err != nil {
		return nil, fmt.Errorf("list the paused locks in %s: %w", place(namespace), err)
	}
	var found []Pause
	for _, record := range list.Items {
		// The controller reads only the keys. So also try the name, or an entry with another value would
		// pause new Pods, and resume could not find it.
		locks := slices.AppendSeq([]string{name, record.Namespace + "/" + name}, maps.Values(record.Data))
		slices.Sort(locks)
		for _, lock := range slices.Compact(locks) {
			if _, paused := record.Data[pauses.Key(lock)]; paused {
				found = append(found, Pause{record.Namespace, lock})
			}
		}
	}
	return found, nil
}

// FindPauses returns the recorded pauses of a lock or workload of which [Cluster.Find] has found no Pod.
func (c *Cluster) FindPauses(ctx context.Context, scope Scope, missing *NotFoundError) ([]Pause, error) {
	find := func(name string) ([]Pause, error) {
		all, err := c.Pauses(ctx, scope, name)
		return slices.DeleteFunc(all, func(p Pause) bool {
			return !isOneOf(name, p.Namespace, p.Lock) && !slices.ContainsFunc(missing.Idle, p.appliesTo)
		}), err
	}
	found, err := find(missing.Name)
	none := len(found) == 0 && (err == nil || apierrors.IsForbidden(err))
	if _, workload, ok := ParseWorkload(missing.Name); ok && none {
		return find(workload)
	}
	return found, err
}

func (p Pause) appliesTo(w advice.Workload) bool { return p == Pause{w.Namespace, w.Lock()} }

// WithoutPods describes a pause that only its record shows.
func (p Pause) WithoutPods() (found, remedy string) {
	return fmt.Sprintf("lock %s is paused, so its next Pods start paused", p.Lock),
		fmt.Sprintf("to end the pause, run podlease resume --namespace %s %s", p.Namespace, p.Lock)
}

// HasPod reports whether the pause applies to one of the candidates.
func (p Pause) HasPod(candidates []Candidate) bool {
	return slices.ContainsFunc(candidates, func(c Candidate) bool { return p == Pause{c.Namespace, c.Lock} })
}
