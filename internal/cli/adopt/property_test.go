package adopt_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/cli/adopt"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// piece is something that a generated workload may have. Its fields are entries of YAML collections.
type piece struct {
	// part is the name under which a user accepts the piece. It is empty if the piece is harmless.
	part string
	// refused means that the part needs podlease.io/accept.
	refused bool
	// claim has the access mode of the claim that is named like the volume.
	claim string

	annotation, pod, init, container, volume, app, mount, port string
}

func pieces() []piece {
	claim := func(part, name, mode string) piece {
		volume := fmt.Sprintf("{name: %s, persistentVolumeClaim: {claimName: %[1]s}}", name)
		return piece{part: part, claim: mode, volume: volume}
	}
	return []piece{
		{volume: "{name: settings, configMap: {name: a}}"},
		{volume: "{name: tmp, emptyDir: {}}", mount: "{name: tmp, mountPath: /tmp/}"},
		{volume: "{name: zone, hostPath: {path: /etc/localtime}}"},
		{container: "{name: istio-proxy}"},
		{app: "lifecycle: {preStop: {exec: {command: [sh, -c, sleep 5]}}}"},
		claim("", "readwritemany", "ReadWriteMany"),
		claim("", "readwriteonce", "ReadWriteOnce"),
		claim("volume/readwriteoncepod", "readwriteoncepod", "ReadWriteOncePod"),
		claim("volume/unseen", "unseen", ""),
		{part: "container/migrate", refused: true, init: "{name: migrate}"},
		{part: "container/replicate", refused: true, init: "{name: replicate, restartPolicy: Always}"},
		{part: "container/clock", refused: true, container: "{name: clock}"},
		{part: "volume/state", refused: true,
			volume: "{name: state, emptyDir: {}}", mount: "{name: state, mountPath: /tmpfiles}"},
		{part: "volume/host", refused: true, volume: "{name: host, hostPath: {path: /srv}}"},
		{part: "volume/disk", volume: "{name: disk, iscsi: {lun: 0}}"},
		{part: "volume/own", refused: true, volume: "{name: own, ephemeral: {}}"},
		{part: "device/example.com/gpu", app: "resources: {limits: {cpu: 1, example.com/gpu: 1}}"},
		{part: "device/fpga", pod: "resourceClaims: [{name: fpga}]"},
		{part: "device/host", app: "securityContext: {privileged: true}"},
		{part: "hostPort/53", port: "{containerPort: 53, hostPort: 53, protocol: UDP}"},
		{part: "address/networks", refused: true, annotation: "k8s.v1.cni.cncf.io/networks: lan"},
	}
}

// generated is a workload with the truth about it.
type generated struct {
	text   string
	pieces []piece
	// hidden means that the workload's Services are not among the files.
	hidden bool
	wish   adopt.Wish
}

func generate(seed uint64) (g generated) {
	r := rand.New(rand.NewPCG(seed, 0))
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	g.pieces = slices.DeleteFunc(pieces(), func(piece) bool { return r.IntN(14) > 0 })
	list := func(field func(piece) string) (entries string) {
		for _, p := range g.pieces {
			if field(p) != "" {
				entries += field(p) + ", "
			}
		}
		return entries
	}
	port := pick("http", "http", "metrics", "")
	g.text = fmt.Sprintf(`apiVersion: apps/v1
metadata: {name: app, namespace: shop}
%s
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}, annotations: {%s}}
    spec: {%s initContainers: [%s], volumes: [%s], containers: [
      {name: app, command: [/app], %s volumeMounts: [%s], ports: [%s {name: %q, containerPort: 8080}]}, %s]}
`, pick("kind: Deployment\nspec:", "kind: Deployment\nspec:\n  strategy: {type: Recreate}",
		"kind: Deployment\nspec:\n  replicas: 2\n  strategy: {type: Recreate}", "kind: StatefulSet\nspec:"),
		list(func(p piece) string { return p.annotation }), list(func(p piece) string { return p.pod }),
		list(func(p piece) string { return p.init }), list(func(p piece) string { return p.volume }),
		list(func(p piece) string { return p.app }), list(func(p piece) string { return p.mount }),
		list(func(p piece) string { return p.port }), port, list(func(p piece) string { return p.container }))
	g.hidden = r.IntN(8) == 0
	for n := 0; n < 2 && !g.hidden && (n == 0 || r.IntN(2) == 0); n++ {
		g.text += fmt.Sprintf("---\n{kind: Service, metadata: {name: s%d, namespace: shop, annotations: {%s}},\n"+
			" spec: {selector: {app: app}, %s ports: [{name: %q, port: 8080, targetPort: %s}, %s]}}\n",
			n, pick("", "", "", "cloud.google.com/neg-status: '{}'"),
			pick("", "", "", "clusterIP: None,", "publishNotReadyAddresses: true,", "externalTrafficPolicy: Local,"),
			pick("", "web"), pick("8080", cmp.Or(port, "8080")),
			pick("", "", "{name: ssh, port: 22}", "{name: dns, port: 54, protocol: UDP}"))
	}
	g.wish.Mode = pick("", "", annotations.ModeWorker, annotations.ModeServer)
	for _, p := range g.pieces {
		if p.claim != "" {
			g.text += fmt.Sprintf("---\n{kind: PersistentVolumeClaim, metadata: {name: %s}, spec: {accessModes: [%s]}}\n",
				strings.ToLower(p.claim), p.claim)
		}
		if p.part != "" && p.claim == "" && r.IntN(2) == 0 {
			g.wish.Accept = append(g.wish.Accept, p.part)
		}
	}
	return g
}

// risks returns what the user has not accepted.
func (g generated) risks() (parts []string) {
	for _, p := range g.pieces {
		if p.part != "" && !slices.Contains(g.wish.Accept, p.part) {
			parts = append(parts, p.part)
		}
	}
	if g.hidden {
		parts = append(parts, "service/unseen")
	}
	return parts
}

// objects are those of a cluster, by their names for kubectl.
type objects map[string][]byte

func objectsOf(t *testing.T, facts adopt.Facts) objects {
	t.Helper()
	w, _ := advice.AsWorkload(facts.Workload)
	all := objects{strings.ToLower(w.Kind) + "/" + w.Name: mustJSON(t, facts.Workload)}
	for _, o := range facts.Beside {
		if s, ok := o.(*corev1.Service); ok {
			all["service/"+s.Name] = mustJSON(t, s)
		}
	}
	return all
}

// follow runs the patches of the steps, and calls check after each one.
func (all objects) follow(t *testing.T, steps []adopt.Step, check func(state)) {
	t.Helper()
	for _, step := range steps {
		for _, command := range step.Commands {
			if _, args, isPatch := strings.Cut(command, " patch "); isPatch && !strings.Contains(args, "--dry-run") {
				name := strings.Fields(args)[0]
				all[name] = patched(t, all[name], command)
				check(all.state(t))
			}
		}
	}
}

func (all objects) state(t *testing.T) state {
	t.Helper()
	var w world
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if strings.HasPrefix(name, "service/") {
			w.service = append(w.service, all[name]...)
		} else {
			w.workload = all[name]
		}
	}
	return w.read(t)
}

// settings has all that the way back must restore.
func (s state) settings() string {
	a := cmp.Or(s.Template.Spec.Affinity, &corev1.Affinity{}) // an empty rule means the same as none
	text := fmt.Sprint(s.replicas, s.recreate, s.Template.Annotations, a.NodeAffinity,
		cmp.Or(a.PodAffinity, &corev1.PodAffinity{}), cmp.Or(a.PodAntiAffinity, &corev1.PodAntiAffinity{}),
		s.Template.Spec.TopologySpreadConstraints)
	for _, service := range s.services {
		text += fmt.Sprint(service.Spec.Selector)
	}
	return text
}

// inVain names a Service whose clients would reach a standby at a port where nothing listens.
func (s state) inVain() string {
	for _, service := range s.services {
		listsUnready := service.Spec.PublishNotReadyAddresses || len(service.Annotations) > 0
		if service.Spec.Selector[annotations.Role] != "" || s.Gated && !listsUnready {
			continue
		}
		forwarded := func(p corev1.ServicePort) bool {
			return slices.ContainsFunc(s.Routes, func(r podplan.Route) bool {
				named, headless := r.Name == p.TargetPort.StrVal, service.Spec.ClusterIP == corev1.ClusterIPNone
				return named && !headless || r.Sharing == podplan.Shared && (named || r.App == p.TargetPort.IntVal)
			})
		}
		for _, p := range service.Spec.Ports {
			_, target := podplan.NamedPort(s.Pod, "metrics")
			isScrape := target != nil && p.Port == target.ContainerPort && slices.ContainsFunc(service.Spec.Ports, forwarded)
			if !forwarded(p) && !isScrape {
				return fmt.Sprintf("port %d of Service %s", p.Port, service.Name)
			}
		}
	}
	return ""
}

func TestNoReplicaBesideAnUnknownPartAndNoStandbyThatClientsReachInVain(t *testing.T) {
	standbys, withheld := 0, 0
	for seed := range uint64(400) {
		g := generate(seed)
		facts := factsOf(t, g.text)
		facts.FromFiles = true
		plan, cluster := adopt.Decide(facts, g.wish), objectsOf(t, facts)
		fail := func(format string, args ...any) {
			t.Fatalf("seed %d: %s, with %+v for\n%s\n%+v", seed, fmt.Sprintf(format, args...), g.wish, g.text, plan)
		}
		refused := slices.ContainsFunc(g.pieces, func(p piece) bool {
			return p.refused && !slices.Contains(g.wish.Accept, p.part)
		})
		if refused && len(plan.Steps) > 0 {
			fail("the plan has steps beside a part that needs accept")
		}
		if len(plan.Blockers) > 0 {
			continue
		}
		first, risks := cluster.state(t), g.risks()
		once := slices.ContainsFunc(g.pieces, func(p piece) bool { return p.claim == "ReadWriteOnce" })
		for _, risk := range risks {
			if !slices.ContainsFunc(plan.Parts, func(p adopt.Part) bool { return p.Name == risk }) {
				fail("the plan does not name %s", risk)
			}
		}
		before := first
		cluster.follow(t, plan.Steps, func(now state) {
			if causes := refusals(before, now); len(causes) > 0 {
				fail("the webhook refuses a step: %q", causes)
			}
			before = now
			added := now.replicas > first.replicas
			affinity := now.Template.Spec.Affinity
			switch {
			case len(risks) > 0 && (added || first.recreate && !now.recreate):
				fail("a second Pod can start beside %v", risks)
			case added && once && (affinity == nil || affinity.PodAffinity == nil):
				fail("a standby may be on another machine than its volume")
			case added && once == (affinity != nil && affinity.PodAntiAffinity != nil):
				fail("want an anti-affinity unless the Pods must share a machine")
			case added && now.inVain() != "":
				fail("%s reaches the new standby", now.inVain())
			}
		})
		last := cluster.state(t)
		switch {
		case len(risks) > 0:
			withheld++
		case last.replicas > 1 && last.inVain() == "":
			standbys++
		case !once || !slices.Contains(g.wish.Accept, "hostPort/53"): // those two exclude each other
			fail("the steps end without a usable standby")
		}
		cluster.follow(t, plan.WayBack, func(now state) {
			if now.Mode != last.Mode && last.replicas > 0 {
				fail("the way back removes podlease while Pods run")
			}
			last = now
		})
		if got, want := last.settings(), first.settings(); got != want {
			fail("the way back ends with %s, want %s", got, want)
		}
	}
	if standbys < 80 || withheld < 80 {
		t.Errorf("%d plans have a standby and %d have a risk, want at least 80 of each", standbys, withheld)
	}
}
