package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/internal/health"
	"diskv/kv"
	"diskv/shard"
)

// Nobody serves a shard while it moves, and a shard that does not fit into its receiver holds up all later changes. So the
// plan of a change asks the groups for the sizes of their large shards.

const (
	// moveThroughput in bytes per second is about that of a network with 1 Gbit/s.
	moveThroughput = 100 << 20
	// longPause is the shortest time away that a plan names.
	longPause = time.Second
)

// largeShard is a moving shard that does not fit into its receiver, or would be away for long.
type largeShard struct {
	Shard   shard.ID      `json:"shard"`
	To      shard.GroupID `json:"to"`
	Bytes   int64         `json:"bytes"`
	Seconds float64       `json:"seconds_away"`
	Lacking int64         `json:"lacking_bytes,omitempty"`
}

// groupSizes is the reply of DISKV.SHARDSIZES.
type groupSizes struct {
	free   kv.ShardSize
	shards map[shard.ID]kv.ShardSize
}

// askSizes returns the sizes of a group, or nil if no member tells them. Releases before 0.6 do not.
func (a *app) askSizes(ctx context.Context, g shard.Group) *groupSizes {
	for _, address := range g.Servers {
		request, cancel := context.WithTimeout(ctx, probeTimeout)
		v, err := a.client.Ask(request, address, "DISKV.SHARDSIZES")
		cancel()
		if err != nil || len(v.Elems)%3 != 2 {
			continue
		}
		sizes := &groupSizes{free: kv.ShardSize{Whole: v.Elems[0].Int, Resident: v.Elems[1].Int}, shards: map[shard.ID]kv.ShardSize{}}
		for row := range slices.Chunk(v.Elems[2:], 3) {
			sizes.shards[shard.ID(row[0].Int)] = kv.ShardSize{Whole: row[1].Int, Resident: row[2].Int}
		}
		return sizes
	}
	return nil
}

// largeShards returns those of a change, by their numbers.
func (a *app) largeShards(ctx context.Context, before, after *shard.Config) (all []largeShard) {
	known := map[shard.GroupID]*groupSizes{}
	sizesOf := func(c *shard.Config, id shard.GroupID) *groupSizes {
		if _, asked := known[id]; !asked {
			g, _ := c.Group(id)
			known[id] = a.askSizes(ctx, g)
		}
		return known[id]
	}
	for id := range shard.ID(shard.Count) {
		from, to := before.Owner[id], after.Owner[id]
		if from == to || sizesOf(before, from) == nil {
			continue
		}
		size := sizesOf(before, from).shards[id]
		one := largeShard{Shard: id, To: to, Bytes: size.Whole, Seconds: float64(size.Whole) / moveThroughput}
		if receiver := sizesOf(after, to); receiver != nil {
			one.Lacking = size.Lacking(receiver.free)
		}
		if one.Lacking > 0 || one.Seconds > longPause.Seconds() {
			all = append(all, one)
		}
	}
	return all
}

// warnOfPauses lists some large shards. It returns an error if one of them does not fit.
func (a *app) warnOfPauses(all []largeShard) (misfit error) {
	for _, s := range all {
		if s.Lacking == 0 {
			a.Warnf("shard %d has %s, so its commands wait for about %.1f s, if it moves at %s/s", s.Shard, cli.Size(s.Bytes), s.Seconds, cli.Size(moveThroughput))
			continue
		}
		a.Warnf("shard %d has %s, and group %d lacks %s of memory for it", s.Shard, cli.Size(s.Bytes), s.To, cli.Size(s.Lacking))
		misfit = fmt.Errorf("nothing was changed, because shard %d does not fit into group %d: raise its maxmemory or --max-memory, or delete keys (--force overrides)", s.Shard, s.To)
	}
	return misfit
}

// warnOfClusterClients warns if one of some members hides a change from the cluster clients that use it.
func (a *app) warnOfClusterClients(ctx context.Context, addresses []string) {
	for _, m := range a.probe(ctx, addresses) {
		if health.ReadInfo(m.info).Shards.HidesMap {
			a.Warnf("%s %s. %s: diskvctl --addr %[1]s %[4]s", m.address, health.HiddenMap, health.ShowMap, health.EndForwarding)
			return
		}
	}
}
