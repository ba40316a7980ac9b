package migrate

import (
	"cmp"
	"fmt"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
)

// standing is a group's entry at the shardmasters, the reply to DISKV.SHARDS
// STANDING.
type standing struct {
	state       string // "" before the first answer
	incarnation int64  // the one that they know
	joined      uint64 // the config in which it joined
	settled     uint64 // the newest config that the group has reported as settled
	newest      uint64 // number of the newest config
	oldest      uint64 // number of the oldest kept config
}

// The values of standing.incarnation. On the wire.
const (
	noIncarnation    = -1
	otherIncarnation = 0
	thisIncarnation  = 1
)

// States of a group.
const (
	standingMember    = "member"
	standingLeaving   = "leaving"
	standingUnknown   = "unknown"
	standingForfeited = "forfeited" // given up by an operator
	standingRetired   = "retired"   // replaced by another incarnation
)

const (
	// standingInterval is the time between two questions for the group's own
	// standing.
	standingInterval = time.Second
	// sourceInterval is the time without progress after which the mover asks
	// the shardmasters whether a stream's source was forfeited.
	sourceInterval = 2 * time.Second
)

func readStanding(v resp.Value) (standing, bool) {
	if len(v.Elems) != 6 {
		return standing{}, false
	}
	e := v.Elems
	return standing{
		state: string(e[0].Str), incarnation: e[1].Int, joined: uint64(e[2].Int), settled: uint64(e[3].Int),
		newest: uint64(e[4].Int), oldest: uint64(e[5].Int),
	}, true
}

// askStanding asks the shardmasters for the standing of a group. Incarnation 0
// means none.
func (m *Mover) askStanding(a *ask, id shard.GroupID, incarnation uint64, use func(st standing, ok bool)) {
	m.send(a, nil, func(v resp.Value, err error) {
		st, ok := readStanding(v)
		use(st, ok && err == nil)
	}, AskStanding(id, incarnation)...)
}

// stepStanding asks for the group's own standing at regular intervals.
func (m *Mover) stepStanding() {
	if !m.due(&m.standAsk) {
		return
	}
	m.askStanding(&m.standAsk, m.opts.Group, m.incarnation, func(st standing, ok bool) {
		m.repeatAfter(&m.standAsk, m.opts.PollInterval)
		if !ok {
			return
		}
		m.standing = st
		if m.trusted() && !m.state.Detached {
			m.repeatAfter(&m.standAsk, standingInterval)
		}
		m.problem = m.diagnose()
	})
}

// trusted reports whether the shardmasters know this group's incarnation, which
// proves that they belong to its cluster. The shardmasters of another cluster,
// named by mistake, must not move or delete this group's shards.
func (m *Mover) trusted() bool { return m.standing.incarnation == thisIncarnation }

// diagnose returns a message if the shardmasters and the group do not belong
// together.
func (m *Mover) diagnose() string {
	st, own := &m.standing, m.state.Config
	switch {
	case st.state == standingRetired:
		return fmt.Sprintf("this group is retired: group %d was forfeited, or replaced by a recovered one; its data is still on disk, see docs/sharding.md#a-group-that-is-gone", m.opts.Group)
	case own == nil && st.state == standingUnknown:
		return NoConfig(m.opts.Group)
	case m.state.Detached && !m.trusted():
		return fmt.Sprintf("group %d was recovered from a survivor and waits for the shardmasters to contact it; if its addresses have changed, run diskvctl shard join %d ADDRESS...", m.opts.Group, m.opts.Group)
	case own == nil && st.incarnation == otherIncarnation:
		return fmt.Sprintf("the shardmasters know another group %d, with data of config %d: start this empty group with a different --group", m.opts.Group, st.settled)
	case m.lostTrack && m.forgotten():
		return fmt.Sprintf("group %d has left its cluster, and knows none of the present groups: give its clients other addresses, and stop it", m.opts.Group)
	case own != nil && m.differs:
		return fmt.Sprintf("this group's config %d is missing or different on the shardmasters: migrations are suspended; check --shardmasters", own.Num)
	case own != nil && own.Held(m.opts.Group) > 0 && (st.state == standingUnknown || st.incarnation == otherIncarnation):
		return fmt.Sprintf("the shardmasters belong to another cluster, or know another group %d (this one is at config %d): migrations are suspended; check --shardmasters", m.opts.Group, own.Num)
	}
	return ""
}

// retire stops the group from serving, because another one has replaced it.
func (m *Mover) retire() {
	if !m.state.Detached && m.due(&m.config) {
		m.propose(kv.MigrationFormat.AppendDetach(nil))
		m.repeatAfter(&m.config, effectTimeout)
	}
}

// Problem returns the reason why the group takes no configs, if an operator has to act.
func (m *Mover) Problem() string {
	return cmp.Or(m.problem, m.refusedChunk(), m.refusedSetup(), m.lowTarget(), m.misfitProblem(), m.faultySupplier(), m.announcement.refusal)
}

// NoConfig returns the message of a group that has not joined yet.
func NoConfig(id shard.GroupID) string {
	return fmt.Sprintf("group %d is in no config yet: diskvctl shard join %d ADDRESS... makes it serve shards", id, id)
}

// Binding is the word of the shardmasters on an incarnation of a group.
type Binding int

// The values of Binding.
const (
	Unbound Binding = iota // they know no incarnation of the group, or have not answered
	Bound                  // it is the group
	Rival                  // another one is the group
	Retired                // it was the group, and must never serve again
)

// BindingOf reads a reply to [AskStanding].
func BindingOf(v resp.Value) Binding {
	switch st, ok := readStanding(v); {
	case ok && st.state == standingRetired:
		return Retired
	case !ok || st.incarnation == noIncarnation:
		return Unbound
	case st.incarnation == thisIncarnation:
		return Bound
	}
	return Rival
}
