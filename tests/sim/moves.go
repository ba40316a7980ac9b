package sim

import (
	"bytes"
	"slices"
	"time"

	"diskv/kv"
	"diskv/paxos"
	"diskv/shard"
	"diskv/shard/master"
)

// moves observes the movement of shards between groups, over all members and processes. It
// checks these rules:
//
//   - Every group takes the configs of the shardmasters in order.
//   - A group executes commands only on the shards of its config, and on shards that it
//     has lost but not frozen yet.
//   - No group does so after another group has served the shard in a later tenure. Two
//     groups never serve a shard at once.
//   - A group releases a shard only after the next group holds all of it.
//   - A session operation has one reply, whichever groups execute its retries.
//
// The first member of a group that applies a command determines the order of events.
type moves struct {
	w       *world
	configs []*shard.Config // indexed by number
	tenures map[shard.ID]tenure
	streams map[streamID]*stream
	dice    dice // of disturb
	lossy   bool // a group has lost its majority, so streams need not end

	hasThawed bool // some source has served frozen shards again
}

// tenure is the uninterrupted time for which a group owns a shard.
type tenure struct {
	since uint64 // the first config of the tenure
	group shard.GroupID
}

// streamID identifies the shards that a config moves from one group to another.
type streamID struct {
	config   uint64
	from, to shard.GroupID
}

// stream is the progress of that movement.
type stream struct {
	frozen time.Duration // time of the last freeze so far
	chunks int           // number of chunks in the new group's log
	ended  bool          // the new group holds everything

	slowUntil time.Duration // the source delays its chunks until then
}

func newMoves(w *world) *moves {
	return &moves{
		w: w, dice: newDice(w.seed, 74), configs: []*shard.Config{{}},
		tenures: make(map[shard.ID]tenure), streams: make(map[streamID]*stream),
	}
}

func (v *moves) newest() *shard.Config { return v.configs[len(v.configs)-1] }

// had reports whether any config contained a group.
func (v *moves) had(id shard.GroupID) bool {
	return slices.ContainsFunc(v.configs, func(c *shard.Config) bool {
		_, ok := c.Group(id)
		return ok
	})
}

func (v *moves) stream(id streamID) *stream {
	s := v.streams[id]
	if s == nil {
		s = &stream{}
		v.streams[id] = s
	}
	return s
}

// made records a new config after a shardmaster has applied a command.
func (v *moves) made(m *master.Machine) {
	c := m.Newest()
	switch {
	case c.Num == uint64(len(v.configs)):
		v.configs = append(v.configs, c)
		v.w.mark("cluster: config made")
		v.w.printf("config %d: %s", c.Num, describeConfig(c))
	case c.Num > uint64(len(v.configs)):
		v.w.fail("config %d comes after config %d", c.Num, len(v.configs)-1)
	}
}

// since returns the first config of a group's tenure of a shard. It returns false if the
// group does not own the shard in config num.
func (v *moves) since(g shard.GroupID, id shard.ID, num uint64) (uint64, bool) {
	if v.configs[num].Owner[id] != g {
		return 0, false
	}
	for num > 0 && v.configs[num-1].Owner[id] == g {
		num--
	}
	return num, true
}

// executed checks a command on a shard when the first member of a group executes it.
func (v *moves) executed(m *machine, op *operation) {
	id := op.shard()
	since, ok := v.tenureOf(m, id)
	if !ok {
		v.w.fail("group %d executes %v and does not own shard %d", m.node.w.id, op, id)
	}
	v.w.conversion.checkHeir(m)
	now := tenure{since: since, group: m.node.w.id}
	if m.store.Shards().ShardState(id) == kv.Leaving {
		v.w.mark("cluster: served while leaving")
	}
	if old := v.tenures[id]; since < old.since {
		v.w.fail("shard %d is served by two groups: group %d, which has had it since config %d, executes %v after group %d, which has had it since config %d",
			id, now.group, now.since, op, old.group, old.since)
	} else if old != now {
		if old.group != 0 {
			v.w.mark("cluster: served elsewhere")
		}
		v.tenures[id] = now
	}
}

// tenureOf returns the first config of the tenure that a member knows for its group. The
// tenure lasts until the freeze of the shard, beyond its last config.
func (v *moves) tenureOf(m *machine, id shard.ID) (since uint64, ok bool) {
	switch {
	case !m.store.Sharded():
		return 1, true // its conversion continues the tenure
	case m.config == nil:
		return 0, false
	case m.store.Shards().ShardState(id) == kv.Leaving:
		num := m.config.Num - 1 // its own config may give a thawed shard back
		for num > 0 && v.configs[num].Owner[id] != m.node.w.id {
			num--
		}
		return v.since(m.node.w.id, id, num)
	}
	return v.since(m.node.w.id, id, m.config.Num)
}

// read checks a read when a member answers it.
func (v *moves) read(m *machine, op *operation) {
	id := op.shard()
	since, ok := v.tenureOf(m, id)
	if !ok || since < op.tenure {
		v.w.fail("member %d of group %d answers %v as the owner since config %d; when it was asked, shard %d had been served by the owner since config %d",
			m.node.id, m.node.w.id, op, since, id, op.tenure)
	}
}

// migrated checks a migration command when a member applies it. first is true for the
// first member of the group.
func (v *moves) migrated(m *machine, reply []byte, first bool) {
	if first {
		switch {
		case bytes.HasPrefix(reply, []byte("-STALECHUNK")):
			v.w.mark("cluster: stale chunk")
		case bytes.HasPrefix(reply, []byte("-STALECONFIG")):
			v.w.mark("cluster: stale config")
		case bytes.HasPrefix(reply, []byte("-STALEFREEZE")):
			v.w.mark("cluster: stale freeze")
		case outOfMemory(reply):
			v.w.mark("cluster: no memory for a chunk")
		}
	}
	if m.version == m.store.Shards().Version() {
		return
	}
	old := m.migration
	m.look()
	v.w.conversion.observe(m)
	if v.lossy {
		return
	}
	if m.config != old.Config {
		v.took(m, old, first)
	}
	if first {
		v.froze(m, old)
		v.thawed(m, old)
		v.received(m, old)
		v.released(m, old)
	}
}

// took checks that a member has taken the next config of the shardmasters.
func (v *moves) took(m *machine, old kv.Migration, first bool) {
	g, c := m.node.w, m.config
	switch {
	case c == nil || c.Num >= uint64(len(v.configs)):
		g.fail("member %d takes a config that was never made", m.node.id)
	case old.Config != nil && c.Num != old.Config.Num+1 && len(old.Outgoing) > 0:
		g.fail("member %d goes from config %d to %d and still has shards of others", m.node.id, old.Config.Num, c.Num)
	case !bytes.Equal(c.Append(nil), v.configs[c.Num].Append(nil)):
		g.fail("member %d takes another config %d than the shardmasters made", m.node.id, c.Num)
	}
	if !first {
		return
	}
	v.w.mark("cluster: config taken")
	g.printf("config %d is taken: %d streams in, %d out", c.Num, len(m.migration.Incoming), len(m.migration.Outgoing))
	if old.Config == nil {
		v.w.mark("cluster: first config")
		return
	}
	if old.Config.Num+1 != c.Num {
		v.w.mark("cluster: configs skipped")
		for num := old.Config.Num + 1; num < c.Num; num++ {
			if v.configs[num].Held(g.id) > 0 {
				g.fail("config %d is left out, which gave the group shards", num)
			}
		}
	}
	for _, l := range m.migration.Outgoing {
		id := streamID{l.Config, g.id, l.To.ID}
		if l.Config < c.Num && v.comesBack(id, c) {
			v.w.mark("cluster: moved back")
		}
	}
}

// froze records the batches that a command has frozen.
func (v *moves) froze(m *machine, old kv.Migration) {
	for _, d := range m.migration.Outgoing {
		if before, _ := findDeparture(old.Outgoing, d); d.Batches == before.Batches {
			continue
		}
		v.stream(streamID{d.Config, m.node.w.id, d.To.ID}).frozen = v.w.now
		m.node.w.printf("batch %d of config %d for group %d is frozen; %d shards wait", d.Batches-1, d.Config, d.To.ID, d.Waiting)
		v.disturb(streamID{d.Config, m.node.w.id, d.To.ID})
		if d.Batches > 1 {
			v.w.mark("cluster: further batch")
		}
		if d.Config < m.config.Num {
			v.w.mark("cluster: frozen after the next config")
		}
	}
}

// comesBack reports whether a config returns a shard to a group that still keeps its old
// copy.
func (v *moves) comesBack(id streamID, c *shard.Config) bool {
	before, then, last := v.configs[id.config-1], v.configs[id.config], v.configs[c.Num-1]
	for s := range c.Owner {
		if c.Owner[s] == id.from && last.Owner[s] == id.to && then.Owner[s] == id.to && before.Owner[s] == id.from {
			return true
		}
	}
	return false
}

// received records the chunks that a command has installed.
func (v *moves) received(m *machine, old kv.Migration) {
	for _, in := range old.Incoming {
		at, open := cursorOf(m.migration.Incoming, in)
		if open && bytes.Equal(at, in.Cursor) {
			continue
		}
		id := streamID{in.Config, in.From.ID, m.node.w.id}
		s := v.stream(id)
		s.chunks++
		v.w.mark("cluster: chunk installed")
		if !open {
			s.ended = true
			v.w.mark("cluster: stream ended")
			m.node.w.printf("everything of config %d from group %d is here, in %d chunks", in.Config, in.From.ID, s.chunks)
			if s.chunks > 1 {
				v.w.mark("cluster: stream in pieces")
			}
		}
	}
}

func cursorOf(incoming []kv.Incoming, in kv.Incoming) (cursor []byte, open bool) {
	for _, o := range incoming {
		if o.Config == in.Config && o.From.ID == in.From.ID {
			return o.Cursor, true
		}
	}
	return nil, false
}

// released checks that a group releases only shards that have arrived.
func (v *moves) released(m *machine, old kv.Migration) {
	g := m.node.w
	for _, l := range old.Outgoing {
		if _, kept := findDeparture(m.migration.Outgoing, l); kept {
			continue
		}
		s := v.stream(streamID{l.Config, g.id, l.To.ID})
		if !s.ended {
			g.fail("the shards of config %d for group %d are released before their arrival", l.Config, l.To.ID)
		}
		v.w.mark("cluster: shards released")
		g.printf("the shards of config %d for group %d are released", l.Config, l.To.ID)
		if n := g.leader(); n != nil && n.began > s.frozen {
			v.w.mark("cluster: released after a restart")
		}
	}
}

// findDeparture returns the state of the same stream as d in a list.
func findDeparture(list []kv.Departure, d kv.Departure) (kv.Departure, bool) {
	for _, o := range list {
		if o.Config == d.Config && o.To.ID == d.To.ID {
			return o, true
		}
	}
	return kv.Departure{}, false
}

// died counts the death of a leader during a migration.
func (v *moves) died(n *node) {
	m := n.machine()
	for _, in := range m.migration.Incoming {
		if len(in.Cursor) > 0 {
			v.w.mark("cluster: taker crashed")
		}
	}
	for _, l := range m.migration.Outgoing {
		if s := v.stream(streamID{l.Config, n.w.id, l.To.ID}); s.chunks > 0 && !s.ended {
			v.w.mark("cluster: giver crashed")
			if l.Waiting > 0 && l.Batches > 0 {
				v.w.mark("cluster: died between batches")
			}
		}
	}
}

// moving reports whether shards are in transit from or to a group.
func (w *group) moving() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool {
		return n.rep != nil && len(n.machine().migration.Incoming)+len(n.machine().migration.Outgoing) > 0
	})
}

// wrongShard reports whether a reply says that the group does not serve the shard. The
// group did not execute the command.
func wrongShard(reply []byte) bool { return bytes.HasPrefix(reply, []byte("-"+kv.CodeWrongShard)) }

// settled reports whether every group has taken the newest config, holds all its shards and
// keeps none for others.
func (v *moves) settled() bool {
	c := v.newest()
	for _, g := range v.w.stores {
		for _, n := range g.members((*node).runs) {
			m := n.machine()
			h := &m.migration
			if len(h.Incoming)+len(h.Outgoing) > 0 || h.Detached {
				return false
			}
			if _, member := c.Group(g.id); member && (h.Config == nil || h.Config.Num != c.Num || h.Settled != c.Num) {
				return false
			}
		}
	}
	return !v.w.converting() && v.allPassed()
}

// allPassed reports whether the shardmasters know that every group has reached the newest
// config, and no group is leaving.
func (v *moves) allPassed() bool {
	for _, n := range v.w.masters.nodes {
		m := n.machine().masters
		for _, g := range groupsOf(m) {
			if g.standing != "member" || g.settled != m.Newest().Num || !g.drained {
				return false
			}
		}
	}
	return true
}

// checkPlaces checks the shards after all movement has ended. Only the owner in the newest
// config may serve a shard and hold its keys.
func (v *moves) checkPlaces() {
	c := v.newest()
	for _, g := range v.w.stores {
		for _, n := range g.members((*node).runs) {
			store := n.machine().store
			for id := range shard.ID(shard.Count) {
				want := kv.Elsewhere
				if c.Owner[id] == g.id {
					want = kv.Served
				}
				if got := store.Shards().ShardState(id); got != want {
					g.fail("member %d has shard %d as %v at the end, which group %d owns", n.id, id, got, c.Owner[id])
				}
				if want == kv.Elsewhere && store.KeysIn(id) > 0 {
					g.fail("member %d has a key of shard %d at the end, which group %d owns", n.id, id, c.Owner[id])
				}
			}
		}
	}
}

// ownerOf returns the owner of a shard in a config, or nil.
func (w *world) ownerOf(c *shard.Config, id shard.ID) *group {
	if c == nil || c.Owner[id] == 0 {
		return nil
	}
	return w.stores[c.Owner[id]-1]
}

// commandOf returns the operation of an encoded command or query.
func (c *checker) commandOf(command []byte) *operation {
	cmd, err := kv.DecodeCommand(command)
	number := int(cmd.MaxValue) - minLimit
	if err != nil || number < 0 || number >= len(c.w.history) {
		return nil
	}
	return c.w.history[number]
}

// migrates reports whether a command migrates shards.
func (c *checker) migrates(command []byte) bool {
	if c.w.service != paxos.ServiceSharded {
		return false
	}
	_, err := kv.DecodeCommand(command)
	return err != nil
}
