package resume

import "github.com/zeebo/xxh3"

// A cursor must not fall behind the dropped messages, but a position each second for each of thousands of idle subscribers is costly.
// So a ring remembers for a while on which channels it has dropped messages. A subscriber without patterns has missed none of them
// if its cursor has passed those of its own channels. It needs a position only before the ring forgets that.
//
// That time is counted in eras. One ends with each tick, and after some new channels, which bounds the memory.

const (
	eraChannels = 256
	// keptEras is the least time for which a ring knows the channel of a dropped message.
	keptEras = 48
	// A subscriber rests for restEras and up to as many more, so that their positions spread. The other eras cover its absence.
	restEras = keptEras / 3
	// startTicks is the time after the appearance of a process in which nobody rests. Only a cursor from then can resume there.
	startTicks = 3
	// traceBytes is the memory for one channel.
	traceBytes = 96
)

// traces has the last dropped message of each source on each channel, by the hash of its name.
type traces struct {
	recent, older map[uint64]Cursor
	era           int64
	added         int   // channels in this era
	calmFrom      int64 // tick
}

// trace notes a message that has left the history.
func (r *Ring) trace(m *Message) {
	t := &r.traces
	if t.recent == nil {
		t.recent = make(map[uint64]Cursor)
	}
	channel := xxh3.Hash(m.Channel)
	last := t.recent[channel]
	if i := last.find(m.ID.Source); i >= 0 {
		last[i] = m.ID
		return
	}
	t.recent[channel] = append(last, m.ID)
	t.added++
	if t.added == eraChannels {
		r.endEra()
	}
}

func (r *Ring) endEra() {
	t := &r.traces
	t.era++
	t.added = 0
	if t.era%keptEras == 0 || !r.Keeps() {
		r.ageTraces()
	}
}

func (r *Ring) ageTraces() {
	r.traces.older = r.traces.recent
	r.traces.recent = nil
	for _, s := range r.sources {
		s.untraced = later(s.untraced, s.aged)
		s.aged = s.dropped
	}
}

// droppedOn returns for each shown source the last message on some channels that the history may lack. nil stands for all channels.
func (r *Ring) droppedOn(channels []string) (all Cursor) {
	for _, s := range r.shown() {
		id := ID{s.Latest.Source, s.untraced}
		if channels == nil {
			id.Seq = s.dropped
		}
		all = append(all, id)
	}
	for _, name := range channels {
		channel := xxh3.HashString(name)
		all.raise(r.traces.recent[channel])
		all.raise(r.traces.older[channel])
	}
	return all
}

// raise moves the sources of the cursor to some messages, unless they have passed them.
func (c Cursor) raise(ids []ID) {
	for _, id := range ids {
		if i := c.find(id.Source); i >= 0 {
			c[i].Seq = later(c[i].Seq, id.Seq)
		}
	}
}

// Rest is the time for which a subscriber without patterns needs no further position, unless the ring has news. The zero value has ended.
type Rest struct{ until int64 }

// Rest begins that time with a position. spread should differ among the subscribers.
func (r *Ring) Rest(spread uint64) Rest {
	return Rest{r.traces.era + restEras + int64(spread%restEras)}
}

// Lasts reports whether a rest goes on.
func (r *Ring) Lasts(rest Rest) bool {
	return r.traces.era < rest.until && r.ticks >= r.traces.calmFrom
}

func (t *traces) bytes() int64 { return traceBytes * int64(len(t.recent)+len(t.older)) }
