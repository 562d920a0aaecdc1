package sidebyside_test

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/podlease/podlease/internal/testkit/journal"

	. "github.com/onsi/gomega"
)

// preStop returns the patches that give the app a hook, which follows the term.
func preStop(script string) []string {
	return []string{
		annotation("accept", "volume/journal,hook/preStop-each-term"), "replicas: 2",
		container(fmt.Sprintf("lifecycle: {preStop: {exec: {command: [sh, -c, %q]}}}", script)),
	}
}

const eachSaved = "each Pod that has ended its work has saved"

// saves is an outcome. Only the last writer still works, so each other one must have finished a job.
func saves(s *side) string {
	notes := s.notes()
	stopped, saved := len(journal.Terms(notes))-1, journal.Count(notes, journal.Ended)
	if saved != stopped {
		return fmt.Sprintf("%d saves after %d stops", saved, stopped)
	}
	return eachSaved
}

// These rows check that the app's preStop hook runs before each planned end.
var _ = add(
	row{
		name: "hook-nginx-quits", event: "step-down and rollout of nginx, whose `preStop` is `sleep 10; nginx -s quit`",
		manifest: "hardened-nginx.yaml", controlPatches: []string{"replicas: 1"}, client: get("/"),
		patches: preStop("sleep 10; touch /journal/quit-$HOSTNAME; nginx -e stderr -c /conf/nginx.conf -s quit"),
		do: func(s *side) {
			first := s.holder()
			stepDown(s)
			s.Expect(os.Stat(filepath.Join(s.journal.Dir, "quit-"+first))).Error().NotTo(HaveOccurred())
			restart(s)
		},
		outcome: restarts, want: noRestart, bound: bound{idle: 2 * time.Second, why: "requests wait until nginx listens"},
	},
	row{
		name: "hook-saves", event: "step-down, rollout and deletion of a worker that saves for 3 s in its `preStop`",
		manifest: "worker.yaml", controlPatches: []string{"replicas: 1"},
		patches: preStop("/journal/note began && sleep 3 && /journal/note ended"),
		do: func(s *side) {
			stepDown(s)
			restart(s)
			deleteHolder(s)
			s.wait(steady)
		},
		jobs: 3, outcome: saves, want: eachSaved, bound: afterOldWorker(3 * time.Second),
	},
)
