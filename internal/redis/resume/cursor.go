package resume

import (
	"slices"

	"diskv/internal/wire"
)

// maxSources bounds a cursor. It keeps sources that its member does not know, because the next one may.
const maxSources = 128

// Cursor has the last ID of each source that a subscriber has passed. The sources of the last position come first.
type Cursor []ID

func (c Cursor) find(s Source) int {
	return slices.IndexFunc(c, func(id ID) bool { return id.Source == s })
}

// Pass moves the cursor to a message. It returns false if the subscriber must not get that message, because it has passed it already.
func (c *Cursor) Pass(id ID) (fresh bool) {
	if id.Source == Unnamed {
		return true
	}
	i := c.find(id.Source)
	if i < 0 { // a position has each source before its first message
		return true
	}
	fresh = (*c)[i].Before(id.Seq)
	if fresh {
		(*c)[i] = id
	}
	return fresh
}

// Advance moves the cursor to a position, and returns whether it has skipped messages.
func (c *Cursor) Advance(p Position) (gap bool) {
	next := make(Cursor, 0, max(len(*c), len(p)))
	for _, s := range p {
		id := s.Latest
		if i := c.find(id.Source); i >= 0 {
			gap = gap || (*c)[i].Before(s.Missed)
			id.Seq = later(id.Seq, (*c)[i].Seq)
		}
		next = append(next, id)
	}
	for _, id := range *c {
		if len(next) < maxSources && next.find(id.Source) < 0 {
			next = append(next, id)
		}
	}
	*c = next
	return gap
}

// Resume is Advance for the first position of a new link. A source that the cursor lacks may have published in between. If it is the
// member itself, that member was not listening then.
func (c *Cursor) Resume(p Position) (gap bool) {
	gap = len(p) == 0
	for i, s := range p {
		if c.find(s.Latest.Source) < 0 {
			gap = gap || i == 0 || s.Latest.Seq != Seq{}
		}
	}
	skipped := c.Advance(p)
	return gap || skipped
}

// Append appends the encoding, which is that of each ID.
func (c Cursor) Append(dst []byte) []byte {
	for _, id := range c {
		dst = id.Append(dst)
	}
	return dst
}

// ParseCursor is the reverse of [Cursor.Append].
func ParseCursor(b []byte) (c Cursor, err error) {
	r := wire.NewReader(b)
	for r.Len() >= IDBytes && len(c) < maxSources {
		c = append(c, readID(r))
	}
	return c, r.Close()
}
