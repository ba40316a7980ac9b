package sharding

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"diskv/internal/release"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/session"
	"diskv/shard"
)

// Outgoing is a batch of shards that a group keeps for their next owner. A
// config took them from the group, which then froze them together. An Outgoing
// never changes, and any goroutine may read it.
type Outgoing struct {
	config   uint64
	from     shard.GroupID
	to       shard.Group
	batch    uint32           // numbered from firstBatch on
	final    bool             // no further batch follows
	sealed   bool             // see [Outgoing.Sealed]
	logTime  int64            // ns: log time at the freeze
	sessions session.Snapshot // all sessions at the freeze
	shards   []leavingShard   // in the order of the stream
	moved    shardSet         // the same shards
	bytes    int64            // total size of their items

	copiedIn uint64         // the generation of the space in which a spill has made this copy; 0: none has
	files    keyspace.Files // only in the results of [State.Outgoing]
}

type leavingShard struct {
	id    shard.ID
	data  *keyspace.ShardData // nil: empty
	bytes int64               // the same as in data
}

// add adds a shard. The caller must then call [Outgoing.sort].
func (o *Outgoing) add(id shard.ID, d *keyspace.ShardData) {
	l := leavingShard{id: id, data: d}
	if d != nil {
		l.bytes = d.Bytes
	}
	o.shards = append(o.shards, l)
	o.moved.add(id)
	o.bytes += l.bytes
}

// sort puts the shards into the order of the stream: by size, then by number.
// Small shards come first, so that most shards are served again soon.
func (o *Outgoing) sort() { slices.SortFunc(o.shards, compareLeaving) }

func compareLeaving(a, b leavingShard) int {
	return cmp.Or(cmp.Compare(a.bytes, b.bytes), cmp.Compare(a.id, b.id))
}

// discount takes the batch out of the sizes of its space.
func (o *Outgoing) discount(space *keyspace.Space) {
	space.Bytes -= o.sessions.Bytes()
	for _, l := range o.shards {
		if l.data != nil {
			space.Discount(l.data)
		}
	}
}

// find returns the index of a shard in the stream.
func (o *Outgoing) find(id shard.ID) (int, bool) {
	i := slices.IndexFunc(o.shards, func(l leavingShard) bool { return l.id == id })
	return i, i >= 0
}

// Outgoing returns a frozen batch for a group with a config, until it is
// released. Batch 0 is the first one.
func (s *State) Outgoing(config uint64, to shard.GroupID, batch uint32) (*Outgoing, bool) {
	if batch == 0 {
		batch = s.firstBatch()
	}
	i, ok := s.findOutgoing(config, to, batch)
	if !ok {
		return nil, false
	}
	return s.share(s.outgoing[i]), true
}

// Kept yields the shards that this group keeps for others, each with its target
// group. If a shard has left twice, the later target comes last.
func (s *State) Kept(yield func(shard.ID, shard.Group) bool) {
	for _, o := range s.outgoing {
		for id := range o.moved.all {
			if !yield(id, o.to) {
				return
			}
		}
	}
}

// KeptData yields the data of those shards, unless they are empty.
func (s *State) KeptData(yield func(*keyspace.ShardData) bool) {
	for _, o := range s.outgoing {
		for _, l := range o.shards {
			if l.data != nil && !yield(l.data) {
				return
			}
		}
	}
}

func (s *State) findOutgoing(config uint64, to shard.GroupID, batch uint32) (int, bool) {
	return slices.BinarySearchFunc(s.outgoing, Outgoing{config: config, to: shard.Group{ID: to}, batch: batch},
		func(o *Outgoing, want Outgoing) int { return compareOutgoing(o, &want) })
}

// batches returns the range in s.outgoing of the batches for a config and a
// target group.
func (s *State) batches(config uint64, to shard.GroupID) (first, end int) {
	first, _ = s.findOutgoing(config, to, 0)
	for end = first; end < len(s.outgoing) && s.outgoing[end].leadsTo(config, to); end++ {
	}
	return first, end
}

func (o *Outgoing) leadsTo(config uint64, to shard.GroupID) bool {
	return o.config == config && o.to.ID == to
}

func compareOutgoing(a, b *Outgoing) int {
	return cmp.Or(cmp.Compare(a.config, b.config), cmp.Compare(a.to.ID, b.to.ID), cmp.Compare(a.batch, b.batch))
}

// release drops the shards that are kept for a group since a config.
func (s *State) release(config uint64, to shard.GroupID) (refusal string) {
	if _, waiting := s.findLeaving(config, to); waiting {
		return fmt.Sprintf("%s shards are still waiting to migrate to group %d in config %d", CodeTooEarly, to, config)
	}
	if first, end := s.batches(config, to); first < end {
		for _, o := range s.outgoing[first:end] {
			o.discount(s.space)
		}
		s.outgoing = append(slices.Clone(s.outgoing[:first]), s.outgoing[end:]...) // images share the slice
		s.changed()
	}
	return ""
}

// ChunkAt returns the part of the stream after a cursor, for a group with a feature level.
// The cursor is empty or the Next of an earlier chunk of the stream, and it must be in this batch
// ([Format.CursorBatch]). The chunk has at most limit bytes and at most [MaxChunk], unless a single entry has more.
// A long string takes several chunks, and a chunk ends early if it has many entries of collections.
//
// The stream of a batch begins with the sessions, by id. The shards follow,
// small ones first. Each shard has its keys in ascending order and then a mark
// that it is complete. After that comes the next batch.
//
// The error means that the cursor is not in this batch, or it is [ErrUnreadable].
func (o *Outgoing) ChunkAt(level release.Level, cursor []byte, limit int) ([]byte, error) {
	at, err := readCursor(cursor)
	if len(cursor) == 0 && BatchIndex(o.batch) == 0 {
		at.batch = o.batch
	}
	if err == nil {
		err = o.locate(at)
	}
	if err != nil {
		return nil, fmt.Errorf("batch %d of config %d to group %d: %w", o.batch, o.config, o.to.ID, err)
	}
	w := chunkWriter{files: o.files, limit: min(limit, MaxChunk) - chunkFixed - len(cursor), at: at, splitsStrings: level >= release.StringParts}
	w.boundsElements = level >= release.BoundedChunks
	w.entries = make([]byte, 0, max(min(int64(w.limit), o.bytes), 0))
	complete := o.write(&w)
	if w.err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreadable, w.err)
	}
	if complete && !o.final {
		w.at = w.at.next()
	}
	head := ChunkHead{
		Config: o.config, From: o.from, To: o.to.ID, LogTime: o.logTime, SessionTime: o.logTime + o.sessions.Offset()*nanosPerMilli,
		Start: cursor, Next: w.at.encode(), Last: complete && o.final, owners: w.owners,
	}
	size := chunkFixed + len(head.Start) + len(head.Next) + len(w.entries)
	return appendChunk(make([]byte, 0, size), &head, w.entries), nil
}

// ErrUnreadable means that this member has the batch, but cannot read a value of it now. Another member may.
var ErrUnreadable = errors.New("this member cannot read the shards now")

var errFilesDropped = errors.New("it has dropped its state")

// locate returns an error unless a position is in this batch.
func (o *Outgoing) locate(p position) error {
	it, found := o.itemAt(p)
	if found && p.kind == behindItem && p.sent > 0 {
		if it.Cold() && len(o.files) == 0 {
			return fmt.Errorf("%w: %w", ErrUnreadable, errFilesDropped)
		}
		whole, err := o.files.Whole(it)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrUnreadable, err)
		}
		found = image.Within(whole, p.sent)
	}
	if !found {
		return errCursorElsewhere
	}
	return nil
}

// itemAt reports whether the batch has the session, shard or key of a position. It returns the item of such a key.
func (o *Outgoing) itemAt(p position) (it keyspace.Item, found bool) {
	switch {
	case p.batch != o.batch:
		return it, false
	case p.kind == atStart:
		return it, true
	case p.kind == behindSession:
		return it, o.sessions.Has(p.session)
	}
	i, ok := o.find(p.shard)
	if !ok || p.kind == behindShard {
		return it, ok
	}
	if o.shards[i].data == nil {
		return it, false
	}
	return o.shards[i].data.Items.Get(keyspace.At(p.key))
}

// write writes the entries from w's position on. It reports whether all of them
// fitted.
func (o *Outgoing) write(w *chunkWriter) bool {
	next := 0
	switch w.at.kind {
	case behindItem:
		next, _ = o.find(w.at.shard)
	case behindShard:
		next, _ = o.find(w.at.shard)
		next++
	default:
		for e := range o.sessions.After(w.at.session) {
			if !o.moved.has(e.Shard) {
				e.Reply = nil // a retry goes to the group of its keys
			}
			if e.Effect.Kind == session.Round {
				e.Reply = nil // no proxy serves a sharded cluster, so its numbers only have to stay used up
			}
			if !w.session(&e) {
				return false
			}
		}
	}
	for ; next < len(o.shards); next++ {
		if !o.writeShard(w, &o.shards[next]) {
			return false
		}
	}
	return true
}

func (o *Outgoing) writeShard(w *chunkWriter, l *leavingShard) bool {
	more := true
	if l.data != nil && l.data.Spillable.Cold > 0 && len(o.files) == 0 {
		w.err = errFilesDropped
		return false
	}
	if l.data != nil {
		var after []byte // nil, not empty: the empty key may exist
		if w.at.kind == behindItem && w.at.shard == l.id {
			after = w.at.key
		}
		items := keyspace.Ahead{Files: o.files, Visit: func(it keyspace.Item) bool { return w.item(l.id, &it) }}
		l.data.Items.AscendGreaterOrEqual(keyspace.At(after), func(it keyspace.Item) bool {
			if after == nil || w.at.sent > 0 || !bytes.Equal(after, it.Key()) {
				more = items.Add(it)
			}
			return more
		})
		more = items.Flush()
		w.err = cmp.Or(w.err, items.Err)
	}
	if !more {
		return false
	}
	return w.mark(l.id)
}
