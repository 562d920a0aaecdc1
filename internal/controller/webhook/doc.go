// Package webhook answers admission reviews. It adds the sidecar to annotated Pods, adds standbys
// to workloads, and refuses workloads whose Pods it would refuse. The packages injection and review
// decide what to change.
//
// Every client on the network can send a review. The webhook therefore only reads from the cluster,
// and limits what a review can cost.
package webhook
