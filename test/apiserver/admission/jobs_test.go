package admission_test

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/pod/podview"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var (
	firstJob = flag.Uint64("jobs.first", 1, "the seed of the first generated Job")
	jobCount = flag.Uint64("jobs.count", 60, "how many Jobs to generate")
)

// The real Job controller is the judge. The app of each Job exits with code 42, whatever the webhook has chosen.
var _ = It("A generated Job's container exits after a loss if the Job then retries, or has a limit of 0",
	func(ctx SpecContext) {
		ns := namespace(ctx)
		kubernetes := startWorkloadControllers(ctx, ns)
		var jobs []*batchv1.Job
		for n := range *jobCount {
			jobs = append(jobs, generateJob(ns, *firstJob+n))
			Expect(objects.Create(ctx, jobs[n])).To(Succeed(), jobs[n].Name)
		}

		exits := map[*batchv1.Job]bool{}
		for _, job := range jobs {
			Eventually(podsOfJob).WithArguments(ctx, job).Should(HaveLen(1), kubernetes.Output)
			first := &podsOfJob(ctx, job)[0]
			Expect(first.Spec.Containers[0].Command).To(ContainElement(podview.ToolPath))
			exits[job] = slices.Contains(first.Spec.Containers[0].Command, "--on-loss=exit")
			exitWith42(ctx, first)
		}

		var faults []string
		seen := map[jobFate]int{}
		for _, job := range jobs {
			var fate jobFate
			Eventually(func() jobFate { fate = fateOf(ctx, job); return fate }).ShouldNot(BeEmpty(), job.Name)
			seen[fate]++
			limits := []*int32{job.Spec.BackoffLimit, job.Spec.BackoffLimitPerIndex}
			forbidsRetries := slices.ContainsFunc(limits, func(limit *int32) bool { return limit != nil && *limit == 0 })
			if want := forbidsRetries || fate == startsAgain; exits[job] != want {
				spec, _ := json.Marshal(job.Spec)
				faults = append(faults, fmt.Sprintf("%s %s after an exit, but --on-loss=exit is %t: %s",
					job.Name, fate, exits[job], spec))
			}
		}
		Expect(faults).To(BeEmpty(), "replay one with -jobs.first=SEED -jobs.count=1")
		if len(jobs) >= 60 {
			Expect(seen).To(HaveLen(3), "the Jobs must have each fate")
		}
	})

func oneOf[T any](dice *rand.Rand, values ...T) T { return values[dice.IntN(len(values))] }

func generateJob(namespace string, seed uint64) *batchv1.Job {
	dice := rand.New(rand.NewPCG(seed, 0))
	limit := func() *int32 {
		return oneOf(dice, nil, nil, new(int32(0)), new(int32(1)), new(int32(1)), new(int32(2)))
	}
	job := &batchv1.Job{ObjectMeta: in(namespace, fmt.Sprint("seed-", seed))}
	spec := &job.Spec
	spec.BackoffLimit = limit()

	p := pod("mode", "worker", "app-container", "app", "accept", "container/helper,container/proxy")
	if dice.IntN(2) == 0 { // the webhook then reads the Job only for its limits
		p.Annotations["podlease.io/lock"] = namespace + "/own-" + job.Name
	}
	p.Spec.InitContainers = []corev1.Container{
		{Name: "proxy", Image: "proxy", RestartPolicy: new(corev1.ContainerRestartPolicyAlways)},
	}
	if dice.IntN(4) == 0 {
		p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: "helper", Image: "helper"})
	}
	spec.Template.Annotations = p.Annotations
	spec.Template.Spec = p.Spec

	if dice.IntN(4) == 0 { // Kubernetes allows the fields below only with Never
		spec.Template.Spec.RestartPolicy = corev1.RestartPolicyOnFailure
		return job
	}
	spec.Template.Spec.RestartPolicy = corev1.RestartPolicyNever
	actions := []batchv1.PodFailurePolicyAction{"FailJob", "FailJob", "Ignore", "Count"}
	if spec.BackoffLimitPerIndex = oneOf(dice, nil, limit()); spec.BackoffLimitPerIndex != nil {
		spec.CompletionMode = new(batchv1.IndexedCompletion)
		spec.Completions = new(int32(1))
		actions = append(actions, "FailIndex", "FailIndex", "FailIndex")
	}
	var rules []batchv1.PodFailurePolicyRule
	for range dice.IntN(4) {
		rules = append(rules, generateRule(dice, oneOf(dice, actions...)))
	}
	if rules != nil {
		spec.PodFailurePolicy = &batchv1.PodFailurePolicy{Rules: rules}
	}
	return job
}

func generateRule(dice *rand.Rand, action batchv1.PodFailurePolicyAction) batchv1.PodFailurePolicyRule {
	if dice.IntN(6) == 0 {
		disruption := []batchv1.PodFailurePolicyOnPodConditionsPattern{{Type: corev1.DisruptionTarget, Status: "True"}}
		return batchv1.PodFailurePolicyRule{Action: action, OnPodConditions: disruption}
	}
	return batchv1.PodFailurePolicyRule{Action: action, OnExitCodes: &batchv1.PodFailurePolicyOnExitCodesRequirement{
		ContainerName: oneOf(dice, nil, nil, new("app"), new("proxy")),
		Operator:      oneOf[batchv1.PodFailurePolicyOnExitCodesOperator](dice, "In", "NotIn"),
		Values:        oneOf(dice, []int32{42}, []int32{75}, []int32{1, 42, 75}),
	}}
}

func podsOfJob(ctx context.Context, job *batchv1.Job) []corev1.Pod {
	GinkgoHelper()
	var list corev1.PodList
	Expect(objects.List(ctx, &list, client.InNamespace(job.Namespace),
		client.MatchingLabels{batchv1.JobNameLabel: job.Name})).To(Succeed())
	return list.Items
}

// exitWith42 reports what the kubelet does after the app's exit. A Pod that goes on also becomes Ready, so that the
// Job's status shows when its controller has seen this report.
func exitWith42(ctx context.Context, p *corev1.Pod) {
	GinkgoHelper()
	ended := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 42}}
	app := corev1.ContainerStatus{Name: "app", State: ended}
	phase, ready := corev1.PodRunning, corev1.ConditionTrue
	switch {
	case p.Spec.RestartPolicy == corev1.RestartPolicyOnFailure:
		app.RestartCount = 1
		app.LastTerminationState = ended
		app.State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	case len(p.Spec.Containers) == 1:
		phase, ready = corev1.PodFailed, corev1.ConditionFalse
	}
	patch, err := json.Marshal(map[string]corev1.PodStatus{"status": {
		Phase: phase, ContainerStatuses: []corev1.ContainerStatus{app},
		Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}},
	}})
	Expect(err).NotTo(HaveOccurred())
	Expect(objects.Status().Patch(ctx, p, client.RawPatch(types.StrategicMergePatchType, patch))).To(Succeed())
}

// jobFate is what follows the exit. It is empty until the Job controller has decided.
type jobFate string

const (
	startsAgain jobFate = "starts again"
	failsJob    jobFate = "fails"
	hangsJob    jobFate = "hangs"
)

func fateOf(ctx context.Context, job *batchv1.Job) jobFate {
	GinkgoHelper()
	var now batchv1.Job
	Expect(objects.Get(ctx, client.ObjectKeyFromObject(job), &now)).To(Succeed())
	isFailure := func(c batchv1.JobCondition) bool {
		return c.Type == batchv1.JobFailed || c.Type == batchv1.JobFailureTarget
	}
	podGoesOn := now.Status.Ready != nil && *now.Status.Ready > 0
	switch {
	case slices.ContainsFunc(now.Status.Conditions, isFailure):
		return failsJob
	case podGoesOn && job.Spec.Template.Spec.RestartPolicy == corev1.RestartPolicyNever:
		return hangsJob
	case podGoesOn, len(podsOfJob(ctx, job)) > 1:
		return startsAgain
	default:
		return ""
	}
}
