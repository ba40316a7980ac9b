package route

import (
	"cmp"
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
	"diskv/shard"
	"diskv/shard/migrate"
)

// shardMover drives a [migrate.Mover]. Only the event loop calls its methods.
type shardMover struct {
	groupRequests
	mover *migrate.Mover

	store   *kv.Store // source of state
	version uint64    // version of state
	state   kv.Migration
	shown   bool // the published view matches state
	problem string
	saidAt  time.Duration // time of the last report of problem

	clusterLevel release.Level // of the shardmasters; 0: not known
	limited      bool          // the replica waits for that level

	shared   uint64 // sum of the versions of the store's ledgers at the last step
	absences absences

	unsent    [][]byte // proposals of the last step
	uploading bool     // one of them goes through the log in pieces
}

func newShardMover(rt *Router) *shardMover {
	m := &shardMover{mover: migrate.New(migrate.Options{Group: shard.GroupID(rt.opts.Group)})}
	m.groupRequests = groupRequests{router: rt, due: true, answered: m.mover.Answered}
	return m
}

// movedShards is the token of the mover's proposals. The group's state shows their effect.
type movedShards struct{}

// observe updates state if it has changed.
func (m *shardMover) observe(store *kv.Store) {
	if v := store.MigrationVersion(); m.version != v || m.store != store {
		m.state, m.store, m.version = store.Migration(), store, v
		m.shown, m.due = false, true
		m.router.cut.Store(nil)
	}
}

// step runs the mover with the current state of the group.
func (m *shardMover) step(r *replica.Replica, now time.Duration) {
	m.observe(node.StoreOf(r))
	if !m.store.Sharded() {
		m.limited = false
		m.store.MisfitsCover(now) // starts its clock
		r.LimitLevel(0)           // --shardmasters may precede the conversion
		return
	}
	if !m.limited {
		m.limited = true
		r.LimitLevel(release.First) // until the cluster allows more
	}
	m.absences.observe(r, now)
	if v := m.store.ProgramsVersion() + m.store.SetupVersion(); v != m.shared {
		m.shared, m.due = v, true
	}
	if !m.propose(r) || !m.begins(now) {
		return
	}
	_, _, leading := r.Leader()
	if leading && m.state.Config == nil && (m.clusterLevel == 0 || !r.BeginAt(m.clusterLevel)) {
		return
	}
	used, limit := r.Memory()
	_, lowDisk := m.router.node.LowDisk()
	m.mover.Full(limit != 0 && used > limit || lowDisk && node.ValuesOnDisk(r))
	m.mover.SetLevel(r.Level())
	m.mover.SharePrograms(m.store)
	m.mover.CopySetups(m.store)
	if v := m.router.View(); v.changedMembers() {
		m.mover.SetAddresses(v.Addrs(v.Members.Voters))
	}
	out := m.mover.Step(now, leading, uint64(r.Identity().Cluster), m.state)
	m.report(now)
	for _, req := range out.Requests {
		m.send(req)
	}
	m.unsent = append(m.unsent, out.Propose...)
	m.propose(r)
}

// propose passes the proposals on in their order, and reports whether none is left. The mover
// rests during an upload, because it would take the chunk for lost and fetch it again.
func (m *shardMover) propose(r *replica.Replica) (done bool) {
	for len(m.unsent) > 0 && !m.uploading {
		command := m.unsent[0]
		m.unsent, m.uploading = slices.Delete(m.unsent, 0, 1), r.Splits(len(command))
		if m.uploading {
			r.Submit(m, command)
		} else {
			r.Propose(movedShards{}, command)
		}
	}
	return !m.uploading
}

// Finish takes the outcome of an upload.
func (m *shardMover) Finish(replica.Reply) { m.uploading, m.due = false, true }

func (m *shardMover) report(now time.Duration) {
	problem := m.mover.Problem()
	if problem == m.problem && (problem == "" || now < m.saidAt+problemInterval) {
		return
	}
	m.problem, m.saidAt = problem, now
	if problem != "" {
		m.router.node.Logger().Warn(problem)
	}
}

// problemInterval is the time between two reports of a lasting problem.
const problemInterval = 10 * time.Second

// describe adds the service and the place of the shards to a view if the state has changed.
func (m *shardMover) describe(store *kv.Store, v *View) {
	v.ClusterScope = store.ClusterScope()
	m.observe(store)
	if m.shown {
		return
	}
	m.shown = true
	if !store.Sharded() {
		v.Service = paxos.ServicePlain
		v.Shardmasters = nil
		v.Placed = nil
		v.shards = nil
		return
	}
	v.Service, v.Placed, v.shards = paxos.ServiceSharded, m.placed(), new([shard.Count]kv.ShardState)
	v.Shardmasters = m.router.opts.Shardmasters
	if len(v.Shardmasters) == 0 {
		v.Shardmasters = store.Shardmasters()
	}
	for id := range shard.ID(shard.Count) {
		v.shards[id] = store.ShardState(id)
	}
}

// placed returns the config with each moving shard at the group that serves it. A
// leaving shard is here, and an awaited shard is at its giver. A kept shard is at the
// group that has requested it. These groups may have left the config.
func (m *shardMover) placed() *shard.Config {
	h := &m.state
	if h.Config == nil || len(h.Incoming) == 0 && len(h.Outgoing) == 0 {
		return h.Config
	}
	c := &shard.Config{Num: h.Config.Num, Owner: h.Config.Owner, Groups: slices.Clone(h.Config.Groups)}
	add := func(g shard.Group) {
		i, ok := slices.BinarySearchFunc(c.Groups, g.ID, func(g shard.Group, id shard.GroupID) int { return cmp.Compare(g.ID, id) })
		if !ok {
			c.Groups = slices.Insert(c.Groups, i, g)
		}
	}
	if slices.ContainsFunc(h.Outgoing, func(d kv.Departure) bool { return d.Waiting > 0 }) {
		add(m.router.OwnGroup())
	}
	for _, in := range h.Incoming {
		add(in.From)
	}
	for id, to := range m.store.Kept {
		if m.store.ShardState(id) == kv.Elsewhere {
			add(to)
			c.Owner[id] = to.ID
		}
	}
	for id := range shard.ID(shard.Count) {
		switch m.store.ShardState(id) {
		case kv.Leaving:
			c.Owner[id] = h.Group
		case kv.Awaited:
			c.Owner[id] = m.store.AwaitedFrom(id)
		case kv.Held, kv.Served, kv.Elsewhere:
		}
	}
	return c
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
