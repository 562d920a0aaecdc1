// Package guard runs a command only while a candidate is active: one in this process, or a sidecar.
// The guard asks the candidate at short intervals whether it is active. Each reply is valid for a
// limited time, which starts when the guard sends the request. Without a new reply, the guard stops
// the command. All of the command's processes are dead before another candidate can acquire the
// lease.
package guard
