package master

import (
	"cmp"
	"slices"

	"diskv/shard"
)

// balance distributes all shards evenly among the groups of c, with the fewest
// moves. The groups' sizes then differ by at most one. c must have a group.
//
// With n groups, each may keep Count/n shards. The Count%n largest groups may
// keep one more, so that no group gives away a shard without need. The surplus
// consists of the highest shards of a group. balance assigns the surplus and
// all unowned shards to the groups in order of their IDs, which keeps the
// ranges long.
func balance(c *shard.Config) {
	n := len(c.Groups)
	place := make(map[shard.GroupID]int, n)
	for i, g := range c.Groups {
		place[g.ID] = i
	}
	held := make([]int, n)
	for _, owner := range c.Owner {
		if i, ok := place[owner]; ok {
			held[i]++
		}
	}
	bySize := make([]int, n)
	for i := range bySize {
		bySize[i] = i
	}
	slices.SortStableFunc(bySize, func(a, b int) int { return cmp.Compare(held[b], held[a]) })
	target := make([]int, n)
	for rank, i := range bySize {
		target[i] = shard.Count / n
		if rank < shard.Count%n {
			target[i]++
		}
	}

	kept := make([]int, n)
	var free []int
	for id, owner := range c.Owner {
		if i, ok := place[owner]; ok && kept[i] < target[i] {
			kept[i]++
		} else {
			free = append(free, id)
		}
	}
	for i, g := range c.Groups {
		for ; kept[i] < target[i]; kept[i]++ {
			c.Owner[free[0]] = g.ID
			free = free[1:]
		}
	}
}
