package e2e_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/markdown"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

// metricsRecipe gives a real Prometheus the manual's cures for scrapes that reach a standby.
func metricsRecipe(a *app) {
	cures, err := markdown.ReadCode("../../../docs/monitoring.md", "Your app's metrics and alerts", "yaml")
	a.Expect(err).NotTo(HaveOccurred())
	a.Expect(cures).To(HaveLen(2))
	a.write("service.yaml", cures[0])
	apply := []string{"apply", "--filename=testdata/scraped.yaml", "--filename=" + a.dir + "/service.yaml"}
	a.Expect(a.kubectl(apply...)).To(ContainSubstring("TargetDown"))
	a.rolledOut()
	a.Expect(a.kubectl("annotate", "deployment/orders", "written=again")).NotTo(ContainSubstring("TargetDown"))
	prometheus := a.startPrometheus(cures[1])

	expectOnlyHolderScraped := func(formerHolder string) (holder string) {
		check := func(g Gomega) {
			holder = a.kubectl("get", "pods", "--selector=podlease.io/role=active", "--output=jsonpath={..metadata.name}")
			g.Expect(holder).NotTo(Equal(formerHolder))
			g.Expect(prometheus.query(`ALERTS{alertname="TargetDown"}`)).To(ConsistOf(
				series{Job: "control-service"}, series{Job: "control-pods"}))
			g.Expect(prometheus.query(`app_info{job!~"control-.*"}`)).To(ConsistOf([]series{
				{"service-monitor", holder},
				{"forwarded-port", holder},
				{"pod-monitor", holder},
				{"pod-monitor", "plain"},
				{"annotation", holder},
				{"annotation", "plain"},
			}))
		}
		a.Eventually(check).WithPolling(2 * time.Second).MustPassRepeatedly(5).Should(Succeed())
		return holder
	}
	first := expectOnlyHolderScraped("")
	a.run(podleaseTool, "step-down", "orders")
	expectOnlyHolderScraped(first)
}

// prometheusAddress is the host and port of a Prometheus on this machine.
type prometheusAddress string

// startPrometheus runs Prometheus until the story ends. It discovers its targets in the app's
// namespace, with the one relabeling of a PodMonitor's endpoint.
func (a *app) startPrometheus(endpoint string) prometheusAddress {
	var cure struct{ Relabelings []json.RawMessage }
	a.Expect(yaml.Unmarshal([]byte(strings.ReplaceAll(endpoint, "sourceLabels", "source_labels")), &cure)).To(Succeed())
	a.Expect(cure.Relabelings).To(HaveLen(1))
	config, err := os.ReadFile("testdata/prometheus.yaml")
	a.Expect(err).NotTo(HaveOccurred())
	a.write("prometheus.yaml", strings.NewReplacer(
		"$KUBECONFIG", os.Getenv("KUBECONFIG"), "$NAMESPACE", a.namespace, "$CURE", string(cure.Relabelings[0]),
	).Replace(string(config)))
	a.write("rules.yaml", "groups: [{name: usual, rules: [{alert: TargetDown, expr: up == 0}]}]")

	// Debian builds its Prometheus without the discovery for Kubernetes.
	bin, err := testcluster.Run(a.ctx, "", "../../../hack/conda", "prometheus=2.34")
	a.Expect(err).NotTo(HaveOccurred())
	port, err := child.FreePort()
	a.Expect(err).NotTo(HaveOccurred())
	address := fmt.Sprint("127.0.0.1:", port)
	process, err := child.Start(exec.CommandContext(a.ctx, bin+"/prometheus", "--web.listen-address="+address,
		"--config.file="+a.dir+"/prometheus.yaml", "--storage.tsdb.path="+a.dir+"/data"))
	a.Expect(err).NotTo(HaveOccurred())
	a.clients.Go(func() { <-process.Done() })

	server := prometheusAddress(address)
	a.Eventually(server.query).WithArguments("up").ShouldNot(BeEmpty(), process.Output)
	return server
}

// series has the scrape job of a time series, and the Pod whose app wrote it.
type series struct{ Job, Writer string }

func (p prometheusAddress) query(expression string) (found []series, err error) {
	limited := http.Client{Timeout: 10 * time.Second}
	response, err := limited.Get("http://" + string(p) + "/api/v1/query?query=" + url.QueryEscape(expression))
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	var answer struct {
		Data struct{ Result []struct{ Metric series } }
	}
	err = json.NewDecoder(response.Body).Decode(&answer)
	for _, r := range answer.Data.Result {
		found = append(found, r.Metric)
	}
	return found, err
}
