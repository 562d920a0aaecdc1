package admission_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
	"sigs.k8s.io/controller-runtime/pkg/client"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = It("While the controller is down, only a write with a new key or a new guarded template fails", Serial,
	func(ctx SpecContext) {
		type write struct {
			stored  []draft
			written draft
		}
		one := worker("Deployment").spec("replicas: 1, " + recreates)
		plain := orders("Deployment").spec("replicas: 1")
		creation := func(d draft) write { return write{written: d} }
		update := func(stored, written draft) write { return write{[]draft{stored}, written} }
		failing := map[string]write{
			"a Deployment":              creation(one),
			"a StatefulSet":             creation(worker("StatefulSet")),
			"a DaemonSet":               creation(worker("DaemonSet")),
			"a CronJob":                 creation(cronJob),
			"a Job":                     creation(worker("Job")),
			"an operator's Deployment":  creation(one.meta(controlled)),
			"inject as a label":         creation(plain.template("{metadata: {labels: {podlease.io/inject: 'true'}}}")),
			"a lock alone":              creation(plain.keys("lock: NS/a")),
			"a misplaced mode":          creation(plain.meta("annotations: {podlease.io/mode: worker}")),
			"a short prefix":            update(plain, plain.annotations("podlease/mode: worker")),
			"a key of a Job's template": update(cronJob, cronJob.spec("jobTemplate: {metadata: {labels: {podlease.io/a: b}}}")),
			"the mode":                  update(plain, one),
			"a release with Recreate":   update(one, one.app("args: [new]")),
			"a release of a CronJob":    update(cronJob, cronJob.app("args: [new]")),
			"a release after a restore": update(one.meta(restored), one.meta(restored).app("args: [new]")),
			"podlease comes back":       update(one.keys("inject: 'false'"), one),
		}
		passing := map[string]write{
			"no podlease":               creation(plain.annotations("pod-label: a, please/mode: b")),
			"more replicas":             update(one, one.spec("replicas: 3")),
			"a label of the workload":   update(one, one.meta("labels: {team: a}")),
			"a suspended CronJob":       update(cronJob, cronJob.spec("suspend: true")),
			"the Job of a CronJob":      creation(worker("Job").meta(controlled)),
			"a restore":                 creation(one.meta(restored)),
			"a second restore":          update(one.meta(restored), one.meta(restoredAgain).app("args: [new]")),
			"the way back":              update(one.keys("lock: NS/a"), plain.keys("lock: NS/a")),
			"inject: false":             creation(one.keys("inject: 'false'", "team: a")),
			"inject: false as a label":  creation(one.template("{metadata: {labels: {podlease.io/inject: 'false'}}}")),
			"a release without sidecar": update(one.keys("inject: 'false'"), one.keys("inject: 'false'").app("args: [new]")),
		}
		places := map[string]singleton{}
		for _, writes := range []map[string]write{failing, passing} {
			for name, w := range writes {
				places[name] = among(ctx, w.stored...)
			}
		}
		emergency := among(ctx, worker("Deployment"))

		stopReplicas()
		defer startReplicas(ctx)
		var wrong []string
		for name, w := range failing {
			err := places[name].put(w.written)
			if !strings.Contains(fmt.Sprint(err), `failed calling webhook "check.podlease.io"`) {
				wrong = append(wrong, fmt.Sprintf("%s gets %v, want a failed call", name, err))
			}
		}
		for name, w := range passing {
			if err := places[name].put(w.written); err != nil {
				wrong = append(wrong, fmt.Sprintf("%s gets %v, want no error", name, err))
			}
		}
		Expect(wrong).To(BeEmpty())

		By("the runbook's emergency steps, and a deletion")
		emergency.scale(0)
		emergency.run("kubectl", "patch", "deployment/orders", "--patch", `spec: {strategy: {type: Recreate, `+
			`rollingUpdate: null}, template: {metadata: {annotations: {podlease.io/inject: "false"}}}}`)
		emergency.scale(1)
		s := places["more replicas"]
		s.run("kubectl", "delete", "deployment/orders", "--cascade=foreground", "--wait=false")
		s.run("kubectl", "patch", "deployment/orders", "--patch", "metadata: {finalizers: null}") // as the garbage collector
	})

// The API server's time limit decides this spec, so it needs two idle cores. The webhook's package has
// the same checks in virtual time.
var _ = It("A sync of 60 workloads passes beside a burst of Pods", Serial, func(ctx SpecContext) {
	if !*scaleAdmission {
		Skip("runs with -scale.admission")
	}
	s, ofPods := among(ctx), namespace(ctx)
	burst, endBurst := context.WithCancel(ctx)
	var pods sync.WaitGroup
	defer pods.Wait()
	defer endBurst()
	for range 20 {
		pods.Go(func() {
			for burst.Err() == nil {
				p := pod("mode", "worker")
				p.Namespace = ofPods
				_ = objects.Create(burst, p, client.DryRunAll) // Kubernetes would repeat a refused Pod
			}
		})
	}

	var writes errgroup.Group
	for n := range 60 {
		o := s.object(2, withMode)
		o.SetName("orders-" + strconv.Itoa(n))
		writes.Go(func() error { return objects.Create(ctx, o) })
	}
	Expect(writes.Wait()).To(Succeed())
})
