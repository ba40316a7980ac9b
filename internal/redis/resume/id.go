// Package resume lets a subscriber miss no message and get none twice, or else lose its connection.
//
// Every member gets every message, but in its own order. So each message has an [ID]: its source, and its place among the messages of
// that source. While the group has a subscriber, each member keeps the last seconds of messages in a [Ring]. A member that lacks
// some fetches them from the ring of another one (recovery.go).
//
// The proxy keeps a [Cursor] for each subscriber, and the next member replays what lies behind it. On the link of such a subscriber,
// the member follows each message with a mark, which has its ID. It also sends its [Position] before each confirmation, and now and
// then while messages flow, because the cursor of a quiet channel would otherwise fall out of the ring (idle.go).
//
// Invariants:
//
//  1. A member delivers the messages of a source in their order. It reports each one that it lacks before it delivers the next.
//  2. A subscriber has got every message up to its cursor that was published during its subscription, or a gap has been reported.
//  3. The proxy passes on only messages behind the cursor, and only one copy of each [Turn]. So none comes twice.
//  4. A cursor begins at the position of a member, which may lack the last seconds of a source without knowing it. So a replayed message
//     has its age, and the proxy drops one that is older than the subscription.
//  5. A PUBLISH gets its count only when a majority has the message. So each member that hears a majority learns of it.
//
// Whatever cannot be proved counts as a gap. The package has no clock, socket or goroutine.
package resume

import (
	"cmp"
	"encoding/binary"
	"math"

	"diskv/internal/wire"
)

// Source numbers messages. For a plain PUBLISH it is the process of the publisher's member.
type Source uint64

const (
	// Unnamed is the source of a message that cannot be resumed, such as the event keymiss.
	Unnamed Source = iota
	// Log is the source of the messages of scripts and transactions, and of keyspace events.
	Log
	// FirstProcess is the lowest source of a process.
	FirstProcess

	// firstGroup is the lowest source of [LogOf].
	firstGroup Source = 3 << 62
)

// NewProcess returns the source of a process for a random number. It is even.
func NewProcess(random uint64) Source { return FirstProcess + Source(random>>2<<1) }

// WithinGroup returns the source for the messages of a process that the other groups of its cluster do not get.
func (s Source) WithinGroup() Source { return s | 1 }

// LogOf returns the source under which the other groups of a cluster get the logged messages of a group. It takes the random
// id of the group's incarnation, because a group that begins anew has the same slots again.
func LogOf(incarnation uint64) Source { return firstGroup | Source(incarnation) }

func (s Source) isProcess() bool { return s >= FirstProcess && s < firstGroup }

// CrossesGroups reports whether all groups of a cluster get the messages of the source.
func (s Source) CrossesGroups() bool { return s >= firstGroup || s.isProcess() && s != s.WithinGroup() }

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
	ID    ID
	Turn  Turn // zero, unless a proxy has published the message
	After Seq  // of the message before it, if its source is [LogOf] a group
}

// MaxLabelBytes is the largest size of an encoded label.
const MaxLabelBytes = IDBytes + TurnBytes

// Previous returns the ID of the message that must have come before this one. It is zero for the log, which a member applies in order.
func (l Label) Previous() ID {
	switch {
	case l.ID.Source >= firstGroup:
		return ID{l.ID.Source, l.After}
	case l.ID.Source.isProcess() && l.ID.Number > 0:
		return ID{l.ID.Source, Seq{Number: l.ID.Number - 1}}
	}
	return ID{}
}

// Append appends the ID. The number and the index of After follow for the log of a group, and otherwise the turn if there is one.
func (l Label) Append(dst []byte) []byte {
	dst = l.ID.Append(dst)
	switch {
	case l.ID.Source >= firstGroup:
		return l.After.appendSeq(dst)
	case l.Turn.Publisher != 0:
		return l.Turn.Append(dst)
	}
	return dst
}

// ParseLabel is the reverse of [Label.Append].
func ParseLabel(b []byte) (Label, error) {
	r := wire.NewReader(b)
	l := readLabel(r)
	return l, r.Close()
}

func readLabel(r *wire.Reader) Label {
	l := Label{ID: readID(r)}
	if l.ID.Source >= firstGroup {
		l.After = readSeq(r)
	} else if r.Len() > 0 {
		l.Turn = readTurn(r)
	}
	return l
}
