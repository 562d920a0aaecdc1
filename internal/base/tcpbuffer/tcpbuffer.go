// Package tcpbuffer sizes and measures the kernel's buffers of a TCP socket on Linux. cgroup v2
// charges them to the container, and kills it at its limit. Left alone, each grows to megabytes.
//
// All sizes are bytes of memory, of which about half may be overhead. No call fails: a socket still
// works if the kernel or a sandbox lacks an option.
package tcpbuffer

// Least is the size with which each receive buffer begins, and the smallest useful size of any buffer.
const Least = 16 << 10
