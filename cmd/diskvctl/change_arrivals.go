package main

import (
	"context"
	"slices"

	"diskv/internal/health"
	"diskv/internal/redis/resp"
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
			sizes.readTransit(m, a.indexBytes(ctx, m.address))
			sizes.disks = disksOf(g.members)
			sizes.heap = heapUseOf(g.members)
			return sizes
		}
	}
	return nil
}

// indexBytes returns the memory of a member's search indexes, or 0 without an answer. Plain INFO lacks it.
func (a *app) indexBytes(ctx context.Context, address string) int64 {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	v, _ := a.client.Ask(ctx, address, "INFO", "search")
	search := member{info: resp.InfoFields(v.Str)}
	return int64(search.number("search_used_memory_indexes"))
}

// transit describes the part of a group in the moves that are under way.
type transit struct {
	gives, awaits bool
	// unserved estimates the bytes of its frozen and its half-received shards. No group tells the sizes of those.
	unserved int64
}

// readTransit takes the transit from the INFO of the member that has told the sizes.
func (g *groupSizes) readTransit(m member, indexBytes int64) {
	memory := health.ReadInfo(m.info).Memory
	unserved := memory.Used - memory.Scripts - indexBytes
	for _, size := range g.shards {
		unserved -= size.Whole
	}
	g.transit = transit{gives: m.number("migrations_outgoing") > 0, awaits: m.number("shards_awaited") > 0, unserved: max(unserved, 0)}
}

// frozenFor estimates the bytes of frozen shards that a group has yet to receive. It counts those for other receivers too.
func frozenFor(to shard.GroupID, sizes map[shard.GroupID]*groupSizes) (bytes int64) {
	own := sizes[to].transit
	if !own.awaits {
		return 0
	}
	for id, g := range sizes {
		if id != to && g != nil && g.transit.gives {
			bytes += g.transit.unserved
		}
	}
	if !own.gives {
		bytes -= own.unserved // that part takes its memory already
	}
	return max(bytes, 0)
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

// holds reports whether the group serves keys of a shard. g may be nil.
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
			frozen := frozenFor(m.To, sizes)
			sums[m.To] = &arrival{ShardSize: kv.ShardSize{Whole: frozen}, earlier: frozen, weighed: float64(frozen)}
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
			sum.add(source, id)
			sum.earlier += source.shards[id].Whole
		}
		if sum := sums[next]; sum != nil && next != owner && next != held[id] {
			sum.add(source, id)
		}
	}
	return sums
}

func (a *arrival) add(source *groupSizes, id shard.ID) {
	a.Whole += source.shards[id].Whole
	a.Resident += source.shards[id].Resident
	a.weighed += float64(source.shards[id].Whole) * source.heap.weight()
}
