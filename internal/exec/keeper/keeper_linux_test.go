package keeper

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"testing"
)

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

func TestDescendantsAreFoundWithoutTheKernelsListOfChildren(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `setsid sh -c 'echo $$; read -r _'; true`)
	stdin, _ := cmd.StdinPipe()
	stdout, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = stdin.Close(), cmd.Wait() }()
	child, grandchild := cmd.Process.Pid, 0
	if _, err := fmt.Fscan(stdout, &grandchild); err != nil {
		t.Fatal(err)
	}
	if got, want := walk(os.Getpid(), nil, scanChildren()), []int{child, grandchild}; !slices.Equal(got, want) {
		t.Errorf("found %v, want %v", got, want)
	}
	if got := walk(os.Getpid(), map[int]bool{child: true}, scanChildren()); len(got) != 0 {
		t.Errorf("found %v, want none below a skipped process", got)
	}
}
