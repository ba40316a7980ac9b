package sharding

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// way identifies a stream: the shards that a config moves from one group to
// another.
type way struct {
	config   uint64
	from, to shard.GroupID
}

func compareWays(a, b way) int {
	return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.config, b.config), cmp.Compare(a.to, b.to))
}

// incoming is the progress of a stream of shards from another group.
type incoming struct {
	way
	giver shard.Group // the source, as in the previous config
	// redirected marks a stream that [Format.AppendRedirect] has restarted. It may
	// also contain shards for other groups.
	redirected bool
	floor      uint32   // see [Arrival]
	cursor     []byte   // position in the stream; never changed in place
	awaited    shardSet // shards that are not served yet; never empty
	// partial holds the received keys of the shard that arrives now, apart from
	// the live state. It is nil if there are none. Images share it like live
	// shards.
	partial *keyspace.ShardData
	shard   shard.ID // the shard of partial
}

var (
	errNotAwaited = errors.New("shard is not awaited from this group")
	errNext       = errors.New("entries do not end where the next chunk begins")
	errMissing    = errors.New("shards are missing at the end of the stream")
	errNoEnd      = errors.New("the stream continues after its last shard")
	errHead       = errors.New("chunk of another stream")
)

// install applies a chunk to the state, if it is the next one of its stream. It
// applies the whole chunk or nothing.
func (s *State) install(config uint64, from shard.GroupID, chunk []byte, f Facts) (refusal string, cost int64) {
	h, entries, err := ReadChunk(chunk)
	to := s.group
	if err == nil {
		to = h.To
	}
	i, ok := s.findIncoming(way{config, from, to})
	if !ok {
		return fmt.Sprintf("%s this group expects no shards from group %d in config %d", CodeStaleChunk, from, config), 0
	}
	in := &s.incoming[i]
	if err == nil && (h.Config != config || h.From != from) {
		err = errHead
	}
	if err == nil && h.owners && f.Level < release.SessionOwners {
		err = errVersion
	}
	skipped := len(in.cursor) == 0 && h.firstBatch() < in.floor
	if err == nil && (skipped || !bytes.Equal(h.Start, in.cursor)) {
		return fmt.Sprintf("%s the stream of config %d from group %d is at another cursor", CodeStaleChunk, config, from), 0
	}
	if err == nil {
		err = in.check(&h, entries, f.Level >= release.CallOff && s.inherits(in))
	}
	if err == nil && f.Level >= release.CheckedChunks { // below it, only the leader checks, before it proposes
		cost, err = s.checkValues(f.Level, in.partial, entries)
	}
	if err != nil {
		return fmt.Sprintf("%s config %d, group %d: %s", CodeBadChunk, config, from, err), cost
	}
	if f.Full {
		return verdict.NoMemoryForShards, cost // the leader proposes the chunk again
	}

	s.freezeAwaited(in, f.LogTime)
	s.adoptSessionTime(h.SessionTime/nanosPerMilli-f.now(), f.Level)
	cost += s.installEntries(in, entries, millisAhead(f.LogTime, h.LogTime), f.now())
	in.cursor = bytes.Clone(h.Next)
	if h.Last || in.awaited == (shardSet{}) {
		s.serveRest(in)
		s.incoming = slices.Delete(s.incoming, i, i+1)
	}
	s.changed()
	return "", cost
}

// check verifies the entries of a chunk before any of them changes the state. A
// chunk that was damaged on its way must not end the group. heir allows a batch that has lost its last shards in a thaw.
func (in *incoming) check(h *ChunkHead, entries []byte, heir bool) error {
	p, err := readCursor(in.cursor)
	if err != nil {
		panic(fmt.Sprintf("sharding: the cursor of a stream from group %d: %v", in.from, err)) // check verified the cursor when it was Next
	}
	if len(in.cursor) == 0 {
		p.batch = h.firstBatch()
	}
	awaited := in.awaited
	r := wire.NewReader(entries)
	for r.Len() > 0 && r.Err() == nil {
		e := readEntry(r)
		switch {
		case r.Err() != nil:
		case e.item.First != p.sent || !p.before(&e.at):
			r.Fail(image.ErrOrder)
		case e.session.Owner != "" && !h.owners:
			r.Fail(image.ErrEntry)
		case e.at.kind == behindSession:
		case !awaited.has(e.at.shard) && !in.redirected:
			r.Fail(errNotAwaited)
		case e.at.kind == behindShard:
			awaited.remove(e.at.shard)
		}
		e.at.batch = p.batch
		p = e.at
	}
	if err := r.Close(); err != nil {
		return fmt.Errorf("entries: %w", err)
	}
	mayEnd := p.kind == behindShard || heir && p.kind != behindItem
	endsBatch := mayEnd && !h.Last && bytes.Equal(p.next().encode(), h.Next)
	if endsBatch {
		p = p.next()
	}
	emptied := heir && endsBatch
	switch {
	case len(entries) == 0 && !emptied, !bytes.Equal(p.encode(), h.Next):
		return errNext
	case in.redirected: // the stream may have shards for other groups, and lack some
	case h.Last && awaited != shardSet{}:
		return errMissing
	case !h.Last && awaited == shardSet{}:
		return errNoEnd
	}
	return nil
}

// next returns the start of the next batch.
func (p *position) next() position { return position{batch: p.batch + 1} }

// before reports whether an entry that leads to next may follow p. It does not
// detect a shard that comes twice.
func (p *position) before(next *position) bool {
	if p.sent > 0 {
		return next.kind == behindItem && bytes.Equal(p.key, next.key)
	}
	switch next.kind {
	case behindSession:
		return p.kind == atStart || p.kind == behindSession && p.session.Compare(next.session) < 0
	case behindItem:
		return p.kind != behindItem || p.shard == next.shard && bytes.Compare(p.key, next.key) < 0
	}
	return p.kind != behindItem || p.shard == next.shard
}

// installEntries applies verified entries to the state. ahead is the time in ms by which now is
// ahead of the other group's log time in the chunk.
func (s *State) installEntries(in *incoming, entries []byte, ahead, now int64) (cost int64) {
	for r := wire.NewReader(entries); r.Len() > 0; {
		cost += work.Key
		e := readEntry(r)
		if e.at.kind != behindSession && !in.awaited.has(e.at.shard) {
			continue // a shard for another group, in a redirected stream
		}
		switch e.at.kind {
		case behindSession:
			s.space.Account(s.sessions.Merge(e.session, now))
		case behindItem:
			d := s.mutablePartial(in, e.at.shard)
			e.item.Expiry = shifted(e.item.Expiry, ahead)
			it := image.Receive(s.space, d, &e.item, s.space.Slot, now) // the slots of the source belong to another log
			if e.item.Next == 0 && it.FirstDate() != 0 {
				it = s.shiftDates(d, it, ahead, now)
			}
			if it.Expiry() != 0 {
				d.Deadlines.ReplaceOrInsert(it.Deadline())
			}
			cost += work.Entry * int64(len(e.item.Entries))
		case behindShard:
			d := in.partial
			if d != nil {
				d = s.mutablePartial(in, e.at.shard)
			}
			in.partial = nil
			in.awaited.remove(e.at.shard)
			s.serve(e.at.shard, d)
		}
	}
	return cost
}

// mutablePartial returns the received part of a shard, for a change.
func (s *State) mutablePartial(in *incoming, id shard.ID) *keyspace.ShardData {
	if in.partial == nil {
		in.partial, in.shard = s.space.NewShard(), id
	}
	if in.shard != id {
		panic(fmt.Sprintf("sharding: shard %d arrives from group %d while %d is not complete", id, in.from, in.shard))
	}
	in.partial = s.space.Own(in.partial)
	return in.partial
}

// shifted returns the deadline of a key from another group, in ms of this
// group's log time. The key keeps the time to live that it had at the time in its chunk.
func shifted(expiry, ahead int64) int64 {
	if expiry == 0 {
		return 0
	}
	return max(command.AddSaturated(expiry, ahead), 1) // 0 would mean never
}

// millisAhead returns the ms by which a log time is ahead of another, both in ns.
func millisAhead(logTime, source int64) int64 {
	ahead := logTime - source
	ms := ahead / nanosPerMilli
	if ahead%nanosPerMilli > 0 {
		ms++ // never expire early
	}
	return ms
}

// shiftDates converts the dates of a whole hash from another group like [shifted], and
// returns the item that the shard has then.
func (s *State) shiftDates(d *keyspace.ShardData, old keyspace.Item, ahead, now int64) keyspace.Item {
	h := old.Dates()
	it := keyspace.NewCollection(keyspace.TypeHash, old.Key(), h.Shifted(ahead), old.Expiry()).ChangedAt(old.Changed())
	it.Touch(now)
	d.Items.ReplaceOrInsert(it)
	s.space.Recount(d, old, it)
	s.space.IndexFields(d, it)
	return it
}

// adoptSessionTime takes the offset of session time, in ms, that matches a group that gives shards, if
// that is ahead. A group that holds nothing takes it in any case, so that the groups of a cluster start
// with the same session time. That ends with its first chunk, whose sessions may have expired since, and would seem new.
func (s *State) adoptSessionTime(offset int64, level release.Level) {
	hasChunks := level >= release.SteadySessionTime && slices.ContainsFunc(s.incoming, func(in incoming) bool { return len(in.cursor) > 0 })
	if offset > s.sessions.Offset() || !hasChunks && s.holdsNothing() {
		s.sessions.SetOffset(offset)
		s.space.ResetDue(s.sessions.NextEnd())
	}
}

// holdsNothing reports whether the group serves no shard, remembers no session and has received no part
// of a shard.
func (s *State) holdsNothing() bool {
	return s.sessions.Empty() && !slices.ContainsFunc(s.states[:], ShardState.Serves) &&
		!slices.ContainsFunc(s.incoming, func(in incoming) bool { return in.partial != nil })
}

// dropPartial drops the received keys of an incomplete shard.
func (s *State) dropPartial(in *incoming) {
	if in.partial != nil {
		s.space.Discount(in.partial)
		in.partial = nil
	}
}

// serveRest starts the service of the shards that a stream did not bring. They
// are empty.
func (s *State) serveRest(in *incoming) {
	s.dropPartial(in)
	for id := range in.awaited.all {
		s.serve(id, nil)
	}
	in.awaited = shardSet{}
}

func (s *State) findIncoming(of way) (int, bool) {
	return slices.BinarySearchFunc(s.incoming, of, func(in incoming, of way) int { return compareWays(in.way, of) })
}
