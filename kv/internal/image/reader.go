package image

import (
	"errors"
	"slices"

	"diskv/internal/record"
	"diskv/internal/wire"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

const nanosPerMilli = 1_000_000

var errCounts = errors.New("key or session count differs from the end record")

// Section is a run of records. It decides to which part of the state records of keys and sessions belong.
type Section int

// The sections, in their order.
const (
	beforeState Section = iota
	InKeys
	inRemovals
	inSessions
	inOrigins
	inGroup
	InIncoming
	inLeaving
	InOutgoing // a frozen batch, with its sessions
	InKept     // the keys of that batch
	AtEnd
)

// Reader follows the records of one image, and puts its keys into a space.
type Reader struct {
	Header
	Values Values // nil: the image must have whole values, which stay in memory

	records int // so far

	space    *keyspace.Space
	db       *keyspace.Database // of the next keys and removals
	section  Section
	items    int // in all sections
	removals int // the number after the shard of the last removal

	filler     keyspace.Filler // has the shard of lastItem, but none at the start of a section
	shard      shard.ID        // of lastItem
	lastItem   keyspace.Item   // the last complete one
	unfinished keyspace.Item   // the earlier parts of the next item
	sealed     *sealedList     // takes the place of unfinished for a sealed list
	nextEntry  int             // of unfinished; 0: there is none
	decoded    Decoded         // memory for ReadKeys
}

// NewReader returns a reader for an empty space.
func NewReader(space *keyspace.Space) *Reader { return &Reader{space: space, db: &space.DBs[0]} }

// Section returns the section of the present record.
func (r *Reader) Section() Section { return r.section }

// HasDatabases reports whether the image has had a database record so far.
func (r *Reader) HasDatabases() bool { return r.db.Number != 0 || r.db.Swapped != 0 }

// HasItems reports whether the image has had a whole item. All other parts of the state precede it.
func (r *Reader) HasItems() bool { return r.items > 0 }

// Begin reads the head of the next record. in fails if that record is not allowed now.
func (r *Reader) Begin(in *wire.Reader) (kind byte, count uint32) {
	kind, count = record.ReadHead(in)
	section, ok := r.sectionOf(kind)
	r.records++
	switch {
	case in.Err() != nil:
	case Name(kind) == "":
		in.Fail(ErrKind)
	case !ok || r.nextEntry > 0 && kind != Keys:
		in.Fail(ErrOrder)
	case count != 0 && slices.Contains(uncounted, kind):
		in.Fail(wire.ErrReserved)
	default:
		if kind != Keys {
			r.finishShard()
		}
		r.section = section
	}
	return kind, count
}

var uncounted = []byte{Database, Origin, Source, Switchover, Staged, Ledger, Postings, End}

// sectionOf returns the section of a record of the given kind. ok is false if such a record is not
// allowed now.
func (r *Reader) sectionOf(kind byte) (section Section, ok bool) {
	in := func(first, last Section) bool { return first <= r.section && r.section <= last }
	switch kind {
	case State:
		return InKeys, r.section == beforeState
	case Files:
		return InKeys, r.records == 1
	case Keys:
		if r.section == InOutgoing {
			return InKept, true
		}
		return r.section, r.section == InKeys || r.section == InIncoming || r.section == InKept
	case Sessions:
		if r.section == InOutgoing {
			return InOutgoing, true
		}
		return inSessions, in(InKeys, inSessions)
	case Database:
		return InKeys, in(InKeys, inRemovals)
	case Removals:
		return inRemovals, in(InKeys, inRemovals)
	case Origin:
		return inOrigins, in(InKeys, inOrigins)
	case Group:
		return inGroup, in(InKeys, inOrigins)
	case Incoming:
		return InIncoming, in(inGroup, InIncoming)
	case Leaving:
		return inLeaving, in(inGroup, inLeaving)
	case Outgoing:
		return InOutgoing, in(inGroup, InKept)
	case End:
		return AtEnd, in(InKeys, InKept)
	}
	return InKeys, r.section == InKeys && r.items == 0 // all other parts precede the first key
}

// ReadHeader reads the state record.
func (r *Reader) ReadHeader(in *wire.Reader, format uint32) {
	r.Header = ReadHeader(in, format)
	r.space.Slot = r.Slot
}

// ReadEnd reads the end record. The caller has counted the sessions.
func (r *Reader) ReadEnd(in *wire.Reader, sessions int) {
	if k, s := in.Uint64(), in.Uint64(); in.Err() == nil && (k != uint64(r.items) || s != uint64(sessions)) {
		in.Fail(errCounts)
	}
}

// ReadRemovals reads a removals record.
func (r *Reader) ReadRemovals(in *wire.Reader, count uint32) {
	for range count {
		id, slot := shard.ID(in.Uint16()), in.Uint64()
		if id >= shard.Count || slot == 0 || slot > r.space.Slot {
			in.Fail(ErrEntry)
		} else if r.removals > int(id) {
			in.Fail(ErrOrder)
		}
		if in.Err() != nil {
			return
		}
		r.removals = int(id) + 1
		r.space.SetRemoved(r.db, id, slot)
	}
}

// ReadDatabase reads the record that precedes the keys and removals of a database.
func (r *Reader) ReadDatabase(in *wire.Reader) {
	number, swapped := in.Uint8(), in.Uint64()
	first := !r.HasDatabases() && r.items == 0 && r.removals == 0
	switch {
	case in.Err() != nil:
	case number >= keyspace.MaxDatabases || swapped > r.space.Slot || number == 0 && swapped == 0:
		in.Fail(ErrEntry)
	case number <= r.db.Number && !first:
		in.Fail(ErrOrder)
	default:
		r.db, r.removals = &r.space.DBs[number], 0
		r.db.Swapped = swapped
	}
}
