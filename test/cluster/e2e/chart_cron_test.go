package e2e_test

import (
	"context"
	"fmt"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// scheduledRuns is how many scheduled times each spec of CronJobs observes, one a minute.
const scheduledRuns = 5

// schedule creates a CronJob with the name of the workload, which does work of 2 s every minute.
// Each scheduled time must succeed once for the lock.
func (w workload) schedule(ctx context.Context, c kubernetes.Interface, lock, zone string) {
	GinkgoHelper()
	template := w.shortLived("inject", "true", "on-loss", "exec", "run-id", "schedule", "lock", lock)
	app := &template.Spec.Containers[0]
	app.Image, app.Command = sampleApp, []string{"/sample-app", "work", "2s"}
	_, err := c.BatchV1().CronJobs(w.namespace).Create(ctx, &batchv1.CronJob{
		ObjectMeta: metav1.ObjectMeta{Name: w.name},
		Spec: batchv1.CronJobSpec{
			Schedule: "* * * * *", TimeZone: &zone,
			SuccessfulJobsHistoryLimit: new(int32(100)), FailedJobsHistoryLimit: new(int32(100)),
			JobTemplate: batchv1.JobTemplateSpec{Spec: batchv1.JobSpec{Template: template}},
		},
	}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
}

// jobsOfRuns returns the Jobs of a namespace by their scheduled time.
func jobsOfRuns(ctx context.Context, c kubernetes.Interface, ns string) map[time.Time][]batchv1.Job {
	GinkgoHelper()
	list, err := c.BatchV1().Jobs(ns).List(ctx, metav1.ListOptions{})
	Expect(err).NotTo(HaveOccurred())
	jobs := map[time.Time][]batchv1.Job{}
	for _, job := range list.Items {
		at, err := time.Parse(time.RFC3339, job.Annotations[batchv1.CronJobScheduledTimestampAnnotation])
		Expect(err).NotTo(HaveOccurred())
		jobs[at.UTC()] = append(jobs[at.UTC()], job)
	}
	return jobs
}

// completeRuns returns the scheduled times for which both CronJobs have a complete Job. No Job may
// fail.
func completeRuns(ctx context.Context, clusters []kubernetes.Interface, ns string) (complete []time.Time) {
	GinkgoHelper()
	done := map[time.Time]int32{}
	for _, c := range clusters {
		for at, jobs := range jobsOfRuns(ctx, c, ns) {
			for _, job := range jobs {
				Expect(job.Status.Failed).To(BeZero(), "a Pod of the Job %s has failed", job.Name)
				done[at] += job.Status.Succeeded
			}
		}
	}
	for at, jobs := range done {
		if jobs == 2 {
			complete = append(complete, at)
		}
	}
	return complete
}

// workDone returns how many Pods of a cluster did the work of a scheduled time.
func workDone(ctx context.Context, c kubernetes.Interface, ns string, at time.Time) (n int) {
	GinkgoHelper()
	for _, job := range jobsOfRuns(ctx, c, ns)[at] {
		pods, err := c.CoreV1().Pods(ns).List(ctx, metav1.ListOptions{LabelSelector: "job-name=" + job.Name})
		Expect(err).NotTo(HaveOccurred())
		for _, pod := range pods.Items {
			logs := c.CoreV1().Pods(ns).GetLogs(pod.Name, &corev1.PodLogOptions{Container: "app"})
			text, err := logs.DoRaw(ctx)
			Expect(err).NotTo(HaveOccurred())
			n += strings.Count(string(text), "worked for 2s")
		}
	}
	return n
}

// expectRunsOnce waits until both CronJobs have complete Jobs for some scheduled times, and expects
// that one Pod did the work of each. It returns how many times each cluster did the work.
func expectRunsOnce(
	ctx context.Context, clusters []kubernetes.Interface, ns string, afterRun func(run int),
) (work []int) {
	GinkgoHelper()
	var complete []time.Time
	for run := range scheduledRuns {
		Eventually(func() int {
			complete = completeRuns(ctx, clusters, ns)
			return len(complete)
		}).WithContext(ctx).WithTimeout(timeout).WithPolling(time.Second).Should(BeNumerically(">", run))
		afterRun(run)
	}
	work = make([]int, len(clusters))
	for _, at := range complete {
		total := 0
		for i, c := range clusters {
			n := workDone(ctx, c, ns, at)
			work[i] += n
			total += n
		}
		Expect(total).To(Equal(1), "Pods that did the work of %v", at)
	}
	report("runs, and complete Jobs", "%d, %d", len(complete), 2*len(complete))
	return work
}

func specsOfCronJobs() {
	ns := "cron"
	BeforeEach(func(ctx context.Context) { newNamespace(ctx, ns) }, NodeTimeout(timeout))

	DescribeTable("two CronJobs on one lock do the work of each scheduled time once, and all Jobs complete",
		func(ctx context.Context, afterRun func(ctx context.Context, run int)) {
			for name, zone := range map[string]string{"report-a": "Etc/UTC", "report-b": "Asia/Tokyo"} {
				workload{ns, name}.schedule(ctx, client, ns+"/report", zone)
			}
			expectRunsOnce(ctx, []kubernetes.Interface{client}, ns, func(run int) { afterRun(ctx, run) })
		},
		Entry("in five minutes", func(context.Context, int) {}, SpecTimeout((scheduledRuns+2)*time.Minute)),
		Entry("while a Redis node restarts after each run", func(ctx context.Context, run int) {
			node := fmt.Sprint("podlease-redis-default-", run%3)
			kubectl(ctx, "--namespace", system, "delete", "pod", node, "--grace-period=0", "--force", "--wait=false")
		}, SpecTimeout((scheduledRuns+2)*time.Minute)),
	)
}
