package resume

import (
	"cmp"
	"slices"
	"time"
)

const (
	// TickInterval is the time between two calls of [Ring.Tick].
	TickInterval = time.Second
	// KeepTime is the least time for which a ring keeps a message, while it has the memory.
	KeepTime  = 5 * time.Second
	keepTicks = int64(KeepTime / TickInterval)
	// forgetTicks is the silence after which a ring forgets a source.
	forgetTicks = 600
	// maxKnown bounds the sources of a ring. Each process of a cluster has up to two.
	maxKnown = 2048
)

// Ring has the progress of each source at one member, and the last messages.
type Ring struct {
	sources []*source // the member's own, the log, and the other processes
	history history
	traces  traces
	ticks   int64
	// wantedUntil is the tick up to which the ring keeps messages. It outlasts the last subscriber, who may be on its way here.
	wantedUntil int64
	heldUntil   int64  // tick; see [Ring.Hold]
	held        int64  // ticks for which messages have not aged
	version     uint64 // of the position
	news        bool   // the position has a new source, or a new missed message
}

// source is the progress of one source, in which Missed <= untraced <= dropped <= Latest.
type source struct {
	Progress
	dropped  Seq   // the last message that the history lacks
	untraced Seq   // the last one of those whose channel is unknown
	aged     Seq   // dropped, when the traces last aged
	heard    int64 // tick of its last sign of life
	lag      lag
	// coming is the last message that has come, while those from there to Missed may still be on their way; nil: none is expected.
	coming *Seq

	abandoned []Span // in ascending order; only of the member's own sources
}

// NewRing returns the ring of a process. It keeps nothing until it is wanted.
func NewRing(own Source) *Ring {
	r := &Ring{version: 1}
	r.source(own)
	r.source(Log)
	return r
}

// source returns the progress of a source, and adds it if it is new.
func (r *Ring) source(name Source) *source {
	if s := r.find(name); s != nil {
		return s
	}
	if len(r.sources) >= maxKnown {
		oldest := slices.MinFunc(r.sources[2:], func(a, b *source) int { return cmp.Compare(a.heard, b.heard) })
		r.sources = slices.DeleteFunc(r.sources, func(s *source) bool { return s == oldest })
	}
	s := &source{Progress: Progress{Latest: ID{Source: name}}, heard: r.ticks}
	r.sources = append(r.sources, s)
	r.traces.calmFrom = r.ticks + startTicks
	r.version++
	r.news = true
	return s
}

// Introduce adds a source if it is new. A position has each source before its first message.
func (r *Ring) Introduce(name Source) {
	if name != Unnamed {
		r.source(name)
	}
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

// Hold keeps the messages from aging for the next seconds. A subscriber of many channels may need long until it can ask for its replay.
func (r *Ring) Hold() { r.heldUntil = r.ticks + keepTicks }

// oldestTick returns the tick of the oldest message that a subscriber may still need.
func (r *Ring) oldestTick() int64 { return r.ticks - keepTicks - r.held }

// Keeps reports whether the ring is wanted.
func (r *Ring) Keeps() bool { return r.ticks < r.wantedUntil }

// Own returns the ID of the last plain message that was published at this member.
func (r *Ring) Own() ID { return r.sources[0].Latest }

// IsOwn reports whether a source is one of this member's.
func (r *Ring) IsOwn(name Source) bool { return name.WithinGroup() == r.Own().Source.WithinGroup() }

// Latest returns the last message of a source that the ring has got or missed.
func (r *Ring) Latest(name Source) ID {
	if s := r.find(name); s != nil {
		return s.Latest
	}
	return ID{Source: name}
}

// Next returns the ID for the next message of one of the member's own sources.
func (r *Ring) Next(name Source) ID {
	id := r.Latest(name)
	id.Number++
	return id
}

// Lacks reports whether the ring has yet to come as far as a message.
func (r *Ring) Lacks(id ID) bool { return r.Latest(id.Source).Before(id.Seq) }

// Has reports whether the ring has got a message since its last loss.
func (r *Ring) Has(id ID) bool {
	s := r.find(id.Source)
	return s != nil && s.Missed.Before(id.Seq) && !s.Latest.Before(id.Seq)
}

// Arrive notes that a message has come, and returns whether it is the next one for the subscribers. Those of the log always are.
func (r *Ring) Arrive(id ID) (isNext bool) {
	if id.Source <= Log || r.Lacks(id) {
		return true
	}
	s := r.source(id.Source)
	if s.coming == nil || !s.coming.Before(id.Seq) {
		return false
	}
	*s.coming = id.Seq
	return true
}

// Pass is [Ring.Lose] for messages that may merely be on their way. Subscribers still get those that come before any later one.
func (r *Ring) Pass(id ID) {
	s := r.source(id.Source)
	coming := cmp.Or(s.coming, new(s.Latest.Seq))
	r.Lose(id)
	s.coming = coming
}

// Lose notes that a source has come as far as id. The messages that the ring has not got by now are missed.
func (r *Ring) Lose(id ID) {
	s := r.source(id.Source)
	if s.Latest.Before(id.Seq) {
		s.Progress = Progress{Latest: id, Missed: id.Seq}
		s.dropped = id.Seq
		s.untraced = id.Seq
		s.coming = nil
		r.version++
		r.news = true
	}
}

// Reach notes that the log has come as far as id, and that the ring has got all its messages. That changes no version, so idle
// subscribers cost nothing. Their cursors catch up when a new process appears, which lacks the slots before its start.
func (r *Ring) Reach(id ID) {
	s := r.source(id.Source)
	if s.Latest.Before(id.Seq) {
		s.Latest = id
	}
}

// Add takes a message whose predecessor the ring has got or missed, and keeps it within a limit of bytes. It ignores one that has come late.
func (r *Ring) Add(m Message, limit int64) {
	if m.ID.Source == Unnamed {
		return
	}
	s := r.source(m.ID.Source)
	if !s.Latest.Before(m.ID.Seq) {
		return
	}
	s.Latest = m.ID
	s.coming = nil
	s.heard = r.ticks
	r.version++
	if !r.Keeps() {
		s.dropped = m.ID.Seq
		s.untraced = m.ID.Seq
		return
	}
	r.history.add(m, r.ticks)
	r.trim(limit)
}

// trim drops the messages that are too old, or exceed a limit of bytes.
func (r *Ring) trim(limit int64) {
	for r.history.exceeds(limit, r.oldestTick()) {
		m := r.history.dropOldest()
		if s := r.find(m.ID.Source); s != nil {
			s.dropped = later(s.dropped, m.ID.Seq)
		}
		if !m.Copy {
			r.trace(&m)
		}
	}
}

// Tick lets a [TickInterval] pass.
func (r *Ring) Tick(limit int64) {
	r.ticks++
	r.held++
	if r.ticks > r.heldUntil {
		r.held = 0
	}
	for _, s := range r.sources {
		if r.IsOwn(s.Latest.Source) || !s.Latest.Source.isProcess() { // a log never ends
			s.heard = r.ticks
		}
	}
	r.sources = slices.DeleteFunc(r.sources, func(s *source) bool { return r.ticks-s.heard > forgetTicks })
	r.trim(limit)
	r.history.dropIndex()
	r.endEra()
}

// Bytes returns the memory of the kept messages.
func (r *Ring) Bytes() int64 { return r.history.bytes + r.traces.bytes() }

// TakeNews returns true once after the position has changed in a way that subscribers must learn before the next message.
func (r *Ring) TakeNews() bool {
	news := r.news
	r.news = false
	return news
}

// Version changes when subscribers need a new position, and is never 0.
func (r *Ring) Version() uint64 { return r.version }

// shown returns the sources of a position. The oldest processes give way.
func (r *Ring) shown() []*source {
	return slices.Concat(r.sources[:2], r.sources[2+max(len(r.sources)-maxSources, 0):])
}

// Position returns the present position.
func (r *Ring) Position() (p Position) {
	for _, s := range r.shown() {
		p = append(p, s.Progress)
	}
	return p
}

// Replay returns the kept messages behind a cursor in their order, and the position from which they go on. It selects them
// by their channels, unless that is nil. A source that the cursor lacks may be older than the subscription. It is replayed only if
// the ring has all its messages, as for a process that has started while the subscriber was away.
func (r *Ring) Replay(c Cursor, channels []string) (from Position, messages []*Message) {
	from = r.Position()
	dropped := r.droppedOn(channels)
	var passed Cursor
	for i, s := range r.shown() {
		known := c.find(s.Latest.Source)
		if known < 0 && (len(c) == 0 || s.dropped != Seq{}) {
			continue
		}
		id := ID{s.Latest.Source, s.dropped}
		from[i] = Progress{Latest: id, Missed: dropped[i].Seq}
		if known >= 0 {
			id.Seq = later(id.Seq, c[known].Seq)
		}
		passed = append(passed, id)
	}
	from = slices.DeleteFunc(from, func(p Progress) bool { return c.find(p.Latest.Source) < 0 && r.hasEnded(p.Latest.Source) })
	for m := range r.history.on(channels) {
		if i := passed.find(m.ID.Source); i >= 0 && passed[i].Before(m.ID.Seq) && !m.Copy {
			messages = append(messages, m)
		}
	}
	return from, messages
}

// hasEnded reports whether a process has been silent for longer than a subscriber may be away.
func (r *Ring) hasEnded(name Source) bool { return r.find(name).heard < r.oldestTick()-1 }
