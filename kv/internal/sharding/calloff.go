package sharding

import (
	"encoding/binary"
	"fmt"
	"slices"

	"diskv/internal/wire"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// If the memory of a target vanishes after a freeze, nobody serves the frozen shards, and their first part fills the target.
// So an operator can call the move off. The target logs a floor: it skips all batches below that number, for ever. The source
// then thaws the shards of those batches that the target still awaits. They are leaving again: the source serves them until it
// freezes them into a later batch.
//
// An heir reads a stream without knowing its floor, because the target was forfeited or has begun anew. It reads only
// sealed batches, which never thaw.

// AppendCallOff appends the command that makes a group skip the batches below floor in the stream from another group.
// The reply is OK or CodeStaleChunk.
func (Format) AppendCallOff(dst []byte, config uint64, from shard.GroupID, floor uint32) []byte {
	return binary.LittleEndian.AppendUint32(appendStream(dst, kindCallOff, config, from), floor)
}

// AppendThaw appends the command that returns frozen shards to service. The arrival must come from an applied state of
// the target. The reply is OK, even if there is nothing to thaw.
func (Format) AppendThaw(dst []byte, config uint64, to shard.GroupID, a Arrival) []byte {
	dst = binary.LittleEndian.AppendUint32(appendStream(dst, kindThaw, config, to), a.Floor)
	return wire.AppendBytes(dst, a.Awaited)
}

// AppendSeal appends the command that seals the present batches for a group. The reply is OK.
func (Format) AppendSeal(dst []byte, config uint64, to shard.GroupID) []byte {
	return appendStream(dst, kindSeal, config, to)
}

// bitmapBytes is the size of a bitmap of all shards.
const bitmapBytes = shard.Count / 8

// Arrival is what the log of a target says about the call-offs of a stream.
type Arrival struct {
	Floor   uint32 // the target installs nothing more from the batches below it; 0: no call-off
	Awaited []byte // the shards that it has not installed, in the order of GETBIT; nil without a floor
	Heir    bool   // the stream may have a floor that this group does not know
}

func (a *Arrival) awaits(id shard.ID) bool {
	return int(id/8) < len(a.Awaited) && a.Awaited[id/8]&(0x80>>(id%8)) != 0
}

// Arrival describes an incoming stream.
func (s *State) Arrival(of Incoming) Arrival {
	i, ok := s.findIncoming(way{of.Config, of.From.ID, of.To})
	if !ok {
		return Arrival{}
	}
	in := &s.incoming[i]
	a := Arrival{Floor: in.floor, Heir: s.inherits(in)}
	if in.floor != 0 {
		a.Awaited = make([]byte, bitmapBytes)
		for id := range in.awaited.all {
			a.Awaited[id/8] |= 0x80 >> (id % 8)
		}
	}
	return a
}

func (s *State) inherits(in *incoming) bool { return in.redirected || s.detached }

func sameIncarnation(a, b uint32) bool { return a/batchesPerIncarnation == b/batchesPerIncarnation }

// callOff drops the unfinished shard of a stream, and moves its cursor forward to a batch.
func (s *State) callOff(config uint64, from shard.GroupID, floor uint32) (refusal string) {
	i, ok := s.findIncoming(way{config, from, s.group})
	if !ok || s.inherits(&s.incoming[i]) {
		return fmt.Sprintf("%s this group has no stream of its own from group %d in config %d", CodeStaleChunk, from, config)
	}
	in := &s.incoming[i]
	at, _ := readCursor(in.cursor) // the state has only valid cursors
	if BatchIndex(floor) <= BatchIndex(at.batch) || len(in.cursor) > 0 && !sameIncarnation(at.batch, floor) {
		return fmt.Sprintf("%s the stream of config %d from group %d is not before batch %d", CodeStaleChunk, config, from, floor)
	}
	s.dropPartial(in)
	in.floor = floor
	in.cursor = position{batch: floor}.encode()
	s.changed()
	return ""
}

// returns reports whether a shard of a batch may thaw.
func (s *State) returns(o *Outgoing, id shard.ID, a *Arrival) bool {
	skipped := o.batch < a.Floor && a.awaits(id)
	return skipped && !o.sealed && s.states[id] < Held
}

// Thaws reports whether the command of [Format.AppendThaw] would return a shard to service.
func (s *State) Thaws(config uint64, to shard.GroupID, a Arrival) bool {
	first, end := s.batches(config, to)
	for _, o := range s.outgoing[first:end] {
		if slices.ContainsFunc(o.shards, func(l leavingShard) bool { return s.returns(o, l.id, &a) }) {
			return true
		}
	}
	return false
}

// thaw moves the shards that the target has skipped from their batches to the leaving ones. The batches keep their
// numbers, and may become empty.
func (s *State) thaw(config uint64, to shard.GroupID, a Arrival, logTime int64) (cost int64) {
	if !s.Thaws(config, to, a) {
		return 0
	}
	s.space.Generation++ // other goroutines may still read the batches
	s.outgoing = slices.Clone(s.outgoing)
	first, end := s.batches(config, to)
	at, found := s.findLeaving(config, to)
	if !found {
		s.leaving = slices.Insert(s.leaving, at, leaving{config: config, to: s.outgoing[first].to})
	}
	for i := first; i < end; i++ {
		old := s.outgoing[i]
		rest := &Outgoing{config: config, from: old.from, to: old.to, batch: old.batch, sealed: old.sealed, logTime: old.logTime, sessions: old.sessions}
		for _, l := range old.shards {
			if !s.returns(old, l.id, &a) {
				rest.add(l.id, l.data)
				continue
			}
			s.leaving[at].waiting.add(l.id)
			cost += s.serveAgain(l.id, l.data)
		}
		s.outgoing[i] = rest
	}
	if s.detached {
		s.freezeAll(logTime)
	}
	s.changed()
	return cost
}

// serveAgain makes a frozen shard a leaving one, and rebuilds the index of its deadlines. frozen may be nil.
func (s *State) serveAgain(id shard.ID, frozen *keyspace.ShardData) (cost int64) {
	s.states[id] = Leaving
	if frozen == nil {
		s.putIn(id, nil)
		return 0
	}
	d := s.space.Own(frozen)
	d.Deadlines = s.space.NewShard().Deadlines
	d.Items.Ascend(func(it keyspace.Item) bool {
		if it.Expiry() != 0 {
			d.Deadlines.ReplaceOrInsert(it.Deadline())
		}
		s.space.IndexFields(d, it)
		return true
	})
	s.putIn(id, d)
	return work.Key * int64(d.Items.Len())
}

// freezeAwaited freezes the leaving shards for each target, if a stream may bring one of them. A later config can give a
// frozen shard back before it thaws. It arrives before its next freeze only after the loss of its target.
func (s *State) freezeAwaited(in *incoming, logTime int64) {
	for i := len(s.leaving) - 1; i >= 0; i-- {
		if l := &s.leaving[i]; l.waiting.overlaps(&in.awaited) {
			s.freezeShards(l, slices.Collect(l.waiting.all), logTime)
			s.leaving = slices.Delete(s.leaving, i, i+1)
		}
	}
}

// seal ends the thawing of the present batches for a group.
func (s *State) seal(config uint64, to shard.GroupID) {
	first, end := s.batches(config, to)
	if first == end || s.outgoing[end-1].sealed {
		return
	}
	s.outgoing = slices.Clone(s.outgoing) // images share it
	for i := first; i < end; i++ {
		s.outgoing[i] = new(*s.outgoing[i])
		s.outgoing[i].sealed = true
	}
	s.changed()
}

// Sealed reports whether no shard of the batch can thaw any more.
func (o *Outgoing) Sealed() bool { return o.sealed }

// UnfrozenBatch returns the number of the next batch for a config and a target group. ok is false if this group
// neither serves nor keeps such shards.
func (s *State) UnfrozenBatch(config uint64, to shard.GroupID) (batch uint32, ok bool) {
	first, end := s.batches(config, to)
	_, waiting := s.findLeaving(config, to)
	return s.nextBatch(config, to), waiting || first < end
}

// MayFreeze reports whether a missing batch may still come. One behind the final batch does after a thaw.
func (s *State) MayFreeze(config uint64, to shard.GroupID, batch uint32) bool {
	next, ok := s.UnfrozenBatch(config, to)
	_, waiting := s.findLeaving(config, to)
	return waiting || ok && batch >= next && sameIncarnation(batch, next)
}
