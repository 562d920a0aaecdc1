// Package release judges the newest revision of a workload, for podlease wait.
//
// A [Judge] sends no request. It gets one [Look] after the other, and asks these questions in turn:
//
//  1. Has the trial failed (failedtrial.go)?
//  2. Can the new Pods start (faults.go)?
//  3. Has the trial passed (trial.go), and has the rollout replaced all old Pods (rollout.go)?
//  4. Is one Pod active and Ready, and can each standby take over (roles.go)?
//
// Only the controller can fail a trial for good. Each other fault may still pass, so it must last before it
// fails the release. [Wait] takes the looks.
package release
