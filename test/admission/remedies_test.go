package admission_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// problem is a line of a refusal, with the numbered lines below it.
type problem struct {
	text     string
	remedies []string
}

var (
	numbered    = regexp.MustCompile(`^  \d+\. (.*?)( \(cost: .*\))?$`)
	serviceName = regexp.MustCompile(`Service (app[a-z-]*)`)
)

// problemsOf omits the last lines of a refusal, which accept all parts at once.
func problemsOf(refusal string) (problems []problem) {
	refusal, _, _ = strings.Cut(refusal, "\nto accept ")
	for line := range strings.Lines(refusal) {
		line = strings.TrimSuffix(line, "\n")
		if found := numbered.FindStringSubmatch(line); found != nil {
			last := &problems[len(problems)-1]
			last.remedies = append(last.remedies, found[1])
		} else {
			problems = append(problems, problem{text: line})
		}
	}
	return problems
}

// owner follows the words of a remedy. service is the one that the problem names.
type owner struct {
	world
	service string
}

// instructions are the phrases that an owner understands. found has the groups of the expression.
var instructions = map[*regexp.Regexp]func(o *owner, found []string){
	regexp.MustCompile(`the mode "?worker`): func(o *owner, _ []string) {
		o.template.Annotations["podlease.io/mode"] = "worker"
	},
	regexp.MustCompile(`remove podlease.io/forward`): func(o *owner, _ []string) {
		delete(o.template.Annotations, "podlease.io/forward")
	},
	regexp.MustCompile(`do the same for each other Service`): func(o *owner, _ []string) {
		for _, s := range o.services {
			s.Spec.Selector[roleLabel] = "active"
		}
	},
	regexp.MustCompile(`(podlease.io/(?:mode|forward|readiness)): "?([^" ]*[^" ,])`): func(o *owner, found []string) {
		o.template.Annotations[found[1]] = found[2]
	},
	regexp.MustCompile(`add (\S+) to (podlease.io/accept)`): func(o *owner, found []string) {
		o.template.Annotations[found[2]] += "," + found[1]
	},
	regexp.MustCompile(`maxUnavailable: (\d+)`): func(o *owner, found []string) {
		o.strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{MaxUnavailable: new(intstr.Parse(found[1]))}
	},
	regexp.MustCompile(`add podlease.io/role: active to the Service's selector`): func(o *owner, _ []string) {
		if o.service != "" { // the problem of a hostPort names none
			o.world.service(o.service).Spec.Selector[roleLabel] = "active"
		}
	},
	regexp.MustCompile(`create its Service, with podlease.io/role: active in`): func(o *owner, _ []string) {
		second := plainWorker()
		second.second, second.secondService = "udp", "own"
		o.services = append(o.services, second.build().service("app-second"))
	},
	regexp.MustCompile(`a Service with a cluster IP and targetPort "([^"]+)"`):                 (*owner).addAddress,
	regexp.MustCompile(`(?:use|set its) targetPort (?:to )?"([^"]+)"`):                         (*owner).retarget,
	regexp.MustCompile(`set the sysctl (\S+) to "(\d+)"`):                                      (*owner).setSysctl,
	regexp.MustCompile(`port (\d+) for (ingress from|egress to) the (clients|\w+'s own Pods)`): (*owner).open,
	regexp.MustCompile(`move the prometheus.io annotations to a headless Service`): func(o *owner, _ []string) {
		delete(o.template.Annotations, "prometheus.io/scrape")
		delete(o.template.Annotations, "prometheus.io/port")
	},
}

func (o *owner) retarget(found []string) {
	for _, u := range o.clients {
		s := o.world.service(u.service)
		if s == nil || u.forwardName() != found[1] {
			continue
		}
		for n, entry := range s.Spec.Ports {
			if entry.Port == u.dials {
				s.Spec.Ports[n].TargetPort = intstr.FromString(found[1])
			}
		}
	}
}

func (o *owner) addAddress(found []string) {
	s := o.addService("app-address", "address", o.world.service(o.service).Spec.Selector)
	s.Spec.Ports = []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromString(found[1])}}
}

func (o *owner) setSysctl(found []string) {
	o.template.Spec.SecurityContext = &corev1.PodSecurityContext{
		Sysctls: []corev1.Sysctl{{Name: found[1], Value: found[2]}},
	}
}

// open adds a rule in a policy of its own.
func (o *owner) open(found []string) {
	others, ports := ownPods(), atPort(number(found[1]))
	if found[3] == "clients" {
		others = clientPods()
	}
	spec := networkingv1.NetworkPolicySpec{PodSelector: *selecting("app", "app")}
	if found[2] == "ingress from" {
		spec.PolicyTypes = append(spec.PolicyTypes, ingress)
		spec.Ingress = []networkingv1.NetworkPolicyIngressRule{{From: others, Ports: ports}}
	} else {
		spec.PolicyTypes = append(spec.PolicyTypes, egress)
		spec.Egress = []networkingv1.NetworkPolicyEgressRule{{To: others, Ports: ports}}
	}
	o.addPolicy(found[0], spec)
}

// cured returns the world after a remedy, and reports whether the owner has understood it.
func (w world) cured(p problem, remedy string) (_ world, understood bool) {
	o := owner{world: w.clone()}
	if found := serviceName.FindStringSubmatch(p.text); found != nil {
		o.service = found[1]
	}
	for phrase, follow := range instructions {
		for _, found := range phrase.FindAllStringSubmatch(remedy, -1) {
			follow(&o, found)
			understood = true
		}
	}
	return o.world, understood
}

// A remedy ends the problem under which it stands, and brings no other one.
func TestARemedyWorks(t *testing.T) {
	t.Parallel()
	search{cases: 200, needs: []string{"followed"}}.run(t, func(t *trial) {
		w := generate(t).withMode(t).build()
		problems := problemsOf(w.create().refusal)
		if len(problems) == 0 || w.inject().Refusal != nil {
			return
		}
		chosen := problems[int(number(t.pick("problem", "0", "1", "2")))%len(problems)]
		for _, remedy := range chosen.remedies {
			if strings.HasPrefix(remedy, "if your manifests have") { // see TestKustomizeBringsAServerWithItsPolicy
				continue
			}
			next, understood := w.cured(chosen, remedy)
			if !understood {
				t.fail("the owner cannot follow a remedy", "%s\n%s", chosen.text, remedy)
			}
			t.meet("followed")
			for _, left := range problemsOf(next.create().refusal) {
				known := slices.ContainsFunc(problems, func(p problem) bool { return p.subject() == left.subject() })
				switch {
				case left.text == chosen.text:
					t.fail("the problem stays", "%s\n%s", chosen.text, remedy)
				case !known:
					t.fail("the remedy brings another problem", "%s\n%s\n%s", chosen.text, remedy, left.text)
				}
			}
		}
	})
}

var acceptedName = regexp.MustCompile(`add (\S+) to podlease.io/accept`)

// subject is the same for a problem whose words change with the mode.
func (p problem) subject() string {
	if found := acceptedName.FindStringSubmatch(strings.Join(p.remedies, "\n")); found != nil {
		return found[1]
	}
	return p.text
}
