package doctor

import (
	"fmt"
	"slices"

	"github.com/podlease/podlease/internal/cli/cluster"
)

func filter(members []cluster.Member, keep func(cluster.Member) bool) []cluster.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m cluster.Member) bool { return !keep(m) })
}

func all(members []cluster.Member, is func(cluster.Member) bool) bool {
	return !slices.ContainsFunc(members, func(m cluster.Member) bool { return !is(m) })
}

func idsOf(members []cluster.Member) []string {
	ids := make([]string, len(members))
	for i, m := range members {
		ids[i] = m.ID()
	}
	return ids
}

// describe names a few members, each with its reason.
func describe(members []cluster.Member, reason func(cluster.Member) string) string {
	texts := make([]string, len(members))
	for i, m := range members {
		texts[i] = fmt.Sprintf("%s (%s)", m.ID(), reason(m))
	}
	return some(texts)
}

// groupBy keeps the order within each group.
func groupBy[T any](items []T, key func(T) string) map[string][]T {
	groups := map[string][]T{}
	for _, item := range items {
		groups[key(item)] = append(groups[key(item)], item)
	}
	return groups
}
