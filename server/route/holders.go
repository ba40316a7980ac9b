package route

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/shard"
	"diskv/shard/master"
	"diskv/shard/migrate"
)

// A group's state knows only the moves in which it takes part. It would place any other shard at its owner in the config, although
// the source may serve it for hours, and may have left the config. Cluster clients would then skip that source in SCAN and FLUSHALL,
// and PUBLISH would miss its subscribers. So while a move lasts, each member asks the other groups which shards they serve.
// The answers only direct commands elsewhere. What a group serves still follows from its log alone.

// holding is the last answer of another group. It outlasts a silence, as a dead leader keeps its shards in the slot map.
type holding struct {
	group  shard.Group // with its newest addresses
	served []byte      // the reply to DISKV.SERVED
}

func (h holding) has(id shard.ID) bool { return h.served[id/8]&(0x80>>(id%8)) != 0 }

// lastingRounds is the number of rounds of findLeaders after which a move counts as lasting. The config is the better guess for a shorter one.
const lastingRounds = 2

// place sets Placed in the draft of a view. The own state has precedence over all holdings, and a later holding over an earlier one.
func (v *View) place() {
	v.Placed = v.logged
	if v.logged == nil || len(v.holdings) == 0 {
		return
	}
	c := &shard.Config{Num: v.logged.Num, Lineage: v.logged.Lineage, Owner: v.logged.Owner, Groups: slices.Clone(v.logged.Groups)}
	for _, h := range v.holdings {
		for id := range shard.ID(shard.Count) {
			if h.has(id) && (v.shards == nil || v.shards[id] == kv.Elsewhere || v.shards[id] == kv.Awaited) {
				c.Owner[id] = h.group.ID
			}
		}
	}
	readdressed := false
	for _, h := range v.holdings {
		i := slices.IndexFunc(c.Groups, func(g shard.Group) bool { return g.ID == h.group.ID })
		switch {
		case i < 0 && c.Held(h.group.ID) > 0:
			addGroup(c, h.group)
		case i >= 0 && !slices.Equal(c.Groups[i].Servers, h.group.Servers): // a group takes no config while it awaits shards
			c.Groups[i] = h.group
			readdressed = true
		}
	}
	if readdressed || c.Owner != v.logged.Owner {
		v.Placed = c
	}
}

// corrects reports whether the holding of a group has given it a shard that the own state places elsewhere.
func (v *View) corrects(group shard.GroupID) bool {
	for id := range shard.Count {
		if v.Placed.Owner[id] == group && v.logged.Owner[id] != group {
			return true
		}
	}
	return false
}

// findHolders asks all other groups for their shards while a move lasts, and forgets the answers afterwards.
func (rt *Router) findHolders(ctx context.Context) {
	rt.renewHoldings(ctx, rt.unsettledRounds.Load() >= lastingRounds)
}

// findSilentHolders looks for the other groups of a move at their newest addresses, if one of them does not answer, and findHolders
// has yet to do that. After a restart, the slot map would otherwise name machines that are long gone, and node-redis waits for them for ever.
func (rt *Router) findSilentHolders() {
	v, rounds := rt.View(), rt.unsettledRounds.Load()
	silent := func(g shard.Group) bool { return g.ID != v.group && v.Leaders[g.ID] == "" }
	if len(v.Moving) == 0 || rounds > lastingRounds+1 || !slices.ContainsFunc(v.Placed.Groups, silent) {
		return
	}
	rt.unsettledRounds.Store(max(rounds, lastingRounds)) // or findHolders would forget the answers
	ctx, cancel := context.WithTimeout(rt.ctx, leadersInterval)
	defer cancel()
	rt.renewHoldings(ctx, true)
	rt.askForLeaders(ctx, false)
}

func (rt *Router) renewHoldings(ctx context.Context, lasting bool) {
	v := rt.View()
	var groups []shard.Group
	if v.Placed != nil && lasting && !rt.opts.NoExamination {
		groups = rt.possibleHolders(ctx, v)
	}
	unlisted := func(h holding) bool {
		return !slices.ContainsFunc(groups, func(g shard.Group) bool { return g.ID == h.group.ID })
	}
	if slices.ContainsFunc(v.holdings, unlisted) {
		rt.replaceHoldings(unlisted)
	}
	var asking sync.WaitGroup
	for _, g := range groups {
		if g.ID == v.group {
			continue
		}
		asking.Go(func() {
			reply, err := rt.queryLinks.ask(ctx, rt.reach(g), [][]byte{[]byte("DISKV.SETTLED")})
			r, _, ok := migrate.ReadReport(reply)
			if err == nil && ok && r.Group == g.ID && r.Lineage == v.logged.Lineage {
				rt.askHolder(ctx, g, r.Leader)
			}
		})
	}
	asking.Wait()
}

// possibleHolders returns the groups that may serve shards. Only the shardmasters know those that have left, or were forfeited.
func (rt *Router) possibleHolders(ctx context.Context, v *View) (groups []shard.Group) {
	masters := rt.Shardmasters()
	switch {
	case rt.opts.Shardmaster():
		masters = []string{rt.addr}
	case rt.identities.of(0).current == 0: // they may be those of another cluster
		return v.Placed.Groups
	}
	ctx, cancel := context.WithTimeout(ctx, standingTimeout)
	defer cancel()
	reply, err := rt.queryLinks.ask(ctx, masters, [][]byte{[]byte(master.Name), []byte("GROUPS")})
	if err != nil || reply.Kind != resp.KindArray {
		return v.Placed.Groups
	}
	const firstAddress = 5 // in a row, which begins with the number and the standing
	for _, row := range reply.Elems {
		if len(row.Elems) <= firstAddress || string(row.Elems[1].Str) == "forfeited" {
			continue
		}
		g := shard.Group{ID: shard.GroupID(row.Elems[0].Int)}
		for _, address := range row.Elems[firstAddress:] {
			g.Servers = append(g.Servers, string(address.Str))
		}
		groups = append(groups, g)
	}
	return groups
}

// confirmHolders asks the groups again whose answers correct the slot map. A client keeps that map, so it must not show a move that has just ended.
func (rt *Router) confirmHolders() {
	v := rt.View()
	if v.Placed == v.logged {
		return
	}
	ctx, cancel := context.WithTimeout(rt.ctx, servesTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, h := range v.holdings {
		if v.corrects(h.group.ID) {
			asking.Go(func() { rt.askHolder(ctx, h.group, v.Leaders[h.group.ID]) })
		}
	}
	asking.Wait()
}

// askHolder publishes the shards that the leader of a group serves. An empty address means that the leader is unknown.
func (rt *Router) askHolder(ctx context.Context, g shard.Group, leader string) {
	if leader == "" {
		return
	}
	reply, err := rt.queryLinks.call(ctx, leader, [][]byte{[]byte("DISKV.SERVED")})
	if err != nil || reply.Kind != resp.KindBulk || len(reply.Str) != shard.Count/8 {
		return
	}
	same := func(h holding) bool {
		return h.group.ID == g.ID && bytes.Equal(h.served, reply.Str) && slices.Equal(h.group.Servers, g.Servers)
	}
	if !slices.ContainsFunc(rt.View().holdings, same) {
		rt.replaceHoldings(func(h holding) bool { return h.group.ID == g.ID }, holding{group: g, served: bytes.Clone(reply.Str)})
	}
}

// replaceHoldings publishes a view without the outdated holdings, and with the fresh ones.
func (rt *Router) replaceHoldings(outdated func(holding) bool, fresh ...holding) {
	_ = rt.node.Do(func(*replica.Replica) {
		next := *rt.View()
		next.holdings = append(slices.DeleteFunc(slices.Clone(next.holdings), outdated), fresh...)
		next.place()
		rt.replace(next)
	})
}
