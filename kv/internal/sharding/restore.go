package sharding

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/session"
	"diskv/shard"
)

var (
	errGroup   = errors.New("group does not match the config")
	errShards  = errors.New("shards do not match the config")
	errPartial = errors.New("keys of an incoming shard do not end at the cursor")
)

// ReadRecord reads a record of one of the kinds Group, Incoming, Leaving and Outgoing, into the state of a
// plain group. r has checked their order.
func (s *State) ReadRecord(in *wire.Reader, kind byte, count uint32, r *image.Reader) {
	switch kind {
	case image.Group:
		s.readGroupRecord(in, count, r)
	case image.Incoming:
		s.readIncoming(in, count, r.Level)
	case image.Leaving:
		s.readLeaving(in, count, r.Level)
	case image.Outgoing:
		s.readOutgoing(in, count, r.Level)
	default:
		in.Fail(image.ErrKind)
	}
}

// RestoreSession adds a session to the batch of the last record.
func (s *State) RestoreSession(e session.Session) {
	s.space.Bytes += s.outgoing[len(s.outgoing)-1].sessions.Restore(e)
}

// readGroupRecord reads the record of the group and its config.
func (s *State) readGroupRecord(in *wire.Reader, converted uint32, r *image.Reader) {
	s.group, s.incarnation, s.detached = shard.GroupID(in.Uint64()), in.Uint16(), in.Bool()
	encoded := in.Bytes(maxEncodedConfig)
	if converted == 1 && r.Level >= release.Conversion && len(encoded) > 0 {
		s.shardmasters = readShardmasters(in)
	} else if converted != 0 {
		in.Fail(wire.ErrReserved)
	}
	if in.Err() == nil && (s.group == 0 || r.HasDatabases()) {
		in.Fail(image.ErrEntry)
	}
	clear(s.states[:]) // Elsewhere
	if in.Err() != nil || len(encoded) == 0 {
		return
	}
	config, err := shard.DecodeConfig(encoded)
	if err != nil {
		in.Fail(err)
		return
	}
	s.config = config
	for id, owner := range config.Owner {
		if owner == s.group {
			s.states[id] = s.owned()
		}
	}
}

// readIncoming reads the head of a stream from another group. The received keys of
// its unfinished shard follow in records of keys.
func (s *State) readIncoming(in *wire.Reader, count uint32, level release.Level) {
	stream := incoming{way: way{config: in.Uint64(), to: shard.GroupID(in.Uint64())}, redirected: in.Bool(), giver: readGroup(in)}
	stream.from = stream.giver.ID
	cursor := in.Bytes(maxCursor)
	at, err := readCursor(cursor)
	if err != nil {
		in.Fail(err)
	}
	stream.awaited = readShards(in, count)
	if level >= release.CallOff && in.Len() >= 4 {
		stream.floor = in.Uint32()
		if BatchIndex(stream.floor) == 0 || len(cursor) > 0 && at.batch < stream.floor {
			in.Fail(wire.ErrBadValue)
		}
	}
	if in.Err() == nil && (s.config == nil || stream.from == stream.to || stream.config > s.config.Num ||
		!stream.redirected && (stream.config != s.config.Num || stream.to != s.group) ||
		len(s.incoming) > 0 && compareWays(s.incoming[len(s.incoming)-1].way, stream.way) >= 0) {
		in.Fail(errGroup)
	}
	for id := range stream.awaited.all {
		if in.Err() == nil && s.states[id] != s.owned() { // readGroupRecord has set the states by the config alone
			in.Fail(errShards)
		}
		s.states[id] = Awaited
	}
	if in.Err() == nil && at.kind == behindItem && !stream.awaited.has(at.shard) && !stream.redirected {
		in.Fail(errShards)
	}
	if len(cursor) > 0 {
		stream.cursor = bytes.Clone(cursor)
	}
	s.incoming = append(s.incoming, stream)
}

// readLeaving reads the shards that a config takes from the group and that are not
// frozen.
func (s *State) readLeaving(in *wire.Reader, count uint32, level release.Level) {
	l := leaving{config: in.Uint64(), to: readGroup(in), waiting: readShards(in, count)}
	if in.Err() == nil && (s.config == nil || l.config > s.config.Num || l.to.ID == s.group) {
		in.Fail(errGroup)
	}
	if i, found := s.findLeaving(l.config, l.to.ID); in.Err() == nil && (found || i < len(s.leaving)) {
		in.Fail(image.ErrOrder)
	}
	if in.Err() != nil {
		return
	}
	for id := range l.waiting.all {
		thawed := level >= release.CallOff && s.states[id] == Awaited && l.config < s.config.Num
		if s.states[id] != Elsewhere && !thawed {
			in.Fail(errShards)
		}
		s.states[id] = Leaving
	}
	s.leaving = append(s.leaving, l)
}

// readOutgoing reads the head of a batch that is kept for another group. Its
// sessions and keys follow.
func (s *State) readOutgoing(in *wire.Reader, count uint32, level release.Level) {
	o := &Outgoing{config: in.Uint64(), logTime: in.Int64(), sessions: session.NewSnapshot(in.Int64()), batch: in.Uint32(), from: s.group, to: readGroup(in)}
	if count > 0 || level < release.CallOff { // a thaw may empty a batch
		o.moved = readShards(in, count)
	}
	if level >= release.CallOff && in.Len() > 0 {
		o.sealed = in.Bool()
		if !o.sealed {
			in.Fail(wire.ErrBadValue)
		}
	}
	next := s.firstBatch()
	if n := len(s.outgoing); n > 0 {
		last := s.outgoing[n-1]
		if compareOutgoing(last, o) >= 0 {
			in.Fail(image.ErrOrder)
		}
		if last.leadsTo(o.config, o.to.ID) {
			next = last.batch + 1
		}
	}
	if in.Err() == nil && (s.config == nil || o.config > s.config.Num || o.to.ID == s.group || o.batch != next) {
		in.Fail(errGroup)
	}
	for id := range o.moved.all {
		o.shards = append(o.shards, leavingShard{id: id})
	}
	s.outgoing = append(s.outgoing, o)
}

// readGroup is the inverse of appendGroup.
func readGroup(in *wire.Reader) shard.Group {
	g := shard.Group{ID: shard.GroupID(in.Uint64())}
	n := in.Count(4)
	if n > shard.MaxServers {
		in.Fail(wire.ErrTooLong)
		return g
	}
	for range n {
		g.Servers = append(g.Servers, string(in.Bytes(shard.MaxAddress)))
	}
	if in.Err() == nil && g.ID == 0 {
		in.Fail(errGroup)
	}
	if err := shard.CheckServers(g.Servers); in.Err() == nil && err != nil {
		in.Fail(err)
	}
	return g
}

// readShards is the inverse of writeShards.
func readShards(in *wire.Reader, count uint32) shardSet {
	var t shardSet
	if in.Err() == nil && (count == 0 || count > shard.Count) {
		in.Fail(errShards)
	}
	last := -1
	for range count {
		id := shard.ID(in.Uint16())
		if in.Err() == nil && (int(id) <= last || id >= shard.Count) {
			in.Fail(image.ErrOrder)
		}
		if in.Err() != nil {
			break
		}
		t.add(id)
		last = int(id)
	}
	return t
}

// Place implements [image.Place].
func (s *State) Place(section image.Section, id shard.ID) (*keyspace.ShardData, error) {
	if section == image.InIncoming {
		in := &s.incoming[len(s.incoming)-1]
		if at, err := readCursor(in.cursor); err != nil || at.kind != behindItem || at.shard != id {
			return nil, errPartial
		}
		if in.partial == nil {
			in.partial, in.shard = s.space.NewShard(), id
		}
		return in.partial, nil
	}
	o := s.outgoing[len(s.outgoing)-1]
	// The shards are in the order of their numbers until FinishRestore
	// sorts them.
	i, ok := slices.BinarySearchFunc(o.shards, id, func(l leavingShard, id shard.ID) int { return cmp.Compare(l.id, id) })
	if !ok {
		return nil, errShards
	}
	if o.shards[i].data == nil {
		o.shards[i].data = s.space.NewShard()
	}
	return o.shards[i].data, nil
}

// FinishRestore checks and completes the migration state after the last
// record.
func (s *State) FinishRestore() error {
	for id, d := range &s.space.DBs[0].Shards {
		if d != nil && s.states[id] < Held {
			return fmt.Errorf("%w: shard %d has keys and is %s", errShards, id, s.states[id])
		}
		if s.space.DBs[0].Removed[id] != 0 && s.states[id] < Held {
			return fmt.Errorf("%w: shard %d has lost keys and is %s", errShards, id, s.states[id])
		}
	}
	for i := range s.incoming {
		in := &s.incoming[i]
		at, err := readCursor(in.cursor)
		if err != nil {
			return err
		}
		if in.partial == nil {
			if at.kind == behindItem && in.awaited.has(at.shard) {
				return errPartial
			}
			continue
		}
		if last, _ := in.partial.Items.Max(); last.Cold() || !bytes.Equal(last.Key(), at.key) || at.sent > 0 && at.sent != image.EndOf(last) {
			return errPartial
		}
	}
	for n, o := range s.outgoing {
		_, waiting := s.findLeaving(o.config, o.to.ID)
		more := waiting || n+1 < len(s.outgoing) && s.outgoing[n+1].leadsTo(o.config, o.to.ID)
		o.final = !more
		for i := range o.shards {
			l := &o.shards[i]
			if l.data != nil {
				l.bytes = l.data.Bytes
				l.data.Deadlines = nil
				o.bytes += l.bytes
			}
		}
		o.sort()
	}
	s.outgoing = slices.Clip(s.outgoing)
	s.changed()
	return nil
}
