package handover

import (
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/podview"
)

// WarnOfJob says that the end of a holder's term fails its Job's container. The tool may not read the Job's limit.
func (r Request) WarnOfJob(holder cluster.Candidate) {
	if job := podview.OwningJob(holder.Pod); job != "" && podview.ExitsOnLoss(holder.Pod) {
		r.Printf("pod %s exits with code 42, which counts against the backoffLimit of Job %s: "+
			"with backoffLimit: 0, that Job fails", holder.ID(), job)
	}
}
