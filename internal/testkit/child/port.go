package child

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"syscall"
	"time"
)

// portTimeout outlasts TIME_WAIT, which takes a minute.
const portTimeout = 90 * time.Second

// FreePort returns a port that is free on each IPv4 address, also for a server without SO_REUSEADDR.
// No process gets the same port until this one has ended. The port is below the range of outgoing
// connections, so a server can use it again after a restart.
func FreePort() (int, error) {
	var err error
	for end := time.Now().Add(portTimeout); time.Now().Before(end); time.Sleep(time.Millisecond) {
		port := 12000 + rand.IntN(20000)
		if err = reserve(port); err == nil {
			return port, nil
		}
	}
	return 0, fmt.Errorf("no free port after %v: %w", portTimeout, err)
}

// reserve binds an abstract socket with the port's number in its name. If the port is unused, that
// socket stays open, so the kernel refuses the name until this process has ended.
func reserve(port int) error {
	name, err := bind(syscall.AF_UNIX, &syscall.SockaddrUnix{Name: "@podlease-test-port-" + strconv.Itoa(port)})
	if err != nil {
		return err
	}

	// A child that starts meanwhile would keep the port until its exec.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	// net.Listen sets SO_REUSEADDR, and would accept a port that an earlier test has left in TIME_WAIT.
	trial, err := bind(syscall.AF_INET, &syscall.SockaddrInet4{Port: port})
	if err != nil {
		return errors.Join(err, syscall.Close(name))
	}
	return syscall.Close(trial)
}

func bind(family int, address syscall.Sockaddr) (fd int, err error) {
	fd, err = syscall.Socket(family, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	if err := syscall.Bind(fd, address); err != nil {
		return 0, errors.Join(err, syscall.Close(fd))
	}
	return fd, nil
}
