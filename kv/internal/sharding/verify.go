package sharding

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// Verify checks the invariants, and returns the size of the arriving and the kept data. It reads the keys of
// an unfinished shard, and the sessions of all batches.
func (s *State) Verify() (bytes int64, _ error) {
	var awaited, leaves shardSet
	for i := range s.incoming {
		in := &s.incoming[i]
		collected := s.collect(&awaited, &in.awaited, true)
		ordered := i == 0 || compareWays(s.incoming[i-1].way, in.way) < 0
		if !collected || !ordered || !in.validPartial() {
			return 0, fmt.Errorf("the stream of config %d from group %d is inconsistent", in.config, in.from)
		}
		if in.partial != nil {
			bytes += in.partial.Bytes
		}
	}
	for i := range s.leaving {
		l := &s.leaving[i]
		at, found := s.findLeaving(l.config, l.to.ID)
		collected := s.collect(&leaves, &l.waiting, false)
		if !collected || l.to.ID == s.group || !found || at != i {
			return 0, fmt.Errorf("the shards that config %d gives to group %d are inconsistent", l.config, l.to.ID)
		}
	}
	for i, state := range &s.states {
		id := shard.ID(i)
		if want := s.derive(id, &awaited, &leaves); state != want || want < Held && s.space.DBs[0].Shards[id] != nil {
			return 0, fmt.Errorf("shard %d is %s, and must be %s, with keys only if installed", id, state, want)
		}
	}
	for i, o := range s.outgoing {
		if err := cmp.Or(s.verifyPlace(i), o.verifyShards(), o.sessions.Verify()); err != nil {
			return 0, fmt.Errorf("batch %d of config %d to group %d: %w", o.batch, o.config, o.to.ID, err)
		}
		bytes += o.bytes + o.sessions.Bytes()
	}
	if keys, _ := s.Counts(); keys != s.moving || s.countHeads() != s.headBytes {
		return 0, errors.New("the counts of moving keys or of records are outdated")
	}
	return bytes, nil
}

// collect adds some shards to all. It reports whether there are any, all of them are new, and the config
// gives them to this group if and only if own is set or they are awaited.
func (s *State) collect(all, some *shardSet, own bool) bool {
	for id := range some.all {
		if all.has(id) || (s.config.Owner[id] == s.group) != (own || s.AwaitedFrom(id) != 0) {
			return false
		}
		all.add(id)
	}
	return some.len() > 0
}

// derive returns the state that a shard must have.
func (s *State) derive(id shard.ID, awaited, leaves *shardSet) ShardState {
	switch {
	case s.group == 0:
		return Served
	case leaves.has(id):
		return Leaving
	case awaited.has(id):
		return Awaited
	case s.config != nil && s.config.Owner[id] == s.group:
		return s.owned()
	}
	return Elsewhere
}

// validPartial checks the unfinished shard, of which nothing expires yet.
func (in *incoming) validPartial() bool {
	d := in.partial
	if d == nil {
		return true
	}
	valid, bytes := in.awaited.has(in.shard) && d.Earliest == 0, int64(0)
	d.Items.Ascend(func(it keyspace.Item) bool {
		bytes += it.Size()
		valid = valid && shard.Of(it.Key()) == in.shard && (it.Expiry() != 0) == d.Deadlines.Has(it.Deadline())
		return valid
	})
	return valid && bytes == d.Bytes
}

// verifyPlace checks the order, the number and the finality of a batch.
func (s *State) verifyPlace(i int) error {
	o, next := s.outgoing[i], s.firstBatch()
	if i > 0 && s.outgoing[i-1].leadsTo(o.config, o.to.ID) {
		next = s.outgoing[i-1].batch + 1
	}
	_, more := s.findLeaving(o.config, o.to.ID)
	more = more || i+1 < len(s.outgoing) && s.outgoing[i+1].leadsTo(o.config, o.to.ID)
	if i > 0 && compareOutgoing(s.outgoing[i-1], o) >= 0 || o.batch != next || o.final == more {
		return image.ErrOrder
	}
	return nil
}

// verifyShards checks the shards of a batch. Their order follows from their sizes, so it is the same after a restore.
func (o *Outgoing) verifyShards() error {
	valid, bytes := len(o.shards) == o.moved.len() && slices.IsSortedFunc(o.shards, compareLeaving), int64(0)
	for _, l := range o.shards {
		if d := l.data; d == nil {
			valid = valid && l.bytes == 0
		} else {
			valid = valid && d.Items.Len() > 0 && d.Deadlines == nil && d.Bytes == l.bytes
		}
		valid, bytes = valid && o.moved.has(l.id), bytes+l.bytes
	}
	if !valid || bytes != o.bytes {
		return errShards
	}
	return nil
}
