package route

import (
	"cmp"
	"slices"

	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
	"diskv/shard"
	"diskv/shard/migrate"
)

// placement follows the migrations of a group for its views. Only the event loop calls its methods.
type placement struct {
	router  *Router
	store   *kv.Store // source of state
	version uint64    // version of state
	state   kv.Migration
	shown   bool // the published view matches state
}

// observe updates state if it has changed.
func (m *placement) observe(store *kv.Store) {
	if v := store.Shards().Version(); m.version != v || m.store != store {
		m.store = store
		m.version = v
		m.state = store.Migration()
		m.shown = false
		m.router.cut.Store(nil)
	}
}

// describe adds the service and the place of the shards to a view if the state has changed.
func (m *placement) describe(store *kv.Store, v *View) {
	m.observe(store)
	if m.shown {
		return
	}
	m.shown = true
	if !store.Sharded() {
		v.Service = paxos.ServicePlain
		v.Shardmasters = nil
		v.logged = nil
		v.shards = nil
		v.Moving = nil
		return
	}
	v.Service, v.logged, v.shards = paxos.ServiceSharded, m.placed(), new([shard.Count]kv.ShardState)
	v.Shardmasters = m.router.opts.Shardmasters
	if len(v.Shardmasters) == 0 {
		v.Shardmasters = store.Shardmasters()
	}
	for id := range shard.ID(shard.Count) {
		v.shards[id] = store.Shards().ShardState(id)
	}
	v.Moving = moving(store)
}

// moving returns [View.Moving].
func moving(store *kv.Store) (ids []shard.ID) {
	var kept [shard.Count]bool
	for id := range store.Shards().Kept {
		kept[id] = true
	}
	for id := range shard.ID(shard.Count) {
		if state := store.Shards().ShardState(id); state == kv.Awaited || state == kv.Leaving || state == kv.Elsewhere && kept[id] {
			ids = append(ids, id)
		}
	}
	return ids
}

// placed returns the config with each moving shard at the group that serves it. A
// leaving shard is here, and an awaited shard is at its giver. A kept shard is at the
// group that has requested it. These groups may have left the config.
func (m *placement) placed() *shard.Config {
	h := &m.state
	if h.Config == nil || len(h.Incoming) == 0 && len(h.Outgoing) == 0 {
		return h.Config
	}
	c := &shard.Config{Num: h.Config.Num, Lineage: h.Config.Lineage, Owner: h.Config.Owner, Groups: slices.Clone(h.Config.Groups)}
	if slices.ContainsFunc(h.Outgoing, func(d kv.Departure) bool { return d.Waiting > 0 }) {
		addGroup(c, m.router.OwnGroup())
	}
	for _, in := range h.Incoming {
		addGroup(c, in.From)
	}
	for id, to := range m.store.Shards().Kept {
		if m.store.Shards().ShardState(id) == kv.Elsewhere {
			addGroup(c, to)
			c.Owner[id] = to.ID
		}
	}
	for id := range shard.ID(shard.Count) {
		switch m.store.Shards().ShardState(id) {
		case kv.Leaving:
			c.Owner[id] = h.Group
		case kv.Awaited:
			c.Owner[id] = m.store.Shards().AwaitedFrom(id)
		case kv.Held, kv.Served, kv.Elsewhere:
		}
	}
	return c
}

// addGroup adds a group to the draft of a config, unless that has it.
func addGroup(c *shard.Config, g shard.Group) {
	i, ok := slices.BinarySearchFunc(c.Groups, g.ID, func(g shard.Group, id shard.GroupID) int { return cmp.Compare(g.ID, id) })
	if !ok {
		c.Groups = slices.Insert(c.Groups, i, g)
	}
}

// Report describes the progress of a sharded group, and tells whether it serves a shard.
func (rt *Router) Report(id shard.ID) (report migrate.Report, serves bool, err error) {
	var h kv.Migration
	if err := rt.node.Do(func(r *replica.Replica) { h = node.StoreOf(r).Migration() }); err != nil {
		return report, false, err
	}
	v := rt.View()
	report = migrate.NewReport(h, rt.node.Dir().Cluster())
	report.Leads = v.Leading
	if v.Known {
		report.Leader = v.LeaderAddr
	}
	return report, v.shards != nil && v.shards[id].Serves(), nil
}
