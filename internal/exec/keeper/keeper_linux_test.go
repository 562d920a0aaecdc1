package keeper

import (
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/internal/lease/term"
)

func TestMain(m *testing.M) {
	Main()
	m.Run()
}

// The guard counts a signal to both processes once only if the keeper's report comes within sameSignalWithin.
func TestTheKeeperReportsItsSignalsWithoutAnOrder(t *testing.T) {
	path, err := exec.LookPath("sleep")
	if err != nil {
		t.Fatal(err)
	}
	permit := term.Until(boottime.Now()+time.Hour, time.Second)
	run := &tree{lastOrder: order{Schedule: permit.Schedule()}}
	command := &Command{path: path, argv: []string{"sleep", "3600"}}
	if err := command.startKeeper(run, nil, guard.Contact{}); err != nil {
		t.Fatal(err)
	}
	// A keeper whose socket closes kills the command, and exits.
	giveUp := time.AfterFunc(time.Minute, func() { _ = run.keeper.socket.Close() })
	defer func() {
		giveUp.Stop()
		_ = run.keeper.socket.Close()
		_, _ = syscall.Wait4(run.keeperPID, nil, 0, nil)
	}()
	const signals = 10 // at least one arrives while the keeper waits
	var last status
	for last = range run.keeper.messages {
		if last.Received == signals {
			return
		}
		if err := syscall.Kill(run.keeperPID, syscall.SIGUSR1); err != nil {
			t.Fatal(err)
		}
	}
	t.Errorf("the keeper has reported %d signals, want %d", last.Received, signals)
}

func TestOnlyScriptsThatCannotWorkAreRefusedForCRLF(t *testing.T) {
	for line, want := range map[string]bool{
		"#!/usr/bin/python3\r": true, "#! /usr/bin/env python3\r": true, "#!/bin/bash -eu\r": true, "#!/bin/sh \r": true,
		"#!/usr/bin/perl -w\r": false, "#!/usr/bin/env -S python3 -u\r": false, "#!/bin/sh": false, "\x7fELF\r": false,
	} {
		if got := brokenByCRLF(line); got != want {
			t.Errorf("%q: refused is %v, want %v", line, got, want)
		}
	}
}
