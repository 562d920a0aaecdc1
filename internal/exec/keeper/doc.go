// Package keeper runs a command so that its processes end in time, even if one process of podlease
// dies or is frozen. Each run of the command has two such processes, which watch each other:
//
//	podlease exec          the guard: follows the lease, writes the log, shares the terminal
//	└─ lease-keeper        the keeper: follows the last permit, and waits for no I/O
//	   └─ the command
//
// The keeper is a new process that adopts orphans. So its descendants are exactly the processes of
// the command, whichever groups and sessions they create, and whichever children the guard has
// inherited from a shell. The keeper has its own process group, so a signal to the shell's job
// does not reach it.
//
//	the guard is frozen    the keeper stops the command as its last permit says, and reports that
//	the guard dies         the keeper kills the command at once
//	the keeper is frozen   the guard continues it, and sends SIGKILL to the command by itself
//	the keeper dies        the guard adopts the command's processes, and kills them at once
//	both get no CPU time   under a CPU limit, the guard's fuse makes the kernel send SIGKILL
//	both are frozen        the same; without a CPU limit, there is no fuse
package keeper
