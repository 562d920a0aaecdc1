//go:build !linux

package keeper

// Main does nothing, because podlease exec works only on Linux.
func Main() {}
