package exec_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// This file judges the runs of generated_test.go.

// outcome is what has become of a scenario.
type outcome struct {
	scenario

	plainCode, exitCode, nextCode int               // of flock, podlease exec, and the next holder
	want, got                     map[string]string // the files under flock, and under podlease exec
	// beside has the role of each process that the next holder has seen, and survivors of each that has outlived
	// podlease exec.
	beside, survivors []string

	hangs bool
	// late says that podlease exec has outlasted flock although the files were whole. The manual's only exception is
	// a daemon, which the test ends first.
	late         bool
	daemonIsGone bool // before the test has ended it
	logs         string
}

// fault returns what podlease exec has done wrong, or an empty string.
func (o outcome) fault() string {
	cut, recorded := !maps.Equal(o.got, o.want), o.nextCode == 2
	succeeded := o.hasRunID && o.exitCode == 0
	// A shared connection may outlive only a script that has succeeded, and whose work is whole.
	mustEnd := func(role string) bool { return role != "connection" || cut && o.exitCode != 0 || o.code != 0 }
	switch {
	case o.plainCode != o.code:
		return "the script fails or hangs under flock"
	case o.late:
		return "podlease exec keeps the lock long after flock"
	case o.hangs:
		return "a run does not end"
	case o.nextCode != 9 && !recorded:
		return "the next holder fails"
	case slices.ContainsFunc(o.beside, mustEnd):
		return fmt.Sprint("these processes run beside the next holder: ", o.beside)
	case slices.ContainsFunc(o.survivors, mustEnd):
		return fmt.Sprint("these processes outlive podlease exec: ", o.survivors)
	case recorded && o.code != 0:
		return "a failed run is recorded"
	case recorded && cut:
		return "a cut run is recorded"
	case succeeded && !recorded:
		return "a run exits with 0 without a record"
	case o.disturbance != undisturbed:
		return ""
	case o.exitCode != o.code:
		return "the exit code is not the script's"
	case o.code != 0:
		return ""
	case cut:
		return "work is cut"
	case o.daemonIsGone:
		return "podlease exec does not wait for a daemon"
	case o.leavesChannel && len(o.survivors) == 0:
		return "a shared connection with an open channel is cut"
	default:
		return ""
	}
}

func expectNoFault(outcomes []outcome) {
	GinkgoHelper()
	var faults []string
	for _, o := range outcomes {
		if fault := o.fault(); fault != "" {
			faults = append(faults, fmt.Sprintf("%s: %v\nexit code %d\nfiles: %q\nunder flock: %q\n%s",
				fault, o.scenario, o.exitCode, o.got, o.want, o.logs))
		}
	}
	if len(faults) > 0 {
		Fail(fmt.Sprintf("%d of %d scripts have failed; replay one with -scripts.first=SEED -scripts.count=1\n\n%s",
			len(faults), len(outcomes), strings.Join(faults, "\n\n")))
	}
}

// expectDisturbancesToCut notices a test whose disturbances come too late, or never. A small sample proves nothing.
func expectDisturbancesToCut(outcomes []outcome) {
	GinkgoHelper()
	const anyKind disturbance = "any disturbance"
	tried, noticed := map[disturbance]int{}, map[disturbance]int{}
	for _, o := range outcomes {
		if o.disturbance == undisturbed || o.code != 0 {
			continue
		}
		for _, kind := range []disturbance{o.disturbance, anyKind} {
			tried[kind]++
			if o.exitCode != 0 {
				noticed[kind]++
			}
		}
	}
	for kind, n := range tried {
		report := fmt.Sprintf("%s has ended %d of %d runs", kind, noticed[kind], n)
		GinkgoWriter.Println(report)
		if n >= 30 || kind == anyKind && n >= 10 {
			Expect(4*noticed[kind]).To(BeNumerically(">=", n), report)
		}
	}
}
