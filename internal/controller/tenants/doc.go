// Package tenants gives each namespace with injected Pods the rights and the Redis credentials that
// its sidecars need, and removes them when nothing needs them.
package tenants
