package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/podlease/podlease/internal/admission/advice"
)

// Scope selects the namespaces in which Find looks for candidates.
type Scope struct {
	// Namespace is empty if the user did not choose one.
	Namespace string
	// All means all namespaces.
	All bool
}

// NotFoundError means that no candidate is of a lock or workload with the name.
type NotFoundError struct {
	Name, Place string
	// Near are similar names of locks, the most similar one first.
	Near []string
	// Idle are the workloads that the name matches, such as a CronJob between two runs.
	Idle []advice.Workload
}

func (e *NotFoundError) Error() string {
	if len(e.Idle) > 0 {
		return fmt.Sprintf("%s %s has no running Pod with podlease's sidecar", e.Idle[0].Kind, e.Idle[0].ID())
	}
	text := fmt.Sprintf("no lock or workload %q in %s", e.Name, e.Place)
	if len(e.Near) > 0 {
		return text + ": did you mean " + strings.Join(e.Near, " or ") + "?"
	}
	return text + ": run podlease status -A to list all locks"
}

// Find returns the candidates of all locks in the scope, or only those of the lock or workload with
// the given name. The error is a *NotFoundError if there is no such lock.
//
// If the scope has no namespace, Find uses the part of the name before the first slash. If the name
// has no slash, Find uses the namespace of the kubeconfig's context. A name that finds nothing
// that way may be KIND/NAME, as for kubectl.
func (c *Cluster) Find(ctx context.Context, scope Scope, name string) ([]Candidate, error) {
	kind, workload, ok := ParseWorkload(name)
	if !ok {
		return c.find(ctx, scope, name, named)
	}
	// Most users may not list Pods in a namespace such as "deployment". After any other error, that
	// namespace may have the lock, and a command must not change another one.
	candidates, err := c.Candidates(ctx, c.namespaceOf(scope, name))
	found := named(candidates, name)
	otherError := err != nil && !apierrors.IsForbidden(err)
	if len(found) > 0 || otherError {
		return found, err
	}
	found, err = c.find(ctx, scope, workload, func(candidates []Candidate, name string) []Candidate {
		return sharingALock(candidates, func(c Candidate) bool { return c.belongsTo(kind, name) })
	})
	if missing, ok := errors.AsType[*NotFoundError](err); ok {
		missing.Name = name
		missing.Idle = slices.DeleteFunc(missing.Idle, func(w advice.Workload) bool {
			return strings.ToLower(w.Kind)+"s" != kind.Resource
		})
	}
	return found, err
}

func (c *Cluster) find(
	ctx context.Context, scope Scope, name string, named func([]Candidate, string) []Candidate,
) ([]Candidate, error) {
	namespace := c.namespaceOf(scope, name)
	candidates, err := c.Candidates(ctx, namespace)
	if err != nil || name == "" {
		return candidates, err
	}
	if found := named(candidates, name); len(found) > 0 {
		return found, nil
	}
	if namespace != "" {
		if all, err := c.Candidates(ctx, ""); err == nil { // after an error, suggest only names of this namespace
			candidates = all
		}
	}
	workloads, _ := c.Workloads(ctx, namespace) // those that the user may list
	idle := slices.DeleteFunc(workloads, func(w advice.Workload) bool {
		return !w.WantsSidecar() || !isOneOf(name, w.Namespace, w.Lock(), w.ID())
	})
	return nil, &NotFoundError{Name: name, Place: place(namespace), Near: near(candidates, name), Idle: idle}
}

// isOneOf reports whether a name, with or without the namespace, is among the full names.
func isOneOf(name, namespace string, full ...string) bool {
	return slices.Contains(full, name) || slices.Contains(full, namespace+"/"+name)
}

// FindAgain returns the present candidates of the lock of one that Find has returned. There may be none.
func (c *Cluster) FindAgain(ctx context.Context, scope Scope, found Candidate) ([]Candidate, error) {
	scope.Namespace = found.Namespace
	candidates, err := c.Candidates(ctx, c.namespaceOf(scope, ""))
	return slices.DeleteFunc(candidates, func(other Candidate) bool { return other.Lock != found.Lock }), err
}

// namespaceOf returns an empty string for all namespaces.
func (c *Cluster) namespaceOf(scope Scope, name string) string {
	namespace := cmp.Or(scope.Namespace, c.Namespace)
	if prefix, _, ok := strings.Cut(name, "/"); ok && scope.Namespace == "" {
		namespace = prefix
	}
	if scope.All {
		namespace = ""
	}
	return namespace
}

// named returns the candidates of the locks that match a name. The name can be the name of the lock
// or of a workload, with or without the namespace.
func named(candidates []Candidate, name string) []Candidate {
	return sharingALock(candidates, func(c Candidate) bool { return isOneOf(name, c.Namespace, c.Lock, c.Workload) })
}

// sharingALock returns all candidates of the locks in which one candidate matches.
func sharingALock(candidates []Candidate, matches func(Candidate) bool) []Candidate {
	locks := map[string]bool{}
	for _, c := range candidates {
		if matches(c) {
			locks[c.Lock] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool { return !locks[c.Lock] })
}

// LockNames returns the names of the candidates' locks, without duplicates.
func LockNames(candidates []Candidate) []string {
	var locks []string
	for _, c := range candidates {
		locks = append(locks, c.Lock)
	}
	slices.Sort(locks)
	return slices.Compact(locks)
}

// maxNear is how many similar names an error has.
const maxNear = 3

// near returns the locks whose names are similar, the most similar one first. It compares the part
// after the last slash.
func near(candidates []Candidate, name string) []string {
	last := func(name string) string { return name[strings.LastIndex(name, "/")+1:] }
	difference := map[string]int{}
	for _, c := range candidates {
		d := levenshtein.ComputeDistance(last(name), last(c.Lock))
		if d <= max(2, len(last(name))/3) {
			difference[c.Lock] = d
		}
	}
	locks := slices.SortedFunc(maps.Keys(difference), func(a, b string) int {
		return cmp.Or(difference[a]-difference[b], strings.Compare(a, b))
	})
	return locks[:min(len(locks), maxNear)]
}
