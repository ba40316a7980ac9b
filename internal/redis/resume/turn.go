package resume

import (
	"encoding/binary"
	"time"

	"diskv/internal/wire"
)

// A publisher that moves leaves its unanswered messages behind. Some members may have got them, and they may still be on their way,
// as from a member that is cut off. So the proxy numbers the messages of each connection, and sends the unanswered ones again under
// their old numbers. A member, and the proxy of a subscriber, remember the highest number of each publisher, and drop a second copy.
//
// A message that was answered has no second copy. If that comes behind a later one, it is not dropped silently: it is a gap.

// Turn is the place of a message among those of one connection of a proxy. Its encoding, with little-endian numbers:
//
//	 0  8  publisher
//	 8  8  number
//	16  8  first number of Unanswered
//	24  8  last number of Unanswered
type Turn struct {
	Publisher  uint64 // 0: the message has no turn
	Number     uint64 // from 1
	Unanswered Span   // the last messages up to this one whose link has failed before their reply
}

// Span is a range of numbers. The zero value is empty, because no message has the number 0.
type Span struct{ First, Last uint64 }

// TurnBytes is the size of an encoded turn.
const TurnBytes = 32

// Add lets the span end at a number. One that neither lies in it nor follows it begins a new span.
func (s *Span) Add(number uint64) {
	if s.First == 0 || number < s.First || number > s.Last+1 {
		s.First = number
	}
	s.Last = number
}

func (s Span) has(number uint64) bool { return s.First <= number && number <= s.Last }

// Append appends the encoding.
func (t Turn) Append(dst []byte) []byte {
	for _, n := range [...]uint64{t.Publisher, t.Number, t.Unanswered.First, t.Unanswered.Last} {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	return dst
}

// ParseTurn is the reverse of [Turn.Append].
func ParseTurn(b []byte) (Turn, error) {
	r := wire.NewReader(b)
	t := readTurn(r)
	return t, r.Close()
}

func readTurn(r *wire.Reader) Turn {
	t := Turn{Publisher: r.Uint64(), Number: r.Uint64(), Unanswered: Span{r.Uint64(), r.Uint64()}}
	if t.Publisher == 0 {
		r.Fail(wire.ErrBadValue)
	}
	return t
}

// Order is the place of a message among those of its publisher that have come so far.
type Order uint8

const (
	// InOrder is a message that follows all of them.
	InOrder Order = iota
	// Doubled is an unanswered message that has come already, or that its proxy has given up before it sent a later one.
	Doubled
	// Overtaken is an answered message that comes behind a later one.
	Overtaken
)

// RepeatTime is the time for which a proxy sends an unanswered message again. It is as long as a write waits there by default.
const RepeatTime = 30 * time.Second

// maxPublishers is the number of publishers at which [Turns] ages early.
const maxPublishers = 1 << 16

// Turns has the last turn of each recent publisher. The zero value is ready.
type Turns struct {
	recent, older map[uint64]lastTurn
}

type lastTurn struct {
	got        Span // the last numbers, which have come without a hole
	unanswered Span
}

// Take notes the turn of a message, and returns its order.
func (all *Turns) Take(t Turn) Order {
	if t.Publisher == 0 {
		return InOrder
	}
	switch last := all.last(t.Publisher); {
	case t.Number > last.got.Last:
		last.got.Add(t.Number)
		last.unanswered = t.Unanswered
		all.remember(t.Publisher, last)
		return InOrder
	case last.got.has(t.Number) || t.Unanswered.has(t.Number) || last.unanswered.has(t.Number):
		return Doubled
	}
	return Overtaken
}

// Skips reports whether a message leaves out earlier ones of a known publisher. Its former member may have relayed them too slowly.
func (all *Turns) Skips(t Turn) bool {
	last := all.last(t.Publisher)
	return last.got.Last != 0 && t.Number > last.got.Last+1
}

func (all *Turns) last(publisher uint64) lastTurn {
	if last, isRecent := all.recent[publisher]; isRecent {
		return last
	}
	return all.older[publisher]
}

func (all *Turns) remember(publisher uint64, last lastTurn) {
	if len(all.recent) >= maxPublishers {
		all.Age()
	}
	if all.recent == nil {
		all.recent = make(map[uint64]lastTurn)
	}
	all.recent[publisher] = last
}

// Age forgets the publishers that have been silent since the call before.
func (all *Turns) Age() {
	all.older = all.recent
	all.recent = nil
}
