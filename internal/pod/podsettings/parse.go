package podsettings

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// Installation has the settings of one installation of podlease.
type Installation struct {
	// Defaults are values by key for Pods that do not set the key (see [Key.Chart]).
	Defaults map[string]string
	// Quorums are the names of the configured Redis quorums.
	Quorums []string
	// Quarantine is the quarantine of all sidecars. With nil, the default of the sidecar's flag
	// applies; zero turns the quarantine off.
	Quarantine *time.Duration
	// CrossNamespaceLocks allows locks that begin with [annotations.SharedLocks].
	CrossNamespaceLocks bool
	// RestartAllContainers means that the cluster supports the restart rule of that name, which needs
	// Kubernetes 1.36 or later.
	RestartAllContainers bool
	// RoleLabel is the key of the role label; empty means [annotations.Role].
	RoleLabel string
}

// Metadata is the metadata of a Pod or a Pod template.
type Metadata struct {
	Namespace   string
	Annotations map[string]string
	Labels      map[string]string
	// Path is the path of the metadata in its object, for messages; nil means "metadata".
	Path *field.Path
}

// Set has the settings of one Pod. The Pod's values have priority over the installation's defaults,
// and those over the built-in defaults.
type Set struct {
	// Lock is empty if the Pod does not name a lock.
	Lock         string
	Quorum       string
	AppHealth    string
	AppContainer string // empty if the Pod does not name a container
	Readiness    string
	OnLoss       string
	Wait         string
	RunID        string // empty if the Pod's work may run any number of times
	Fencing      string
	// HTTPPort is the read-only port; the control port is the next one.
	HTTPPort    int32
	CPU, Memory resource.Quantity
	Timing      timing.Times

	ForwardCPU, ForwardMemory resource.Quantity

	values map[string]string
}

// Value returns the value of a key, so that a setting needs no field of its own.
func (s *Set) Value(key string) string { return ValueIn(s.values, key) }

// Given reports whether the Pod or the installation sets a key.
func (s *Set) Given(key string) bool {
	_, ok := s.values[key]
	return ok
}

// Flags returns the sidecar's flags that the Pod or the installation sets, in the order of the
// documentation.
func (s *Set) Flags() []string {
	var out []string
	for _, k := range table {
		if v, ok := s.values[k.Name]; ok && k.Flag != "" {
			out = append(out, "--"+k.Flag+"="+v)
		}
	}
	return out
}

// Wanted reports whether a Pod asks for the sidecar: with a mode, or with podlease.io/inject as an
// annotation or a label. If one of these two is "false", the Pod gets no sidecar. Any value that is
// not allowed is an error. The chart repeats this rule for the API server, in _kept.tpl.
func Wanted(m Metadata) (bool, field.ErrorList) {
	key := mustFind(annotations.Inject)
	var errs field.ErrorList
	if m.Annotations[annotations.Inject] == annotations.False || m.Labels[annotations.Inject] == annotations.False {
		return false, nil
	}

	mode, wanted := m.Annotations[annotations.Mode]
	if names := modeNames(); wanted && !slices.Contains(names, mode) {
		errs = append(errs, field.NotSupported(m.at(annotations.Mode), shorten(mode), names))
	}

	for _, at := range []struct {
		where  string
		values map[string]string
	}{{"annotations", m.Annotations}, {"labels", m.Labels}} {
		v, ok := at.values[annotations.Inject]
		if !ok {
			continue
		}
		if key.Check(v) != nil {
			errs = append(errs, field.NotSupported(m.path().Child(at.where).Key(annotations.Inject), shorten(v), key.Values))
		}
		wanted = wanted || v == annotations.True
	}
	return wanted, errs
}

// Parse checks the metadata of a Pod that asks for the sidecar, and returns its settings and
// warnings. The annotations must already have the [ModeDefaults]. If there are errors, the set is
// incomplete or nil.
func Parse(m Metadata, inst Installation) (*Set, []string, field.ErrorList) {
	p := parser{Metadata: m, inst: inst, values: map[string]string{}}
	p.collect()
	if len(p.errs) > 0 {
		return nil, Unknown(m, inst), p.errs
	}
	set := p.build()
	p.checkReferences(set)
	p.checkTiming(set)
	p.checkLoss(set)
	p.checkForwarder()
	p.applyPriority()
	return set, append(Unknown(m, inst), p.warnings...), p.errs
}

// Ignored returns a warning for each setting without effect on a Pod that does not ask for the
// sidecar.
func Ignored(m Metadata, inst Installation) []string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(m.Annotations)) {
		if k, ok := Find(name); ok && k.Author != Podlease && name != annotations.Inject {
			out = append(out, fmt.Sprintf("%s does nothing without %s: \"true\" or %s",
				name, annotations.Inject, annotations.Mode))
		}
	}
	return append(out, Unknown(m, inst)...)
}

type parser struct {
	Metadata
	inst     Installation
	values   map[string]string // set by the Pod or the installation
	warnings []string
	errs     field.ErrorList
}

func (m Metadata) path() *field.Path {
	if m.Path == nil {
		return field.NewPath("metadata")
	}
	return m.Path
}

func (m Metadata) at(key string) *field.Path { return m.path().Child("annotations").Key(key) }

// collect collects the values, and checks each of them.
func (p *parser) collect() {
	for _, k := range table {
		if k.Author == Podlease {
			continue
		}
		if v, ok := p.inst.Defaults[k.Name]; ok && v != "" && k.Chart != "" {
			p.values[k.Name] = v
		}
		v, given := p.Annotations[k.Name]
		if !given {
			continue
		}
		p.values[k.Name] = v
		if err := k.Check(v); err != nil {
			p.errs = append(p.errs, p.wrong(k, v, err))
		}
	}
}

func (p *parser) wrong(k Key, v string, err error) *field.Error {
	if k.Values != nil {
		return field.NotSupported(p.at(k.Name), shorten(v), k.Values)
	}
	return field.Invalid(p.at(k.Name), shorten(v), err.Error())
}

// shorten bounds the size of a message, because an annotation can have 256 KB.
func shorten(v string) string {
	if len(v) <= maxValue {
		return v
	}
	return strings.ToValidUTF8(v[:maxValue], "") + "…"
}

func (p *parser) build() *Set {
	if p.values[annotations.OnLoss] == annotations.OnLossRestart {
		p.applyRestartDefaults()
	}
	port, _ := strconv.ParseInt(p.value(annotations.HTTPPort), 10, 32)
	return &Set{
		Lock:         p.values[annotations.Lock],
		Quorum:       p.value(annotations.Quorum),
		AppHealth:    p.value(annotations.AppHealth),
		AppContainer: p.values[annotations.AppContainer],
		Readiness:    p.value(annotations.Readiness),
		OnLoss:       p.value(annotations.OnLoss),
		Wait:         p.value(annotations.Wait),
		RunID:        p.values[annotations.RunID],
		Fencing:      p.value(annotations.Fencing),
		HTTPPort:     int32(port),
		CPU:          p.quantity(annotations.CPU),
		Memory:       p.quantity(annotations.Memory),
		Timing:       p.times().Times(),
		values:       p.values,

		ForwardCPU: p.quantity(annotations.ForwardCPU), ForwardMemory: p.quantity(annotations.ForwardMemory),
	}
}

func (p *parser) value(key string) string { return ValueIn(p.values, key) }

// quantity parses a value. The Pod's value was checked, but that of the installation may be wrong:
// then the built-in default applies.
func (p *parser) quantity(key string) resource.Quantity {
	q, err := resource.ParseQuantity(p.value(key))
	if err != nil {
		return resource.MustParse(mustFind(key).Builtin)
	}
	return q
}

func (p *parser) given(key string) bool {
	_, ok := p.Annotations[key]
	return ok
}

// checkReferences checks that the quorum exists, and that the Pod may use the lock's namespace.
func (p *parser) checkReferences(s *Set) {
	if !slices.Contains(p.inst.Quorums, s.Quorum) {
		p.errs = append(p.errs, field.NotSupported(p.at(annotations.Quorum), s.Quorum, p.inst.Quorums))
	}
	shared := p.inst.CrossNamespaceLocks && strings.HasPrefix(s.Lock, annotations.SharedLocks)
	if s.Lock == "" || shared || strings.HasPrefix(s.Lock, p.Namespace+"/") {
		return
	}
	p.errs = append(p.errs, field.Invalid(p.at(annotations.Lock), s.Lock, fmt.Sprintf(
		"must begin with the Pod's namespace, for example %q; with locks.crossNamespace=true in the chart, "+
			"several namespaces can share a lock such as %q",
		p.Namespace+"/"+lastPart(s.Lock), annotations.SharedLocks+lastPart(s.Lock))))
}

func lastPart(lock string) string { return lock[strings.LastIndex(lock, "/")+1:] }

func (p *parser) checkLoss(s *Set) {
	if s.OnLoss == annotations.OnLossRestart && !p.inst.RestartAllContainers {
		p.errs = append(p.errs, field.Invalid(p.at(annotations.OnLoss), s.OnLoss,
			`needs Kubernetes 1.36 or later; allowed here: "none", "exit", "exec"`))
	}
	if s.OnLoss != annotations.OnLossExec && s.RunID != "" {
		p.errs = append(p.errs, field.Invalid(p.at(annotations.RunID), s.RunID, fmt.Sprintf(
			"needs %s: %q, because only podlease exec notices that the work has succeeded",
			annotations.OnLoss, annotations.OnLossExec)))
	}
	for _, key := range []string{annotations.Wait, annotations.Command, annotations.StopSignal, annotations.Standbys} {
		if s.OnLoss != annotations.OnLossExec && p.given(key) {
			p.warnings = append(p.warnings, fmt.Sprintf("%s does nothing without %s: %q",
				key, annotations.OnLoss, annotations.OnLossExec))
		}
	}
}

func (p *parser) checkForwarder() {
	for _, key := range []string{annotations.ForwardWait, annotations.ForwardCPU, annotations.ForwardMemory} {
		if p.given(key) && !p.given(annotations.Forward) {
			p.warnings = append(p.warnings, fmt.Sprintf("%s does nothing without %s", key, annotations.Forward))
		}
	}
}

// applyPriority replaces a positive priority, which a stored workload may have.
func (p *parser) applyPriority() {
	if n, err := strconv.Atoi(p.values[annotations.Priority]); err == nil {
		p.values[annotations.Priority] = strconv.Itoa(timing.Priority(n).Effective())
		p.warnings = append(p.warnings, timing.Priority(n).Warnings()...)
	}
}

// QuorumOf returns the quorum of a Pod with these annotations.
func QuorumOf(given map[string]string) string { return ValueIn(given, annotations.Quorum) }

// ValueIn returns the value of a key in a Pod's annotations, or else its [Key.Builtin].
func ValueIn(given map[string]string, key string) string {
	if v, ok := given[key]; ok {
		return v
	}
	return mustFind(key).Builtin
}
