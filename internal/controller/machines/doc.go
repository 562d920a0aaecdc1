// Package machines says whether a Pod's machine is alive, long before Kubernetes does. The evidence is
// the kubelet's heartbeat, its Lease in kube-node-lease. So it needs nothing from a sidecar, from
// Redis, or from the network between Pods.
//
// It also takes the Pods of a dead machine out of their Services, if other Pods of the lock can take
// their connections: Pods with the forwarder, and former holders that are Ready only while active. If
// a Pod of the machine still answers, all stay. The only act is to set a Pod's Ready condition to
// false, and a kubelet that lives undoes that.
package machines
