package longstop

import "syscall"

type fault struct {
	name       string
	begin, end func(*candidate)
}

// faults returns the faults of a holder. Signals ignore errors, because the process may have ended.
func faults(s Setup) []fault {
	nothing := func(*candidate) {}
	toGuard := func(sig syscall.Signal) func(*candidate) { return func(c *candidate) { _ = c.guard.Signal(sig) } }
	toKeeper := func(sig syscall.Signal) func(*candidate) { return func(c *candidate) { c.signalKeeper(sig) } }
	cut, restore := (*candidate).cut, (*candidate).restore

	all := []fault{
		{"nothing happens", nothing, nothing},
		{"the holder is disconnected", cut, restore},
		{"podlease exec freezes", toGuard(syscall.SIGSTOP), toGuard(syscall.SIGCONT)},
		{"podlease exec is killed", toGuard(syscall.SIGKILL), nothing},
		{"the keeper is killed", toKeeper(syscall.SIGKILL), nothing},
		{
			"the keeper freezes, and the holder is disconnected",
			both(toKeeper(syscall.SIGSTOP), cut), both(toKeeper(syscall.SIGCONT), restore),
		},
	}
	if s.Sidecar == "" {
		return all
	}

	toSidecar := func(sig syscall.Signal) func(*candidate) { return func(c *candidate) { _ = c.sidecar.Signal(sig) } }
	return append(all,
		fault{"the sidecar freezes", toSidecar(syscall.SIGSTOP), toSidecar(syscall.SIGCONT)},
		fault{"the sidecar gets SIGTERM", toSidecar(syscall.SIGTERM), nothing},
		fault{"the sidecar is killed, and restarts", func(c *candidate) { c.sidecar.Crash() }, (*candidate).startSidecar},
		fault{
			"podlease exec freezes, and the holder is disconnected",
			both(toGuard(syscall.SIGSTOP), cut), both(toGuard(syscall.SIGCONT), restore),
		})
}

func both(first, second func(*candidate)) func(*candidate) {
	return func(c *candidate) {
		first(c)
		second(c)
	}
}
