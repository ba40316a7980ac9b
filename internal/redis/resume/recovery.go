package resume

import (
	"encoding/binary"
	"slices"

	"diskv/internal/wire"
)

// A message can miss a member: the link breaks, the queue overflows, or its sender dies between two members. The next message of its
// source reveals that, but there may be none. So a member with subscribers asks all others each second how far each source has come.
// It fetches what it lacks from their rings, and only a message that nobody has any more is a gap.
//
// A message that is merely on its way should stay there, because its link also keeps it behind the writes of its publisher.
// So a member fetches only if a source has stood still for a whole second behind a sighting.

// Sighting is what one member knows of a source. Its encoding, with little-endian numbers:
//
//	 0  20  ID of the last message
//	20   2  silence
type Sighting struct {
	Latest  ID
	Silence uint16 // ticks since the last sign of life of the source
}

const sightingBytes = IDBytes + 2

// AppendSightings appends the encoding of each sighting.
func AppendSightings(dst []byte, all []Sighting) []byte {
	for _, s := range all {
		dst = binary.LittleEndian.AppendUint16(s.Latest.Append(dst), s.Silence)
	}
	return dst
}

// ParseSightings is the reverse of [AppendSightings].
func ParseSightings(b []byte) (all []Sighting, err error) {
	r := wire.NewReader(b)
	for r.Len() >= sightingBytes && len(all) < maxKnown {
		s := Sighting{readID(r), r.Uint16()}
		if s.Latest.Source < FirstProcess {
			r.Fail(wire.ErrBadValue)
			break
		}
		all = append(all, s)
	}
	return all, r.Close()
}

// Sightings returns what the ring knows of all sources but the log. It leaves out those that another ring may soon forget, because
// that one would take them for new.
func (r *Ring) Sightings() (all []Sighting) {
	for _, s := range r.sources {
		if silence := r.ticks - s.heard; s.Latest.Source != Log && silence <= forgetTicks/2 {
			all = append(all, Sighting{s.Latest, uint16(silence)})
		}
	}
	return all
}

// Hear notes the last sign of life of a source. A new source begins before its first message.
func (r *Ring) Hear(seen Sighting) {
	heard := r.ticks - int64(seen.Silence)
	isNew := r.find(seen.Latest.Source) == nil
	s := r.source(seen.Latest.Source)
	if isNew || heard > s.heard {
		s.heard = heard
	}
}

// lag is the state of a source at the last call of [Ring.Overdue].
type lag struct {
	latest  Seq // of the ring
	sighted Seq // by another member
}

// Overdue hears the sightings of this second. It returns the last message of each source that has stood still since the call before,
// although another member was ahead then.
func (r *Ring) Overdue(seen []Sighting) (overdue []ID) {
	for _, s := range r.sources {
		if s.Latest.Seq == s.lag.latest && s.Latest.Before(s.lag.sighted) {
			overdue = append(overdue, ID{s.Latest.Source, s.lag.sighted})
		}
		s.lag.latest = s.Latest.Seq
	}
	for _, sighting := range seen {
		r.Hear(sighting)
		s := r.source(sighting.Latest.Source)
		s.lag.sighted = later(s.lag.sighted, sighting.Latest.Seq)
	}
	return overdue
}

// maxAbandoned bounds the spans of abandoned messages of a source.
const maxAbandoned = 1024

// Abandon notes that a message of the member's own has reached no majority, so its publisher gets no count. Nobody needs it then.
// Otherwise a member that was cut off would return with messages that the others lack, and end all their subscriptions.
func (r *Ring) Abandon(id ID) {
	s := r.source(id.Source)
	i := len(s.abandoned)
	for i > 0 && s.abandoned[i-1].First > id.Number {
		i--
	}
	if i > 0 && s.abandoned[i-1].Last+1 == id.Number {
		s.abandoned[i-1].Last++
	} else {
		s.abandoned = slices.Insert(s.abandoned, i, Span{id.Number, id.Number})
	}
	s.abandoned = s.abandoned[max(len(s.abandoned)-maxAbandoned, 0):]
}

// Skip notes that the messages up to id are abandoned, as far as the ring lacks them.
func (r *Ring) Skip(id ID) {
	if r.Lacks(id) {
		r.source(id.Source).Latest = id
		r.version++
	}
}

// Behind returns the next messages of a source, up to about some bytes. They are valid until the next change. They follow from, which
// is id or the last of the abandoned messages behind it. There are none if a message between them is gone.
func (r *Ring) Behind(id ID, bytes int) (from ID, messages []*Message) {
	s := r.find(id.Source)
	if s == nil {
		return id, nil
	}
	for _, span := range s.abandoned {
		if id.Before(s.dropped) && span.has(id.Number+1) {
			id.Number = min(span.Last, s.dropped.Number)
		}
	}
	if id.Before(s.dropped) {
		return id, nil
	}
	for m := range r.history.on(nil) {
		if bytes <= 0 {
			break
		}
		if m.ID.Source == id.Source && id.Before(m.ID.Seq) {
			messages = append(messages, m)
			bytes -= entryBytes + len(m.Body)
		}
	}
	return id, messages
}
