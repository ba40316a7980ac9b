package session

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/verdict"
)

// A proxy must be able to fetch the reply to each operation of a pipeline. With a session for each, every member would reorder the
// table for each command, and a busy proxy would begin thousands of sessions in an hour. So the operations of a round share a session
// (package relay), whose kind is [Round]. Its [Session.Reply] is then a list of entries, to which each operation appends its own.
//
// Invariants:
//
//  1. No number up to [Session.Seq] is executed again, as in any session.
//  2. Each executed operation of the round has an entry, or is covered by one that says forgotten. So a number without an entry
//     has never run, and counts as revoked. A revocation only raises Seq.
//  3. The list only grows at its end, or is replaced. A snapshot can therefore share its memory.
//
// A held reply counts in the class of its own size. All other bytes of the lists are loose. They are part of the data's memory,
// like small replies, and a bound of their own takes the place of [MaxSessions].

// An entry, in the order of the places:
//
//	place u16, state u8, reply u32 + bytes (empty: not kept)
const entryHead = 2 + 1 + 4

// entryState is the state of an entry. The numbers belong to the format of images.
type entryState uint8

const (
	looseEntry entryState = iota
	heldEntry
	// forgottenEntry begins a list whose session has lost the outcomes up to its place, as to an early receipt. It has no reply.
	forgottenEntry
)

const (
	// longRound is the size of a list that takes no further entry. It belongs to the log format.
	longRound = MaxPoppedReply
	// maxRoundBytes is therefore the size of the longest one.
	maxRoundBytes = longRound + entryHead + MaxPoppedReply
)

type entry struct {
	place uint16
	state entryState
	reply []byte
}

func placeOf(seq uint64) uint16 { return uint16(seq % relay.RoundSize) }

// fastGrowth is the size up to which a list grows fourfold. Append alone would copy that of an ordinary pipeline ten times.
const fastGrowth = 4 << 10

func (e entry) append(list []byte) []byte {
	if size := len(list) + entryHead + len(e.reply); size > cap(list) && size <= fastGrowth {
		list = slices.Grow(list, 4*size-len(list))
	}
	list = binary.LittleEndian.AppendUint16(list, e.place)
	list = append(list, byte(e.state))
	list = binary.LittleEndian.AppendUint32(list, uint32(len(e.reply)))
	return append(list, e.reply...)
}

// entries yields the entries of a list. It ends before one that is cut off.
func entries(list []byte) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		for len(list) >= entryHead {
			end := entryHead + uint64(binary.LittleEndian.Uint32(list[3:]))
			if end > uint64(len(list)) || !yield(entry{binary.LittleEndian.Uint16(list), entryState(list[2]), list[entryHead:end:end]}) {
				return
			}
			list = list[end:]
		}
	}
}

// roundBytes has the size of a round's held replies, by the class of their size.
type roundBytes [sizeClasses]uint32

func (b *roundBytes) add(e entry) {
	if e.state == heldEntry {
		b[sizeClassOf(len(e.reply))] += uint32(len(e.reply))
	}
}

// measureRound returns the held bytes of a round. valid is false for a session that no table writes.
func (e *Session) measureRound() (held roundBytes, valid bool) {
	size, next := 0, uint16(0)
	for it := range entries(e.Reply) {
		switch {
		case it.place < next || it.place > placeOf(e.Seq) || it.state > forgottenEntry:
			return held, false
		case it.state == heldEntry && len(it.reply) <= SmallReply, it.state == forgottenEntry && size+len(it.reply) > 0:
			return held, false
		}
		held.add(it)
		size += entryHead + len(it.reply)
		next = it.place + 1
	}
	return held, size == len(e.Reply) && relay.IsShared(e.Seq) && e.Effect.Held == (held != roundBytes{})
}

// hasRound reports whether the session has the list for the round of a number.
func (e *Session) hasRound(seq uint64) bool {
	return e.Effect.Kind == Round && relay.SameRound(e.Seq, seq)
}

// recall returns the reply to a number of the round that is used up, or a refusal.
func (e *Session) recall(seq uint64) (kept []byte, refusal string) {
	for it := range entries(e.Reply) {
		switch {
		case it.place < placeOf(seq):
		case it.state == forgottenEntry:
			return nil, fmt.Sprintf("%s session %s has forgotten the outcome of operation %d", CodeStaleSeq, e.ID, seq)
		case it.place > placeOf(seq):
		case len(it.reply) == 0:
			return nil, notKept(e.ID, seq)
		default:
			return it.reply, ""
		}
	}
	return []byte(relay.Revoked), ""
}

// join makes a new operation one of a round. last is the state of its session.
func (op *Operation) join(last *Session) {
	op.inRound = true
	if last.hasRound(op.seq) {
		op.list = last.Reply
		op.held = last.held
		return
	}
	op.replaced = last.usage()
	if relay.SameRound(last.Seq, op.seq) {
		op.list = entry{place: placeOf(last.Seq), state: forgottenEntry}.append(nil)
	}
}

// extend makes a session the round of an operation, with the entry for that operation.
func (e *Session) extend(op *Operation, reply []byte) {
	e.Reply, e.held = op.list, op.held
	if e.Effect.Kind != Revoked {
		added := entry{place: placeOf(op.seq), reply: reply}
		if e.Effect.Held {
			added.state = heldEntry
		}
		e.Reply = added.append(e.Reply)
		e.held.add(added)
	}
	e.Effect = Effect{Kind: Round, Held: e.held != roundBytes{}}
}

// isContinuedBy reports whether a later state of a round differs in nothing by which the table orders its sessions.
func (e *Session) isContinuedBy(later *Session) bool {
	return e.Effect.Kind == Round && e.ID == later.ID && e.Used == later.Used && e.Effect == later.Effect
}

// continueRound is [Table.remember] for such a state of the recent session. It changes no tree.
func (t *Table) continueRound(e *Session) {
	t.uncount(&t.recent)
	t.bytes += e.size()
	t.usage.add(e.usage(), 1)
	t.recent = *e
	t.isAhead = true
}

// dropHeldOfRound drops the held replies of a round, and keeps the knowledge of which operations have run.
func (e *Session) dropHeldOfRound() {
	var list []byte
	for it := range entries(e.Reply) {
		if it.state == heldEntry {
			it = entry{place: it.place}
		}
		list = it.append(list)
	}
	e.Reply, e.held = list, roundBytes{}
	e.Effect = Effect{Kind: Round}
}

// RefuseEntry returns the error for a new operation whose round can take no further entry, or nothing. share bounds the loose bytes of
// all rounds. The proxy goes on with another round after the first error, and with a session for each operation after the second.
func (t *Table) RefuseEntry(op *Operation, share int64) (refusal string) {
	switch {
	case len(op.list) >= longRound:
		return verdict.LongRead
	case op.inRound && t.usage.loose-op.replaced.loose >= share:
		return verdict.CannotHold
	}
	return ""
}
