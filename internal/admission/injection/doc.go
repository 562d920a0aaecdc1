// Package injection adds the podlease sidecar to a Pod. Its functions are pure: they get a Pod and
// the settings of an installation, and return a changed copy, with reasons, warnings or a refusal.
// They make no network calls, read no clock, and never change their arguments.
//
// The API server may call several injectors in any order, and each of them more than once. Inject
// therefore finds its own containers and volumes by name, and replaces them: Inject(Inject(p))
// equals Inject(p) (istio/istio#25931, istio/istio#54562).
package injection
