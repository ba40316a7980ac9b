// Package resume lets a subscriber behind the proxy miss no message in a failover, and get none twice.
//
// Every member gets every message, but in its own order. So each message has an [ID]: its source, and its place among the messages of
// that source. While a proxy has a subscriber in the group, each member keeps the last seconds of messages in a [Ring]. The proxy keeps a
// [Cursor] for each subscriber, and the next member replays what lies behind it.
//
// On the link of such a subscriber, the member follows each message with a mark, which has its ID. It also sends its [Position] before
// each confirmation and once a second, because the cursor of a quiet channel would otherwise fall out of the ring.
//
// Each member also announces the ID of its last message each second, and a little later those of the others. That reveals lost messages.
//
// Invariants:
//
//  1. A member delivers the messages of a source in their order. It reports each one that it lacks before it delivers the next.
//  2. A subscriber has got every message up to its cursor that was published during its subscription, or a gap has been reported.
//  3. The proxy passes on only messages behind the cursor. So none comes twice.
//  4. A cursor begins at the position of a member, which may lack the last seconds of a source without knowing it. So a replayed message
//     has its age, and the proxy drops one that is older than the subscription.
//
// Whatever cannot be proved counts as a gap. The package has no clock, socket or goroutine.
package resume

import (
	"cmp"
	"encoding/binary"
	"math"

	"diskv/internal/wire"
)

// Source numbers messages. For a plain PUBLISH it is the process of the publisher's member, which draws it at random.
type Source uint64

const (
	// Unnamed is the source of a message that cannot be resumed, such as the event keymiss.
	Unnamed Source = iota
	// Log is the source of the messages of scripts and transactions, and of keyspace events.
	Log
	// FirstProcess is the lowest source of a process.
	FirstProcess
)

// Seq is the place of a message in its source. The zero value precedes all messages.
type Seq struct {
	Number uint64 // counts the messages of a process; in the log it is the slot
	Index  uint32 // counts the messages of that slot
}

// Before reports whether s precedes other.
func (s Seq) Before(other Seq) bool {
	return cmp.Or(cmp.Compare(s.Number, other.Number), cmp.Compare(s.Index, other.Index)) < 0
}

func later(a, b Seq) Seq {
	if a.Before(b) {
		return b
	}
	return a
}

// ID names a message at all members. Its encoding, with little-endian numbers:
//
//	 0  8  source
//	 8  8  number
//	16  4  index
type ID struct {
	Source Source
	Seq
}

// IDBytes is the size of an encoded ID.
const IDBytes = 8 + seqBytes

const seqBytes = 12

// EndOfSlot returns the ID that follows all messages of a slot.
func EndOfSlot(slot uint64) ID { return ID{Log, Seq{slot, math.MaxUint32}} }

// NextInLog returns the ID of the next message of a slot, if id is that of the last logged message.
func (id ID) NextInLog(slot uint64) ID {
	if id.Number != slot {
		return ID{Log, Seq{slot, 1}}
	}
	return ID{Log, Seq{slot, id.Index + 1}}
}

// Append appends the encoding.
func (id ID) Append(dst []byte) []byte {
	return id.appendSeq(binary.LittleEndian.AppendUint64(dst, uint64(id.Source)))
}

func (s Seq) appendSeq(dst []byte) []byte {
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(dst, s.Number), s.Index)
}

// ParseID is the reverse of [ID.Append].
func ParseID(b []byte) (ID, error) {
	r := wire.NewReader(b)
	id := readID(r)
	return id, r.Close()
}

func readID(r *wire.Reader) ID { return ID{Source(r.Uint64()), readSeq(r)} }

func readSeq(r *wire.Reader) Seq { return Seq{r.Uint64(), r.Uint32()} }

// Label is what a message carries beside its channel and payload.
type Label struct {
	ID   ID
	Turn Turn // zero, unless a proxy has published the message
}

// MaxLabelBytes is the largest size of an encoded label.
const MaxLabelBytes = IDBytes + TurnBytes

// Append appends the ID, and the turn if there is one.
func (l Label) Append(dst []byte) []byte {
	dst = l.ID.Append(dst)
	if l.Turn.Publisher == 0 {
		return dst
	}
	return l.Turn.Append(dst)
}

// ParseLabel is the reverse of [Label.Append].
func ParseLabel(b []byte) (Label, error) {
	r := wire.NewReader(b)
	l := readLabel(r)
	return l, r.Close()
}

func readLabel(r *wire.Reader) Label {
	l := Label{ID: readID(r)}
	if r.Len() > 0 {
		l.Turn = readTurn(r)
	}
	return l
}
