// Package placement finds Redis nodes that the chart deploys and that share a machine or a zone:
// when it fails, more than one vote is lost.
package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Labels of the chart's Redis Pods. The controller and podlease doctor read them.
const (
	// Selector selects the Pods of all components of podlease.
	Selector = "app.kubernetes.io/name=podlease,app.kubernetes.io/component"

	component       = "app.kubernetes.io/component"
	instance        = "app.kubernetes.io/instance"
	redisComponents = "redis-"
)

// Pod is a Redis node as it is scheduled.
type Pod struct {
	Namespace, Name string
	// Node is the Kubernetes node; empty while there is none.
	Node string

	// quorum identifies the set of Redis nodes that vote together. Only RedisPod sets it.
	quorum string
}

// QuorumOf returns the name of a Redis Pod's quorum; ok is false for other Pods.
func QuorumOf(labels map[string]string) (name string, ok bool) {
	return strings.CutPrefix(labels[component], redisComponents)
}

// RedisPod reads a Pod's labels; ok is false for Pods that are no Redis nodes.
func RedisPod(namespace, name, node string, labels map[string]string) (p Pod, ok bool) {
	quorum, ok := QuorumOf(labels)
	return Pod{namespace, name, node, namespace + "/" + labels[instance] + "/" + quorum}, ok
}

// Shared is a Redis Pod that should run on another node.
type Shared struct {
	Pod
	// Beside is the Redis Pod of the same quorum on the same node.
	Beside string
}

// Found says what is wrong.
func (s Shared) Found() string {
	return fmt.Sprintf("Redis Pods %s and %s run on the same machine, %s: its failure costs both votes",
		s.Beside, s.Name, s.Node)
}

// Advice says what to do.
func (s Shared) Advice() string {
	return fmt.Sprintf("when another machine can take Pods and all other Redis Pods are Ready, "+
		"run kubectl delete pod --namespace %s %s", s.Namespace, s.Name)
}

// Find returns the Pods that share a node with an earlier one of their quorum, sorted by quorum and
// name. All Pods that do not come from RedisPod count as one quorum.
func Find(pods []Pod) []Shared {
	pods = slices.SortedFunc(slices.Values(pods), func(a, b Pod) int {
		return cmp.Or(strings.Compare(a.quorum, b.quorum), strings.Compare(a.Name, b.Name))
	})
	first := map[[2]string]string{}
	var out []Shared
	for _, p := range pods {
		at := [2]string{p.quorum, p.Node}
		switch beside, taken := first[at]; {
		case p.Node == "":
		case taken:
			out = append(out, Shared{Pod: p, Beside: beside})
		default:
			first[at] = p.Name
		}
	}
	return out
}

// Stranded is a Redis Pod on a silent machine. Kubernetes never replaces it, and podlease must not:
// if the machine still runs, two servers have one name, and can elect two holders.
type Stranded struct{ Pod }

// Found says what is wrong.
func (s Stranded) Found() string {
	return fmt.Sprintf("Redis Pod %s is on machine %s, whose kubelet is silent: Kubernetes does not replace it",
		s.Name, s.Node)
}

// Advice says what to do.
func (s Stranded) Advice() string {
	return fmt.Sprintf("repair the machine; or, only when it is switched off for good, "+
		"run kubectl delete pod --namespace %s %s --force: two running servers with one name can elect two holders",
		s.Namespace, s.Name)
}
