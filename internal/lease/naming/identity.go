package naming

import (
	"os"
	"path"
	"strings"
)

// Identity has the parts of a candidate's identity, which is [[cluster/]namespace/]Pod[@ID]. No other
// code cuts that text.
type Identity struct {
	// Place is the namespace, after the cluster's name if there is one. Outside Kubernetes, Pod is the
	// host's name.
	Place, Pod string
	// ClusterID is set if other clusters can reach the nodes, but the lock is not meant for them.
	ClusterID string
}

const (
	clusterMark = "@"
	// ClusterIDDigits is the length of an ID.
	ClusterIDDigits = 8
)

// ParseIdentity accepts any text, because users can choose an identity.
func ParseIdentity(text string) Identity {
	var id string
	if n := strings.LastIndex(text, clusterMark); n >= 0 && ValidClusterID(text[n+1:]) {
		text, id = text[:n], text[n+1:]
	}
	place, pod := path.Split(text)
	return Identity{strings.TrimSuffix(place, "/"), pod, id}
}

// Is reports whether the identity names this Pod of the cluster with this ID, whatever the cluster's name is.
func (i Identity) Is(namespace, pod, clusterID string) bool {
	return path.Base(i.Place) == namespace && i.Pod == pod && i.ClusterID == clusterID
}

// HolderPod returns the name of the holder's Pod, as the candidate with the identity own may use it. It is
// empty unless the holder has that candidate's cluster and namespace: elsewhere, the name means another Pod.
func HolderPod(holder, own string) string {
	h, o := ParseIdentity(holder), ParseIdentity(own)
	samePlace := h.Place != "" && h.Place == o.Place
	otherCluster := h.ClusterID != "" && h.ClusterID != o.ClusterID
	if !samePlace || otherCluster {
		return ""
	}
	return h.Pod
}

// DefaultIdentity returns the candidate's Pod if both names are known, or else the host name. It is
// empty if the host has no name.
func DefaultIdentity(namespace, pod string) string {
	if namespace != "" && pod != "" {
		return namespace + "/" + pod
	}
	host, _ := os.Hostname()
	return host
}

// ValidClusterID reports whether a cluster may have this ID.
func ValidClusterID(id string) bool {
	return len(id) == ClusterIDDigits && strings.Trim(id, "0123456789abcdef") == ""
}

// WithCluster adds the ID of a cluster to an identity, unless the ID is empty.
func WithCluster(identity, id string) string {
	if id == "" {
		return identity
	}
	return identity + clusterMark + id
}
