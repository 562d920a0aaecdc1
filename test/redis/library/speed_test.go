package library_test

import (
	"testing"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
)

// BenchmarkManyNames is for profiles. test/bench compares podlease with other libraries.
func BenchmarkManyNames(b *testing.B) {
	nodes := redistest.Cluster(b, 3)
	locker := open(b, nodes, redlock.Options{Quarantine: redislock.Off})
	b.ReportAllocs()
	b.ResetTimer()
	lockNames(b, locker, 64, 0, b.N)
	if b.N > 1 {
		info := nodes[0].Client().InfoMap(b.Context(), "all")
		b.Log("one node:", info.Item("Commandstats", "cmdstat_evalsha"), "user:", info.Item("CPU", "used_cpu_user"),
			"system:", info.Item("CPU", "used_cpu_sys"))
	}
}
