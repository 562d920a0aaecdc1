package speed_test

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admission/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/podlease/podlease/internal/pod/annotations"

	. "github.com/onsi/gomega"
)

const (
	// reviews is how many reviews one run sends, because Linux counts CPU time in steps of 10 ms.
	reviews = 50
	// reviewInterval is the pace of kube-controller-manager. The controller limits the rate of its own requests.
	reviewInterval = time.Second / 20
)

// webhooks sends reviews for a server in the crowded namespace. They ask neither Redis nor a sidecar.
func (c *cluster) webhooks(b *testing.B) {
	server := c.workloads[1]
	single := server.deployment()
	single.Spec.Replicas = new(int32(1))
	single.Spec.Template.Annotations[annotations.Standbys] = "1"
	deployment := metav1.GroupVersionKind{Group: "apps", Version: "v1", Kind: "Deployment"}

	c.review(b, "inject", metav1.GroupVersionKind{Version: "v1", Kind: "Pod"}, server.pod())
	c.review(b, "standbys", deployment, single)
	c.review(b, "check", deployment, server.deployment())
}

// review reports the cost of one review, and the controller's peak memory since its start.
func (c *cluster) review(b *testing.B, path string, kind metav1.GroupVersionKind, object runtime.Object) {
	body, err := json.Marshal(admissionv1.AdmissionReview{
		TypeMeta: metav1.TypeMeta{APIVersion: "admission.k8s.io/v1", Kind: "AdmissionReview"},
		Request: &admissionv1.AdmissionRequest{
			UID: "1", Kind: kind, Namespace: crowded, Operation: admissionv1.Create,
			Object: runtime.RawExtension{Object: object},
		},
	})
	must(b, err)
	url := fmt.Sprintf("https://127.0.0.1:%d/%s", c.webhookPort, path)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	defer client.CloseIdleConnections()

	b.Run(path, func(b *testing.B) {
		requests := c.requests(b)
		before, _ := c.usage(b)
		for b.Loop() {
			for range reviews {
				response, err := client.Post(url, "application/json", bytes.NewReader(body))
				must(b, err)
				var reply admissionv1.AdmissionReview
				must(b, json.NewDecoder(response.Body).Decode(&reply))
				response.Body.Close()
				b.StopTimer()
				NewWithT(b).Expect(reply.Response).To(HaveField("Allowed", true), "%+v", reply.Response)
				time.Sleep(reviewInterval)
				b.StartTimer()
			}
		}
		cpu, peak := c.usage(b)
		report(b, b.N*reviews, cpu-before, peak, c.requests(b)-requests)
	})
}

// usage reads the controller's figures as proc(5) describes them.
func (c *cluster) usage(b *testing.B) (cpuSeconds, peakKiB float64) {
	fields := func(file, after string) []string {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", c.controller.PID(), file))
		must(b, err)
		_, rest, _ := strings.Cut(string(text), after)
		return strings.Fields(rest)
	}
	number := func(text string) float64 {
		n, err := strconv.ParseFloat(text, 64)
		must(b, err)
		return n
	}
	const user, system, ticksPerSecond = 11, 12, 100
	stat := fields("stat", ")")
	return (number(stat[user]) + number(stat[system])) / ticksPerSecond, number(fields("status", "VmHWM:")[0])
}
