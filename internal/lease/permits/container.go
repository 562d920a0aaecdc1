package permits

// ContainerSocket names the abstract Unix socket that a podlease exec has while it is the first
// process of its container. The kernel removes the name when that process ends, and kills all others
// in the container. So the kernel confirms the stop for a program that can no longer do that. The
// guard opens the socket, and the sidecar looks for it.
func ContainerSocket(program string) string { return "@podlease-container/" + program }
