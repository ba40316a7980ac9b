package sim

import (
	"fmt"
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard"
	"diskv/shard/migrate"
)

// group is one simulated replica group with its environment. Its methods call the receiver
// w, like those of world, because the group embeds the world.
type group struct {
	*world
	id       shard.GroupID
	service  paxos.Service
	cluster  paxos.ClusterID // with which it has formed
	mover    migrate.Options
	stray    float64 // probability that a leader's step makes a useless proposal
	piece    int     // bytes of a chunk in one reply
	index    int     // index in world.groups
	plan     plan
	nodes    []*node // the members, in the order of their places
	former   []*node // machines that have lost their places, and are not retired
	hosts    []*node // all machines that the group has had
	net      *network
	check    *checker
	steward  *steward
	rollback *rollback // nil: the run ends without one
	genesis  *genesis  // nil: the group was never restored
	values   valuePlan

	level    release.Level // the highest that a member has had
	levelAt  paxos.Slot    // it was chosen at this slot or before
	proposed [][]byte      // the leaders' last proposals for shard migrations

	apart         bool          // no messages pass between this group and others
	stallEnds     time.Duration // a sync that has begun during the faults may last until then
	halted        time.Duration // all members stay down until this time
	doomed        bool          // a majority has lost its disks
	gone          bool          // the operator has given the group up
	miscomputed   bool          // a member has reported a wrong state
	doomAt        time.Duration
	ambush        *ambush
	scene         *scene        // the present ambush on clients, or nil
	lowDisksUntil time.Duration // leaders refuse growing commands of other members

	clockFaults clockFaults
	firstTime   int64 // the first log time that a member had

	diskDice, faultDice dice
	riderDice           dice
	part                uint64 // number of the group's first dice
}

// partsOfGroup is the maximum number of dice in a group.
const partsOfGroup = 1000

// newGroup draws the plan of a group.
func newGroup(w *world, id shard.GroupID, service paxos.Service) *group {
	g := &group{world: w, id: id, service: service, index: len(w.groups)}
	g.part = uint64(g.index) * partsOfGroup
	g.plan = newPlan(g.newDice(1))
	if w.light {
		g.plan.lighten(g.newDice(61))
	}
	if service != paxos.ServicePlain {
		g.plan.doom = 0 // the other groups would wait forever; see disaster
		g.drawMover(g.newDice(5))
	}
	if w.changesMembers() {
		g.plan.drawChanges(g.newDice(62), w.changes)
		g.steward = &steward{w: g, dice: g.newDice(63), address: g.plan.size}
	}
	g.plan.drawLeases(g.newDice(70), w.aboutLeases)
	if w.aboutValues {
		g.drawValues()
	}
	g.diskDice, g.faultDice = g.newDice(2), g.newDice(3)
	g.riderDice = g.newDice(6)
	g.check = newChecker(g)
	return g
}

// newDice returns the dice for a part of the group.
func (w *group) newDice(part uint64) dice { return newDice(w.seed, w.part+part) }

// build creates the members and starts them.
func (w *group) build() {
	w.startAmbush()
	w.net = &network{w: w, dice: w.newDice(4)}
	for id := range paxos.ReplicaID(w.plan.size) {
		n := newNode(w, id)
		n.listens = peerAddress(n.host)
		n.disk.format(replica.PhaseForming)
		w.nodes = append(w.nodes, n)
	}
	w.drawBuilds()
	if w.plan.size >= 3 {
		w.nodes[w.faultDice.IntN(w.plan.size)].clock.wall += w.plan.wallOff
	}
	for _, n := range w.nodes {
		w.after(w.faultDice.around(20*time.Millisecond), func() { w.revive(n) })
	}
}

// drawNode returns a random member, or a former one that may still run.
func (w *group) drawNode(d dice) *node {
	i := d.IntN(len(w.nodes) + len(w.former))
	if i < len(w.nodes) {
		return w.nodes[i]
	}
	return w.former[i-len(w.nodes)]
}

// calmDown ends the faults of the group.
func (w *group) calmDown() {
	w.apart = false
	w.net.heal()
	w.net.calm()
	for _, n := range w.hosts {
		w.stallEnds = max(w.stallEnds, n.disk.stalled)
		n.disk.stalled, n.resources = 0, replica.Resources{}
		n.paused, n.congested = min(n.paused, w.now), 0
		w.revive(n)
	}
}

// agreed reports whether the group has one leader, and all members vote and have applied
// the same slots.
func (w *group) agreed() bool {
	leaders := 0
	first := w.nodes[0]
	if first.rep == nil {
		return w.gone
	}
	wantLeader, _, _ := first.rep.Leader()
	for _, n := range w.nodes {
		if n.rep == nil || !n.intact() {
			return false
		}
		leader, _, _ := n.rep.Leader()
		applied := n.rep.Applied()
		if ready, _ := n.rep.Ready(); !ready || n.machine().open || paxos.Slot(n.machine().slot) != applied ||
			leader != wantLeader || applied != first.rep.Applied() {
			return false
		}
		if n.led {
			leaders++
			st := n.rep.Status()
			// A follower may hold entries above this slot that were never chosen.
			_, low := n.rep.LowDisk()
			_, refuses := n.loop.LowDisk()
			if low || refuses || st.MemoryLimit != 0 || st.Last != st.Applied {
				return false
			}
		}
	}
	return leaders == 1 && (w.steward == nil || w.membersSettled(w.leader()))
}

func (w *group) state() string {
	s := ""
	if w.service != paxos.ServicePlain {
		s = "\n " + w.name()
	}
	if w.steward != nil {
		s += fmt.Sprintf("\n  chosen: %+v; former members: %v; order: %v", *w.membership().Membership, w.former, w.steward.order)
	}
	for _, n := range slices.Concat(w.nodes, w.former) {
		if n.rep == nil {
			s += fmt.Sprintf("\n  member %v is down", n)
			continue
		}
		s += fmt.Sprintf("\n  member %v: %s", n, n.describe())
		if m := n.machine(); m.config != nil {
			h := &m.migration
			s += fmt.Sprintf("; config %d, settled %d, %d streams in, %d out", h.Config.Num, h.Settled, len(h.Incoming), len(h.Outgoing))
		}
	}
	return s
}

// name returns a prefix for messages in a run with several groups.
func (w *group) name() string {
	switch w.service {
	case paxos.ServicePlain:
		return ""
	case paxos.ServiceShardmaster:
		return "shardmasters: "
	}
	return fmt.Sprintf("group %d: ", w.id)
}

// fail records a violation by the group.
func (w *group) fail(format string, args ...any) { w.world.fail(w.name()+format, args...) }

// printf writes a line about the group to the trace.
func (w *group) printf(format string, args ...any) {
	if w.verbose() {
		w.world.printf(w.name()+format, args...)
	}
}

// The marks of a config that moves half of all shards take 16 KiB on their own.
const (
	chunkLeast = 300
	chunkRange = 20_000
	batchRange = 1_000 // bytes; the clients' data has some thousand bytes in total
)

// drawMover draws the options for shard migration.
func (w *group) drawMover(d dice) {
	w.mover = migrate.Options{
		Group:        w.id,
		ChunkBytes:   chunkLeast + int(float64(chunkRange)*d.Float64()*d.Float64()),
		BatchBytes:   1 + d.Int64N(batchRange),
		Window:       1 + d.IntN(4),
		PollInterval: d.between(5*time.Millisecond, 100*time.Millisecond),
	}
	if d.chance(0.6) {
		w.stray = d.Float64() * 0.02
	}
	w.piece = chunkLeast + d.IntN(chunkRange)
	if queue := &w.plan.replica.MaxQueueBytes; *queue != 0 && w.service == paxos.ServiceSharded {
		// Leave room for a chunk in the queue now and then.
		*queue += 2*w.mover.ChunkBytes + 8<<10
	}
}
