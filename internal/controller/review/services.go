package review

import corev1 "k8s.io/api/core/v1"

// Services returns those Services of the cluster that select the workload's active Pod.
func (w Workload) Services(c Cluster) []*corev1.Service { return w.services(c) }
