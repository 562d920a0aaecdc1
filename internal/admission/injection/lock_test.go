package injection_test

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

func ownedBy(apiVersion, kind, name string) []metav1.OwnerReference {
	return []metav1.OwnerReference{{APIVersion: apiVersion, Kind: kind, Name: name, Controller: new(true)}}
}

func TestDefaultLockThatMayChange(t *testing.T) {
	job := ownedBy("batch/v1", "Job", "orders-1")
	for name, c := range map[string]struct {
		owners []metav1.OwnerReference
		job    metav1.ObjectMeta
		lock   string
		warned bool
	}{
		"Deployment":       {owners: ownedBy("apps/v1", "ReplicaSet", "orders-abc"), lock: "orders"},
		"StatefulSet":      {owners: ownedBy("apps/v1", "StatefulSet", "orders"), lock: "orders"},
		"generateName":     {lock: "orders"},
		"named Job":        {owners: job, lock: "orders-1"},
		"DeploymentConfig": {owners: ownedBy("v1", "ReplicationController", "orders-1"), lock: "orders-1", warned: true},
		"plain ReplicaSet": {owners: ownedBy("apps/v1", "ReplicaSet", "orders-v1"), lock: "orders-v1", warned: true},
		"generated Job":    {job, metav1.ObjectMeta{GenerateName: "orders-"}, "orders_job", false},
		"CronJob": {
			job, metav1.ObjectMeta{GenerateName: "by-hand-", OwnerReferences: ownedBy("batch/v1", "CronJob", "orders")},
			"orders", false,
		},
		"ScaledJob": {
			job, metav1.ObjectMeta{OwnerReferences: ownedBy("keda.sh/v1alpha1", "ScaledJob", "orders")}, "orders-1", true,
		},
	} {
		p, req := pod(), request.WithJob(&c.job)
		p.OwnerReferences, p.Labels = c.owners, map[string]string{"pod-template-hash": "abc"}
		r := injection.Inject(p, req, settings())
		again := injection.Inject(r.Pod, request, settings()) // the second call reads no Job
		status, _ := podview.ReadStatus(again.Pod.Annotations)
		if r.Lock != "shop/"+c.lock || (len(r.Warnings) == 1) != c.warned || (status.UnstableName != "") != c.warned {
			t.Errorf("%s: warnings %q, status %+v, want lock %s, warned %v", name, r.Warnings, status, c.lock, c.warned)
		}
		p.Annotations[annotations.Lock] = r.Lock
		if r = injection.Inject(p, req, settings()); len(r.Warnings) > 0 {
			t.Errorf("%s: warnings %q although the Pod names its lock", name, r.Warnings)
		}
	}
}

func TestAPodThatIsRestoredInAnotherNamespaceGetsALockThere(t *testing.T) {
	p, elsewhere := pod(), request
	p.Name, p.OwnerReferences, elsewhere.Namespace = "db-0", ownedBy("apps/v1", "StatefulSet", "db"), "copy"
	saved := injection.Inject(p, request, settings()).Pod
	saved.Namespace, saved.OwnerReferences = elsewhere.Namespace, nil
	r := injection.Inject(saved, elsewhere, settings())
	if r.Refusal != nil || podview.Flag(r.Pod, "lock") != "copy/db" || r.Pod.Annotations[annotations.Lock] != "copy/db" {
		t.Errorf("lock %q, refusal %v, want copy/db", r.Lock, r.Refusal)
	}
	p.Annotations[annotations.Lock] = "shop/db"
	if injection.Inject(p, elsewhere, settings()).Refusal == nil {
		t.Error("a new Pod may name the lock of another namespace")
	}
}
