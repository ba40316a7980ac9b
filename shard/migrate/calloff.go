package migrate

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/shard"
)

// A target that has lost its memory after a freeze calls the move off at the order of an operator. It asks the source for the number
// of the next batch, and logs that as its floor. Then it tells the source what its log says, until the source has thawed the shards.
// One question serves both steps: DISKV.THAW config source target lineage floor awaited.

// callOff is that work for one stream.
type callOff struct {
	ask     ask
	arrival kv.Arrival    // in the group's log
	cursor  []byte        // likewise
	since   time.Duration // time of its last change
	ordered bool          // an operator waits for a new floor
	floor   uint32        // the proposed one, or 0
	thawed  uint32        // the floor for which the source has nothing more to thaw
	starved bool          // the source has frozen a batch, and this group has no memory or disk space for it
}

// pending reports whether the source may still have shards to thaw.
func (c *callOff) pending() bool { return c.thawed != c.arrival.Floor }

// starvedInterval is the time without progress after which a full group asks whether shards are frozen, and asks again.
const starvedInterval = time.Second

// CallOff orders the mover of a leader to return all frozen shards that its group awaits to their sources. done reports
// whether they serve them again. It stays false after a change of the leader. The refusal is empty, or an error reply.
func (m *Mover) CallOff() (done func() bool, refusal string) {
	switch {
	case m.measured == nil:
		return nil, "TRYAGAIN this member has not begun to lead"
	case slices.ContainsFunc(m.streams, func(s *stream) bool { return s.callOff.arrival.Heir }):
		return nil, "ERR a move cannot be called off while it recovers from the loss of a group: raise maxmemory or --max-memory"
	}
	streams := slices.Clone(m.streams)
	for _, s := range streams {
		s.callOff.ordered = true
		s.callOff.ask.at = 0
	}
	return func() bool {
		return !slices.ContainsFunc(streams, func(s *stream) bool { return s.callOff.ordered || s.callOff.pending() })
	}, ""
}

// Starved reports whether frozen shards wait for the memory or the disk space of this group.
func (m *Mover) Starved() bool {
	return slices.ContainsFunc(m.streams, func(s *stream) bool { return s.callOff.starved })
}

func (m *Mover) lacksSpace() bool {
	return m.refusesBatches() || m.measured.ShardIntake(m.room).Full
}

// stepCallOff asks the source of a stream if an order, a floor or a lack of space calls for that.
func (m *Mover) stepCallOff(c *callOff, in kv.Incoming, servers []string) {
	if m.measured == nil {
		return
	}
	c.arrival = m.measured.Shards().Arrival(in)
	if !bytes.Equal(c.cursor, in.Cursor) {
		c.cursor = in.Cursor
		c.since = m.now
		c.starved = false
		c.ask.at = 0
	}
	at, _ := kv.MigrationFormat.CursorBatch(in.Cursor) // the state has only valid cursors
	if c.arrival.Heir || c.floor != 0 && at >= c.floor {
		c.ordered = false
		c.floor = 0
	}
	short := !c.arrival.Heir && m.now >= c.since+starvedInterval && m.lacksSpace()
	c.starved = c.starved && short
	wanted := c.ordered || c.pending() || short
	if !wanted || !m.due(&c.ask) {
		return
	}
	told := c.arrival
	m.send(&c.ask, servers, func(v resp.Value, err error) {
		if err != nil || v.Kind != resp.KindInt {
			m.backOff(&c.ask, releaseBackoffMin, releaseBackoffMax)
			return
		}
		c.thawed = told.Floor
		if !bytes.Equal(c.cursor, in.Cursor) && !c.ordered {
			return
		}
		m.repeatAfter(&c.ask, starvedInterval)
		frozen := kv.BatchIndex(uint32(v.Int)) > kv.BatchIndex(at)
		c.starved = frozen && short
		c.ordered = frozen && c.ordered
		if c.ordered {
			c.floor = uint32(v.Int)
			m.propose(kv.MigrationFormat.AppendCallOff(nil, in.Config, in.From.ID, c.floor))
		}
	}, word("DISKV.THAW"), number(in.Config), number(in.From.ID), number(in.To), number(m.state.Config.Lineage), number(uint64(told.Floor)), told.Awaited)
}

// AnswerThaw returns the reply of a leader to DISKV.THAW, which has six arguments. It proposes the thaw, and answers NOTYET until
// that has had its effect. Then the reply is the number of the next batch, or 0 if the group has no such shards.
func (m *Mover) AnswerThaw(store *kv.Store, args [][]byte) []byte {
	var numbers [5]uint64
	for i, bits := range [...]int{64, 64, 64, 64, 32} {
		n, err := strconv.ParseUint(string(args[1+i]), 10, bits)
		if err != nil || len(args[6]) > shard.Count/8 {
			return resp.AppendError(nil, "ERR DISKV.THAW needs the numbers of a config, two groups, a lineage and a batch, and a bitmap of shards")
		}
		numbers[i] = n
	}
	config, from, to := numbers[0], shard.GroupID(numbers[1]), shard.GroupID(numbers[2])
	told := kv.Arrival{Floor: uint32(numbers[4]), Awaited: args[6]}
	h := store.Migration()
	next, departs := store.Shards().UnfrozenBatch(config, to)
	switch {
	case h.Group != from || store.Shards().Foreign(numbers[3]):
		return resp.AppendError(nil, fmt.Sprintf("ERR this member does not belong to group %d of the caller's cluster", from))
	case h.Config == nil || h.Config.Num < config || departs && next < told.Floor:
		return resp.AppendError(nil, CodeNotYet+" this member lags")
	case store.Shards().Thaws(config, to, told):
		m.propose(kv.MigrationFormat.AppendThaw(nil, config, to, told))
		return resp.AppendError(nil, CodeNotYet+" the shards are still frozen")
	case !departs:
		next = 0
	}
	return resp.AppendInt(nil, int64(next))
}

// Withholds reports whether a member must keep a batch from an heir, which gets only sealed ones. A leader then proposes
// the seal.
func (m *Mover) Withholds(batch *kv.Outgoing, config uint64, to shard.GroupID, leading bool) bool {
	if batch.Sealed() {
		return false
	}
	if leading {
		m.propose(kv.MigrationFormat.AppendSeal(nil, config, to))
	}
	return true
}
