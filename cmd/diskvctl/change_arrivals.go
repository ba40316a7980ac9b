package main

import (
	"context"
	"fmt"
	"slices"

	"diskv/kv"
	"diskv/shard"
)

// The newest config may give a group shards that have not arrived yet. They will take its memory and its disks before those of
// the next change do, so two moves that each fit alone would get stuck. A plan therefore asks all groups which shards they hold.

// probedGroup is a group with the INFO of its members.
type probedGroup struct {
	id      shard.GroupID
	members []member
}

// probeHolders probes the groups of two configs, and those that have left but are not drained.
func (a *app) probeHolders(ctx context.Context, before, after *shard.Config) []probedGroup {
	listed := slices.Concat(after.Groups, before.Groups) // the newer addresses first
	states, _ := a.masters.Groups(ctx)                   // the change itself reports a failure of the shardmasters
	for _, g := range states {
		if g.Leaving && !g.Drained && !g.Forfeited {
			listed = append(listed, shard.Group{ID: g.ID, Servers: g.Servers})
		}
	}
	var groups []shard.Group
	for _, g := range listed {
		if !slices.ContainsFunc(groups, func(known shard.Group) bool { return known.ID == g.ID }) {
			groups = append(groups, g)
		}
	}
	return parallel(len(groups), func(i int) probedGroup { return probedGroup{groups[i].ID, a.probe(ctx, groups[i].Servers)} })
}

// measure returns the sizes of a group, by its leader if that answers. It returns nil if no member tells them.
func (a *app) measure(ctx context.Context, g probedGroup) *groupSizes {
	var asked []member
	for _, m := range g.members {
		if m.role() == "leader" {
			asked = slices.Insert(asked, 0, m)
		} else if m.err == nil {
			asked = append(asked, m)
		}
	}
	for _, m := range asked {
		if sizes := a.askSizes(ctx, m.address); sizes != nil {
			sizes.disks = disksOf(g.members)
			sizes.heap = heapUseOf(g.members)
			return sizes
		}
	}
	return nil
}

// awaitedShard is a shard on its way to a group.
type awaitedShard struct {
	from     shard.GroupID
	received kv.ShardSize
}

// countFrozen adds each frozen shard to the shards of its source, unless it has arrived. A source keeps it until its whole move is over.
func countFrozen(sizes map[shard.GroupID]*groupSizes) {
	for _, g := range sizes {
		if g == nil {
			continue
		}
		for id, awaited := range g.awaited {
			source := sizes[awaited.from]
			if source == nil {
				continue
			}
			if frozen, found := source.frozen[id]; found {
				source.shards[id] = frozen
			}
		}
	}
}

// warnOfUncheckedMoves names each group of some moves that answers, but tells no sizes.
func (a *app) warnOfUncheckedMoves(groups []probedGroup, sizes map[shard.GroupID]*groupSizes, moves []move) {
	for _, g := range groups {
		answers := slices.ContainsFunc(g.members, func(m member) bool { return m.err == nil })
		takesPart := slices.ContainsFunc(moves, func(m move) bool { return m.From != 0 && (m.From == g.id || m.To == g.id) })
		if answers && takesPart && sizes[g.id] == nil {
			a.Warnf("group %d tells no sizes, so nothing checks that the shards fit, and one that does not fit "+
				"stays out of service: compare used_memory of the old group with the free memory of the new one", g.id)
		}
	}
}

// warnOfUnknownSizes names the first shard that a change sends on while it comes from a group that tells no sizes. It returns
// an error if there is one.
func (a *app) warnOfUnknownSizes(sizes map[shard.GroupID]*groupSizes, before, after *shard.Config) error {
	for id := range shard.ID(shard.Count) {
		if before.Owner[id] == after.Owner[id] {
			continue
		}
		if from := silentSource(sizes, id, before.Owner[id]); from != 0 {
			a.Warnf("shard %d is still on its way from group %d, which does not tell its size", id, from)
			return fmt.Errorf("nothing was changed, because shard %d may not fit into group %d: wait until it has arrived from group %d (--force overrides)", id, after.Owner[id], from)
		}
	}
	return nil
}

// silentSource follows the way of an awaited shard back from its owner. It returns the group without sizes at which that ends, or 0.
func silentSource(sizes map[shard.GroupID]*groupSizes, id shard.ID, owner shard.GroupID) shard.GroupID {
	g := sizes[owner]
	for range len(sizes) { // the way of a shard that returns is a circle
		if g == nil || g.holds(id) {
			break
		}
		from := g.awaited[id].from
		g = sizes[from]
		if g == nil {
			return from
		}
	}
	return 0
}

// holders returns the group that has the keys of each shard. Until a move is over, that is not its owner.
func holders(sizes map[shard.GroupID]*groupSizes, c *shard.Config) [shard.Count]shard.GroupID {
	held := c.Owner
	for group, g := range sizes {
		if g == nil {
			continue
		}
		for id := range g.shards {
			if id < shard.Count && !sizes[held[id]].holds(id) {
				held[id] = group
			}
		}
	}
	return held
}

// holds reports whether the group has the keys of a shard. g may be nil.
func (g *groupSizes) holds(id shard.ID) bool {
	if g == nil {
		return false
	}
	_, found := g.shards[id]
	return found
}

// arrival is the size of the shards that a group has yet to receive.
type arrival struct {
	kv.ShardSize
	earlier int64   // the part of Whole that earlier changes send
	weighed float64 // Whole, with each shard times the [heapUse.weight] of its source
}

// arrivals returns the arrival of each group that gets shards from others in a change, and has told its sizes.
func arrivals(sizes map[shard.GroupID]*groupSizes, before, after *shard.Config) map[shard.GroupID]*arrival {
	sums := map[shard.GroupID]*arrival{}
	for _, m := range movesBetween(before, after) {
		if sizes[m.From] != nil && sizes[m.To] != nil {
			sums[m.To] = &arrival{}
		}
	}
	held := holders(sizes, before)
	for id := range shard.ID(shard.Count) {
		source := sizes[held[id]]
		if source == nil {
			continue
		}
		// A shard passes through its present owner, also if this change sends it on.
		owner, next := before.Owner[id], after.Owner[id]
		if sum := sums[owner]; sum != nil && owner != held[id] {
			rest := sizes[owner].yetToReceive(id, source)
			sum.add(rest, source)
			sum.earlier += rest.Whole
		}
		if sum := sums[next]; sum != nil && next != owner && next != held[id] {
			sum.add(sizes[next].yetToReceive(id, source), source)
		}
	}
	return sums
}

// yetToReceive returns the size of a shard of a source, without the part that takes this group's memory already.
func (g *groupSizes) yetToReceive(id shard.ID, source *groupSizes) kv.ShardSize {
	size, received := source.shards[id], g.awaited[id].received
	return kv.ShardSize{Whole: max(size.Whole-received.Whole, 0), Resident: max(size.Resident-received.Resident, 0)}
}

func (a *arrival) add(size kv.ShardSize, source *groupSizes) {
	a.Whole += size.Whole
	a.Resident += size.Resident
	a.weighed += float64(size.Whole) * source.heap.weight()
}
