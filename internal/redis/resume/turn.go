package resume

import (
	"encoding/binary"

	"diskv/internal/wire"
)

// A publisher that moves leaves its unanswered messages behind, and they may still be on their way, as from a member that is cut off.
// They must not follow its later ones. So the proxy numbers the messages of each connection, and each one names those that were
// given up before it. A subscriber that has got such a message gets those no more. No message that a member has answered is dropped.

// Turn is the place of a message among those of one connection of a proxy. Its encoding, with little-endian numbers:
//
//	 0  8  publisher
//	 8  8  number
//	16  8  first number of GivenUp
//	24  8  last number of GivenUp
type Turn struct {
	Publisher uint64 // 0: the message has no turn
	Number    uint64 // from 1
	GivenUp   Span   // the last earlier messages without an answer
}

// Span is a range of numbers. The zero value is empty, because no message has the number 0.
type Span struct{ First, Last uint64 }

// TurnBytes is the size of an encoded turn.
const TurnBytes = 32

// GiveUp adds a message to those that the next turns name.
func (t *Turn) GiveUp(number uint64) {
	if t.GivenUp.First == 0 || number != t.GivenUp.Last+1 {
		t.GivenUp.First = number
	}
	t.GivenUp.Last = number
}

// Append appends the encoding.
func (t Turn) Append(dst []byte) []byte {
	for _, n := range [...]uint64{t.Publisher, t.Number, t.GivenUp.First, t.GivenUp.Last} {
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
	t := Turn{Publisher: r.Uint64(), Number: r.Uint64(), GivenUp: Span{r.Uint64(), r.Uint64()}}
	if t.Publisher == 0 {
		r.Fail(wire.ErrBadValue)
	}
	return t
}

// maxPublishers is the number of publishers after which [Turns] forgets the older half.
const maxPublishers = 1 << 10

// Turns has the given-up messages that one subscriber knows of. The zero value is ready.
type Turns struct {
	recent, older map[uint64]Span // by publisher
}

// Take takes the turn of a message. It returns false if a later message of its publisher has come first.
func (all *Turns) Take(t Turn) (inOrder bool) {
	if t.Publisher == 0 {
		return true
	}
	givenUp, isRecent := all.recent[t.Publisher]
	if !isRecent {
		givenUp = all.older[t.Publisher]
	}
	if t.GivenUp.Last > givenUp.Last {
		all.remember(t.Publisher, t.GivenUp)
	}
	return t.Number < givenUp.First || t.Number > givenUp.Last
}

func (all *Turns) remember(publisher uint64, givenUp Span) {
	if all.recent == nil || len(all.recent) >= maxPublishers/2 {
		all.older = all.recent
		all.recent = make(map[uint64]Span)
	}
	all.recent[publisher] = givenUp
}
