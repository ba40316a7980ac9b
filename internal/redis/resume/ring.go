package resume

import (
	"slices"
	"time"
)

const (
	// TickInterval is the time between two calls of [Ring.Tick].
	TickInterval = time.Second
	// KeepTime is the least time for which a ring keeps a message, while it has the memory.
	KeepTime  = 5 * time.Second
	keepTicks = int64(KeepTime / TickInterval)
	// witnessTicks is the time after which a message that one member has got is overdue at the others. It leaves time for a replay.
	witnessTicks = 2
	// forgetTicks is the silence after which the process of a source counts as ended. A subscriber that was away for that
	// long has a gap anyway.
	forgetTicks = 6 * keepTicks
)

// Ring has the progress of each source at one member, and the last messages.
type Ring struct {
	sources []*source // the member's own, the log, and the other processes
	history history
	ticks   int64
	// wantedUntil is the tick up to which the ring keeps messages. It outlasts the last subscriber, who may be on its way here.
	wantedUntil int64
	version     uint64 // of the position
	news        bool   // the position has a new source, or a new missed message
}

// source is the progress of one source, in which Missed <= dropped <= Latest.
type source struct {
	Progress
	dropped Seq                   // the last message that the history lacks
	heard   int64                 // tick
	past    [witnessTicks + 2]Seq // Latest at the last ticks, the newest first
}

// NewRing returns the ring of a process. It keeps nothing until it is wanted.
func NewRing(own Source) *Ring {
	r := &Ring{version: 1}
	r.source(own)
	r.source(Log)
	return r
}

// source returns the progress of a source, which has just been heard of.
func (r *Ring) source(name Source) *source {
	s := r.find(name)
	if s == nil {
		s = &source{Progress: Progress{Latest: ID{Source: name}}}
		r.sources = append(r.sources, s)
		r.version++
		r.news = true
	}
	if len(r.sources) > maxSources {
		r.sources = slices.Delete(r.sources, 2, 3)
	}
	s.heard = r.ticks
	return s
}

func (r *Ring) find(name Source) *source {
	for _, s := range r.sources {
		if s.Latest.Source == name {
			return s
		}
	}
	return nil
}

// Want makes the ring keep messages for the next [KeepTime].
func (r *Ring) Want() { r.wantedUntil = r.ticks + keepTicks + 1 }

// Keeps reports whether the ring is wanted.
func (r *Ring) Keeps() bool { return r.ticks < r.wantedUntil }

// Own returns the ID of the last plain message that was published at this member.
func (r *Ring) Own() ID { return r.sources[0].Latest }

// Next returns the ID for the next one.
func (r *Ring) Next() ID {
	id := r.Own()
	id.Number++
	return id
}

// Expect prepares for a message. If the one before it has not come, it never will in its order.
func (r *Ring) Expect(id ID) {
	if id.Source >= FirstProcess && id.Number > 0 {
		id.Number--
		r.Lose(id)
	}
}

// Lose notes that a source has come as far as id. The messages that the ring has not got by now are missed.
func (r *Ring) Lose(id ID) {
	s := r.source(id.Source)
	if s.Latest.Before(id.Seq) {
		s.Progress = Progress{Latest: id, Missed: id.Seq}
		s.dropped = id.Seq
		r.version++
		r.news = true
	}
}

// Reach notes that a source has come as far as id, and that the ring has got all its messages.
func (r *Ring) Reach(id ID) {
	s := r.source(id.Source)
	if s.Latest.Before(id.Seq) {
		s.Latest = id
		r.version++
	}
}

// Add takes a message behind [Ring.Expect], and keeps it within a limit of bytes. It ignores one that has come late.
func (r *Ring) Add(m Message, limit int64) {
	if m.ID.Source == Unnamed {
		return
	}
	s := r.source(m.ID.Source)
	if !s.Latest.Before(m.ID.Seq) {
		return
	}
	s.Latest = m.ID
	r.version++
	if !r.Keeps() {
		s.dropped = m.ID.Seq
		return
	}
	r.history.add(m, r.ticks)
	r.trim(limit)
}

// trim drops the messages that are too old, or exceed a limit of bytes.
func (r *Ring) trim(limit int64) {
	for r.history.exceeds(limit, r.ticks-keepTicks) {
		id := r.history.dropOldest()
		if s := r.find(id.Source); s != nil {
			s.dropped = later(s.dropped, id.Seq)
		}
	}
}

// Tick lets a [TickInterval] pass.
func (r *Ring) Tick(limit int64) {
	r.ticks++
	r.sources[0].heard = r.ticks
	r.sources[1].heard = r.ticks
	r.sources = slices.DeleteFunc(r.sources, func(s *source) bool { return r.ticks-s.heard > forgetTicks })
	for _, s := range r.sources {
		copy(s.past[1:], s.past[:])
		s.past[0] = s.Latest.Seq
	}
	r.trim(limit)
	r.history.dropIndex()
}

// Witnessed returns the messages of other processes that have become overdue with the last tick, as the last ID of each. The member
// announces them like its own. Otherwise one that is cut off from only their source would take that for ended, and report no gap.
func (r *Ring) Witnessed() (ids []ID) {
	for _, s := range r.sources[2:] {
		if overdue := s.past[witnessTicks]; overdue != s.past[witnessTicks+1] {
			ids = append(ids, ID{s.Latest.Source, overdue})
		}
	}
	return ids
}

// Bytes returns the memory of the kept messages.
func (r *Ring) Bytes() int64 { return r.history.bytes }

// TakeNews returns true once after the position has changed in a way that subscribers must learn before the next message.
func (r *Ring) TakeNews() bool {
	news := r.news
	r.news = false
	return news
}

// Version changes with the position, and is never 0.
func (r *Ring) Version() uint64 { return r.version }

// Position returns the present position.
func (r *Ring) Position() Position {
	p := make(Position, len(r.sources))
	for i, s := range r.sources {
		p[i] = s.Progress
	}
	return p
}

// Replay returns the kept messages behind a cursor in their order, and the position from which they go on. It selects them
// by their channels, unless that is nil. A source that the cursor lacks may be older than the subscription, so it is not replayed.
func (r *Ring) Replay(c Cursor, channels []string) (from Position, messages []*Message) {
	from = r.Position()
	var passed Cursor
	for i, s := range r.sources {
		known := c.find(s.Latest.Source)
		if known < 0 {
			continue
		}
		id := ID{s.Latest.Source, s.dropped}
		from[i] = Progress{Latest: id, Missed: s.dropped}
		id.Seq = later(id.Seq, c[known].Seq)
		passed = append(passed, id)
	}
	from = slices.DeleteFunc(from, func(p Progress) bool { return c.find(p.Latest.Source) < 0 && r.hasEnded(p.Latest.Source) })
	for m := range r.history.on(channels) {
		if i := passed.find(m.ID.Source); i >= 0 && passed[i].Before(m.ID.Seq) {
			messages = append(messages, m)
		}
	}
	return from, messages
}

// hasEnded reports whether a process has been silent for longer than a subscriber may be away.
func (r *Ring) hasEnded(name Source) bool { return r.ticks-r.find(name).heard > keepTicks+1 }
