package admission_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// This file turns a set-up into the objects that its owner writes.

// build returns the objects, and the truth about their clients.
func (s setup) build() world {
	w := world{kind: s.kind, replicas: number(s.replicas), ports: s.ports()}
	selector := map[string]string{"app": "app"}
	if s.track != "" {
		selector["track"] = s.track
	}
	w.template.Labels = maps.Clone(selector)
	w.template.Labels["version"] = s.version // as most charts have
	w.template.Annotations = map[string]string{}

	switch {
	case s.strategy != "":
		w.strategy.Type = appsv1.RecreateDeploymentStrategyType
		w.management = appsv1.ParallelPodManagement
	case s.mode == "gated": // or its rollout would never end
		w.strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{MaxUnavailable: new(intstr.FromInt32(1))}
		w.management = appsv1.ParallelPodManagement
	}

	s.addContainers(&w)
	s.addServices(&w, selector)
	s.addGoverningService(&w, selector)
	s.addScrape(&w)
	s.addMode(&w)
	s.addNeighbour(&w)
	s.addNamespacePolicies(&w)
	s.addChartPolicy(&w)
	return w
}

func (s setup) addContainers(w *world) {
	names := []string{"app"}
	for _, p := range w.ports {
		if !slices.Contains(names, p.container) {
			names = append(names, p.container)
			w.parts = append(w.parts, "container/"+p.container)
		}
	}

	for _, name := range names {
		c := corev1.Container{Name: name, Image: name + ":" + s.version, Command: []string{"/" + name}}
		for _, p := range w.ports {
			if p.container == name && p.declared {
				declared := corev1.ContainerPort{Name: p.name, ContainerPort: p.number, Protocol: p.protocol}
				if p.purpose == "main" && s.hostPort != "" {
					declared.HostPort = number(s.hostPort)
					w.clients = append(w.clients, user{port: p, dials: declared.HostPort, atMachine: true})
				}
				c.Ports = append(c.Ports, declared)
			}
			if p.container == name && p.purpose == "main" && s.probe != "" {
				c.ReadinessProbe = &corev1.Probe{}
				c.ReadinessProbe.HTTPGet = &corev1.HTTPGetAction{Path: "/", Port: p.target("name"), Scheme: "HTTP"}
			}
		}
		if name != "app" && s.native != "" {
			c.RestartPolicy = new(corev1.ContainerRestartPolicyAlways)
			w.template.Spec.InitContainers = append(w.template.Spec.InitContainers, c)
		} else {
			w.template.Spec.Containers = append(w.template.Spec.Containers, c)
		}
	}
}

// serviceOf returns the name of the Service that leads to a port, or an empty string.
func (s setup) serviceOf(p port) string {
	choice := s.secondService
	switch {
	case p.purpose == "main":
		choice = "same"
	case p.purpose == "backend":
		choice = "none"
	case p.scraped:
		choice = s.metricsService
	}

	switch choice {
	case "none":
		return ""
	case "same":
		return s.serviceName
	case "own":
		return "app-second"
	}
	return choice
}

func (s setup) addServices(w *world, selector map[string]string) {
	for _, p := range w.ports {
		name := s.serviceOf(p)
		if name == "" {
			continue
		}
		serviceType := "address"
		if name == s.serviceName {
			serviceType = s.service
		}
		service := w.service(name)
		if service == nil {
			service = w.addService(name, serviceType, selector)
		}
		if s.selector != "" && s.mode != "" {
			service.Spec.Selector[roleLabel] = "active"
		}

		entry := corev1.ServicePort{
			Name: cmp.Or(p.name, p.purpose), Port: p.number, Protocol: p.protocol, TargetPort: p.target(s.target),
		}
		if p.purpose == "main" {
			entry.Name = s.portName
			if service.Spec.ClusterIP != corev1.ClusterIPNone {
				entry.Port = 80
			} else if s.target == "typo" { // nothing reveals it, because the DNS has no ports
				entry.TargetPort = intstr.FromString("htpp")
			}
		}
		if serviceType != "portless" {
			service.Spec.Ports = append(service.Spec.Ports, entry)
		}
		if ports := service.Spec.Ports; len(ports) > 1 { // Kubernetes then needs names
			ports[0].Name = cmp.Or(ports[0].Name, "main")
		}
		w.clients = append(w.clients, user{port: p, service: name, dials: entry.Port})
	}
}

func (w *world) addService(name, serviceType string, selector map[string]string) *corev1.Service {
	s := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	s.Spec.Selector = maps.Clone(selector)
	switch serviceType {
	case "headless", "portless":
		s.Spec.ClusterIP = corev1.ClusterIPNone
	case "unready":
		s.Spec.PublishNotReadyAddresses = true
	case "local":
		s.Spec.Type = corev1.ServiceTypeLoadBalancer
		s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	}
	w.services = append(w.services, s)
	return s
}

// addGoverningService adds the Service that names the Pods of a StatefulSet. Unless it is the main one,
// it has no clients.
func (s setup) addGoverningService(w *world, selector map[string]string) {
	w.governing = "app-hl"
	if s.kind != "StatefulSet" || s.governing == "absent" {
		return
	}
	if s.governing == "main" {
		w.governing = s.serviceName
		return
	}

	governing := w.addService(w.governing, "headless", selector)
	if main := w.service(s.serviceName); s.governing == "copy" && main != nil {
		governing.Spec.Ports = slices.Clone(main.Spec.Ports)
	}
	if s.governing == "placeholder" {
		governing.Spec.Ports = []corev1.ServicePort{
			{Name: "none", Port: 1234, TargetPort: intstr.FromInt32(1234), Protocol: tcp},
		}
	}
}

func (s setup) addScrape(w *world) {
	for _, p := range w.ports {
		if p.purpose == s.scraped {
			w.template.Annotations["prometheus.io/scrape"] = "true"
			w.template.Annotations["prometheus.io/port"] = fmt.Sprint(p.number)
			p.scraped = true
			w.clients = append(w.clients, user{port: p, dials: p.number})
		}
	}
}

func (s setup) addMode(w *world) {
	if s.mode == "" {
		return
	}
	annotations := w.template.Annotations
	annotations["podlease.io/mode"] = s.mode
	annotations["podlease.io/app-container"] = "app"
	if len(w.parts) > 0 && s.mode != "ask" {
		annotations["podlease.io/accept"] = strings.Join(w.parts, ",")
	}

	var forClients []string
	for _, p := range w.ports {
		if p.protocol == tcp && (p.purpose == "main" || p.purpose == "second" && s.forward != "main") {
			forClients = append(forClients, p.forwardName())
		}
		if p.purpose == "main" && s.forward == "moved" {
			forClients[0] += ":7001:7002"
		}
	}
	listsPorts := s.mode == "server" && s.forward != ""
	switch {
	case s.mode == "gated":
		annotations["podlease.io/mode"] = "worker"
		annotations["podlease.io/readiness"] = "active"
	case listsPorts && len(forClients) == 0:
		annotations["podlease.io/mode"] = "worker"
	case listsPorts:
		annotations["podlease.io/forward"] = strings.Join(forClients, ",")
	}
}

// addNeighbour adds a second workload, and lets a Service without clients select the Pods of both.
func (s setup) addNeighbour(w *world) {
	shared := w.service(map[string]string{"governing": "app-hl", "metrics": s.metricsService}[s.shared])
	if shared == nil {
		return
	}
	w.template.Labels["part-of"] = "shop"
	shared.Spec.Selector = map[string]string{"part-of": "shop"}
	w.shared = shared.Name

	w.neighbour = &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "billing"}}
	w.neighbour.Spec.Selector = selecting("app", "billing")
	w.neighbour.Spec.Template.Labels = map[string]string{"app": "billing", "part-of": "shop"}
	w.neighbour.Spec.Template.Spec = *w.template.Spec.DeepCopy()
}
