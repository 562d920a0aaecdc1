package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/cli/cluster"
)

// clusterReport has the state of the locks, from the sidecars and the Pods.
type clusterReport struct {
	Locks []cluster.Lock `json:"locks"`
	// Notes tell users which information is missing, and which locks have no effect or no fail-over.
	Notes []string `json:"notes,omitempty"`
}

func fromCluster(ctx context.Context, k *cluster.Cluster, scope cluster.Scope, name string) (report, error) {
	candidates, err := k.Find(ctx, scope, name)
	var recorded []cluster.Pause // stays empty for a user who may only list Pods
	if missing, ok := errors.AsType[*cluster.NotFoundError](err); ok {
		recorded, _ = k.FindPauses(ctx, scope, missing)
	} else if err == nil && name == "" {
		recorded, _ = k.Pauses(ctx, scope, "")
	}
	if err != nil && len(recorded) == 0 {
		return nil, err
	}

	members := k.Ask(ctx, candidates)
	r := clusterReport{Locks: cluster.Locks(members)}

	for _, namespace := range cluster.Forbidden(members) {
		r.Notes = append(r.Notes, fmt.Sprintf("you have no permission to query the sidecars in namespace %s, so only "+
			"the Pods' labels are known: ask an administrator for the right to get pods/proxy there", namespace))
	}
	for _, finding := range k.Unobeyed(ctx, members) {
		r.Notes = append(r.Notes, finding.String())
	}
	for _, shared := range cluster.SharedMachines(candidates) {
		r.Notes = append(r.Notes, shared.Found()+": "+shared.Advice())
	}
	for _, p := range recorded {
		if !p.HasPod(candidates) {
			found, remedy := p.WithoutPods()
			r.Notes = append(r.Notes, plaintext.Escape(found+": "+remedy))
		}
	}

	if len(candidates) == 0 && len(recorded) == 0 {
		r.Notes = append(r.Notes, "no Pod has podlease's sidecar here: choose another namespace with "+
			"-n or -A, or set the annotation podlease.io/mode in the Pod template")
	}
	return r, nil
}

func (clusterReport) problem() error { return nil }

func (r clusterReport) writeTable(w io.Writer) error {
	for i, l := range r.Locks {
		if i > 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "LOCK %s: %s\n", l.Lock, holderOf(l))
		if err := writeCandidates(w, l.Candidates); err != nil {
			return err
		}
		writeRedisNodes(w, l.Nodes)
	}
	for _, note := range r.Notes {
		fmt.Fprintf(w, "note: %s\n", note)
	}
	return nil
}

func holderOf(l cluster.Lock) string {
	switch f := l.Finishing(); {
	case f != nil && (l.Holder == "" || l.Holder == f.Namespace+"/"+f.Name):
		return fmt.Sprintf("%s/%s is finishing its work, for at most %v more", f.Namespace, f.Name,
			time.Duration(f.FinishForMs+999)/1000*time.Second)
	case l.WaitsForOldPod():
		return "an old Pod counts as the holder"
	case l.Holder == "" && l.HolderKnown:
		return "no Pod is active"
	case l.Holder == "":
		return fmt.Sprintf("holder unknown: %d of %d sidecars did not reply", l.Silent(), len(l.Candidates))
	}

	text := "held by " + plaintext.Escape(l.Holder)
	if l.Since != nil {
		text += fmt.Sprintf(" since %s (%s)",
			l.Since.Local().Format("2006-01-02 15:04:05"), duration.HumanDuration(time.Since(*l.Since)))
	}
	if l.FencingToken != 0 {
		text += fmt.Sprintf(", fencing token %d", l.FencingToken)
	}
	if l.Machine != "" {
		text += ", on machine " + l.Machine
	}
	if !l.HolderKnown {
		text += ", according to its label"
	}
	return text
}

func writeCandidates(w io.Writer, candidates []cluster.Role) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "  POD\tROLE\tLABEL AGREES\tREASON")
	for _, c := range candidates {
		role := c.Role
		if c.Silent {
			role = "unknown (label: " + c.Labelled + ")"
		}
		agrees := "no"
		reason := c.Reason
		switch {
		case !c.Answered:
			agrees = "unknown"
			reason = "no reply: " + c.Problem
			if c.Reason != "" {
				reason += "; last reason on the Pod: " + c.Reason
			}
		case c.Agrees:
			agrees = "yes"
		}
		fmt.Fprintf(table, "  %s/%s\t%s\t%s\t%s\n", c.Namespace, c.Name, role, agrees, plaintext.Escape(reason))
	}
	return table.Flush()
}

// writeRedisNodes names only the nodes with a problem.
func writeRedisNodes(w io.Writer, nodes []cluster.NodeView) {
	reached := 0
	for _, n := range nodes {
		if n.Reached == n.Asked {
			reached++
			continue
		}
		fmt.Fprintf(w, "  Redis node %s answers %d of %d sidecars: %s\n",
			n.Node, n.Reached, n.Asked, plaintext.Escape(n.Problem))
	}
	if len(nodes) > 0 {
		fmt.Fprintf(w, "  Redis nodes that answer all sidecars: %d of %d\n", reached, len(nodes))
	}
}
