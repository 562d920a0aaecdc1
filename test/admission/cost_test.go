package admission_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// grown returns a world in which the chosen dimensions have n times their unit.
func (w world) grown(t *trial, n int) world {
	size := func(dimension string, unit int) int {
		if t.pick(dimension, "", "many") == "" {
			return 0
		}
		return n * unit
	}

	main := w.services[0]
	for k := range size("services", 5) {
		twin := main.DeepCopy()
		twin.Name = fmt.Sprint("s", k)
		w.services = append(w.services, twin)
	}

	containers := w.template.Spec.Containers
	app, listener := &containers[0], &containers[0]
	if t.pick("portsIn", "app", "exporter") == "exporter" {
		listener = &containers[1]
	}
	hasService := t.pick("portsBehind", "service", "service", "nothing") == "service"
	for _, protocol := range []corev1.Protocol{tcp, udp} {
		for k := range size(string(protocol), 20) {
			number := intstr.FromInt(10000 + k)
			listener.Ports = append(listener.Ports, corev1.ContainerPort{ContainerPort: number.IntVal, Protocol: protocol})
			if hasService {
				main.Spec.Ports = append(main.Spec.Ports, corev1.ServicePort{
					Name: strings.ToLower(fmt.Sprint(protocol, k)), Port: number.IntVal, TargetPort: number, Protocol: protocol,
				})
			}
		}
	}

	for k := range size("variables", 20) + 1 {
		app.Env = append(app.Env, corev1.EnvVar{Name: fmt.Sprint("V", k), Value: "v"})
	}
	// The value and its uses grow together, because only their product is dangerous.
	words := size("words", 100) + 1
	app.Env[0].Value = strings.Repeat("v", 5*words)
	command := &corev1.ExecAction{Command: slices.Repeat([]string{"$(V0)"}, words)}
	switch t.pick("wordsIn", "startupProbe", "startupProbe", "livenessProbe", "hook", "args") {
	case "startupProbe":
		app.StartupProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{Exec: command}}
	case "livenessProbe":
		app.LivenessProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{Exec: command}}
	case "hook":
		app.Lifecycle = &corev1.Lifecycle{PostStart: &corev1.LifecycleHandler{Exec: command}}
	default:
		app.Args = command.Command
	}
	return w
}

func allocatedBy(f func() verdict) float64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return float64(after.TotalAlloc - before.TotalAlloc)
}

// Ten units allocate at most twenty times as much as one, beyond the cost of the plain set-up. This test is
// not parallel, because it counts all allocations of the process.
func TestCostIsLinear(t *testing.T) {
	search{cases: 40}.run(t, func(t *trial) {
		s := plainWorker()
		s.metrics, s.exporter = "prom", "jmx"
		s.mode = t.pick("mode", "worker", "server")
		s.selector = t.pick("selector", "", "role")
		s.service = t.pick("service", "address", "address", "headless", "local")
		s.policy = t.pick("policy", "", "number")

		cost := func(units int) float64 { return allocatedBy(s.build().grown(t, units).create) }
		cost(0) // the first call fills the caches of libraries
		const noise = 100 << 10
		if plain, one, ten := cost(0), cost(1), cost(10); ten-plain > 20*max(one-plain, noise) {
			t.fail("the cost grows faster", "%.0f, %.0f and %.0f bytes for 0, 1 and 10 units", plain, one, ten)
		}
	})
}
