package audits

import (
	"context"
	"fmt"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/controller/machines"
	"github.com/podlease/podlease/internal/pod/placement"
)

const placementBudget = 30 * time.Second

// Placement reports Redis Pods of one quorum that run on the same Kubernetes node. This can happen
// after a drain, because the scheduler never moves a running Pod. It also reports Redis Pods on silent
// machines. Placement changes nothing.
type Placement struct {
	// Live lists the Redis Pods, without a cache.
	Live      client.Reader
	Namespace string
	Machines  *machines.Controller
	Events    events.EventRecorder
	Log       logr.Logger

	reported map[types.UID]string // the node of each reported Pod
	gauge    *prometheus.GaugeVec
	silent   map[types.UID]int // in how many checks in a row the Pod's machine was silent
}

// Register adds the metric.
func (p *Placement) Register(registry prometheus.Registerer) {
	p.gauge = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "podlease_redis_pod_stranded",
		Help: "1 for each Redis Pod whose machine is silent.",
	}, []string{"redis_pod", "machine"})
	registry.MustRegister(p.gauge)
}

// Start checks the Redis Pods every minute until ctx ends.
func (p *Placement) Start(ctx context.Context) error {
	everyMinute(ctx, p.Log, "placement of Redis Pods not checked", p.check)
	return nil
}

func (p *Placement) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, placementBudget)
	defer cancel()

	selector, err := labels.Parse(placement.Selector)
	if err != nil {
		return err
	}
	list := &corev1.PodList{}
	selected := client.MatchingLabelsSelector{Selector: selector}
	if err := p.Live.List(ctx, list, client.InNamespace(p.Namespace), selected); err != nil {
		return fmt.Errorf("list the Redis Pods: %w", err)
	}

	var pods []placement.Pod
	byName := map[string]*corev1.Pod{}
	for i := range list.Items {
		pod := &list.Items[i]
		placed, isRedis := placement.RedisPod(pod.Namespace, pod.Name, pod.Spec.NodeName, pod.Labels)
		if isRedis && pod.DeletionTimestamp == nil {
			pods = append(pods, placed)
			byName[pod.Name] = pod
		}
	}

	p.report(placement.Find(pods), byName)
	p.reportStranded(list.Items)
	return nil
}

// reportStranded reports the Redis Pods on silent machines. It records an event only at the second
// check in a row, because one late heartbeat means little.
func (p *Placement) reportStranded(pods []corev1.Pod) {
	p.gauge.Reset()
	silent := map[types.UID]int{}
	for i := range pods {
		pod := &pods[i]
		redis, ok := placement.RedisPod(pod.Namespace, pod.Name, pod.Spec.NodeName, pod.Labels)
		if !ok || !p.Machines.Of(pod).Silent {
			continue
		}
		p.gauge.WithLabelValues(pod.Name, redis.Node).Set(1)
		silent[pod.UID] = p.silent[pod.UID] + 1
		if silent[pod.UID] == 2 {
			s := placement.Stranded{Pod: redis}
			p.Events.Eventf(pod, nil, corev1.EventTypeWarning, "RedisPodStranded", "Compare", "%s; %s", s.Found(), s.Advice())
			p.Log.Info("redis pod on a silent machine", "pod", pod.Name, "node", redis.Node)
		}
	}
	p.silent = silent
}

// report records one event for each Pod, and forgets Pods that have moved.
func (p *Placement) report(found []placement.Shared, pods map[string]*corev1.Pod) {
	reported := map[types.UID]string{}
	for _, s := range found {
		pod := pods[s.Name]
		reported[pod.UID] = s.Node
		if p.reported[pod.UID] == s.Node {
			continue
		}
		p.Events.Eventf(pod, nil, corev1.EventTypeWarning, "RedisPodsShareNode", "Compare", "%s; %s", s.Found(),
			s.Advice())
		p.Log.Info("redis pods share a machine", "pod", s.Name, "beside", s.Beside, "node", s.Node)
	}
	p.reported = reported
}
