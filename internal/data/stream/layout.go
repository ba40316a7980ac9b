// Package stream has the IDs and counters of Redis' streams, and their layout in a [seq.Seq].
//
// A stream with all its consumer groups is one sequence of rows, sorted by key:
//
//	row       key                              value
//	entry     ID                               count, that many strings
//	head      0x10                             last ID, largest deleted ID, entries added
//	group     0x11, name                       last delivered ID, entries read + 1
//	consumer  0x12, group string, name         date of the last attempt, of the last delivery + 1 if it differs
//	pending   0x13, group string, ID           date of delivery, deliveries, consumer's name
//	owned     0x14, group string, consumer string, ID
//	window    0x15                             duration, messages of each producer, messages added, duplicates
//	iid       0x16, producer string, IID       ID
//	produced  0x17, producer string, ID, IID
//	age       0x18, ID, producer string, IID
//
// A number is its length (0 to 8) and its big-endian bytes, which preserves the order. An ID
// is two numbers. Counts and the lengths before strings are unsigned varints.
//
// The head always exists, and its index is the length of the stream. It follows the newest
// entry, so one splice adds an entry and updates the head. The owned rows index the pending
// ones by consumer. Only a stream with idempotent producers has the last four kinds.
//
// The functions that read a row accept any bytes and alias them. Only [Check] finds faults.
package stream

import (
	"encoding/binary"
	"iter"
	"math/bits"
	"slices"

	"diskv/internal/data/seq"
)

const (
	headRow = 0x10 + iota
	groupRow
	consumerRow
	pendingRow
	ownedRow
	windowRow
	iidRow
	producedRow
	ageRow

	maxNumber = 9 // bytes
)

// Prefix is the common beginning of the keys of a table of rows.
type Prefix []byte

// The tables of a whole stream, and the key of its head.
var (
	Entries = Prefix{}
	Groups  = Prefix{groupRow}
	HeadKey = []byte{headRow}
)

// Consumers returns the table of a group's consumers.
func Consumers(group []byte) Prefix { return prefix(consumerRow, group) }

// PendingIn returns the table of a group's pending entries.
func PendingIn(group []byte) Prefix { return prefix(pendingRow, group) }

// OwnedIn returns the tables [OwnedBy] of all consumers of a group.
func OwnedIn(group []byte) Prefix { return prefix(ownedRow, group) }

// OwnedBy returns the table of a consumer's pending IDs.
func OwnedBy(group, consumer []byte) Prefix { return prefix(ownedRow, group, consumer) }

func prefix(kind byte, names ...[]byte) Prefix {
	return appendStrings(append(make([]byte, 0, 1+stringsSize(names)), kind), names)
}

// Named returns the key of a group or consumer.
func (p Prefix) Named(name []byte) []byte { return slices.Concat(p, name) }

// Key returns the key of an ID.
func (p Prefix) Key(id ID) []byte {
	return appendID(append(make([]byte, 0, len(p)+2*maxNumber), p...), id)
}

// ID is the inverse of Key.
func (p Prefix) ID(key []byte) ID {
	millis, rest := Strings(key[len(p):]).Cut()
	number, _ := rest.Cut()
	return ID{numberOf(millis), numberOf(number)}
}

// End returns the first key after the table.
func (p Prefix) End() []byte {
	for i := len(p) - 1; i >= 0; i-- {
		if p[i] != 0xff {
			return append(p[:i:i], p[i]+1)
		}
	}
	return HeadKey
}

// Entry is an entry of a stream.
type Entry struct {
	ID     ID
	Fields Fields
}

// Row encodes the entry.
func (e Entry) Row() seq.Entry { return seq.Entry{Key: Entries.Key(e.ID), Value: e.Fields} }

// ReadEntry is the inverse of [Entry.Row].
func ReadEntry(row seq.Entry) Entry { return Entry{Entries.ID(row.Key), row.Value} }

// Fields are encoded strings that alternate between a field and its value.
type Fields []byte

// NewFields encodes strings.
func NewFields(strings [][]byte) Fields {
	dst := make([]byte, 0, binary.MaxVarintLen32+stringsSize(strings))
	return appendStrings(binary.AppendUvarint(dst, uint64(len(strings))), strings)
}

// Copier is the built-in append and [slices.Grow], for a caller that pauses in long copies.
type Copier interface {
	Grow(dst []byte, n int) []byte
	Append(dst, more []byte) []byte
}

// CopyFields is [NewFields] through a copier.
func CopyFields(c Copier, strings [][]byte) Fields {
	dst := c.Grow(nil, binary.MaxVarintLen32+stringsSize(strings))
	dst = binary.AppendUvarint(dst, uint64(len(strings)))
	for _, s := range strings {
		dst = c.Append(binary.AppendUvarint(dst, uint64(len(s))), s)
	}
	return dst
}

// Len returns the number of strings.
func (f Fields) Len() int {
	n, _ := f.Strings()
	return n
}

// Strings returns the number of strings, and the strings.
func (f Fields) Strings() (n int, all Strings) {
	if len(f) > 0 && int(f[0]) < min(len(f), 0x80) {
		return int(f[0]), Strings(f[1:])
	}
	r := reader(f)
	n = r.length()
	return n, Strings(r)
}

// All yields the strings.
func (f Fields) All() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		n, rest := f.Strings()
		for range n {
			var text []byte
			text, rest = rest.Cut()
			if !yield(text) {
				return
			}
		}
	}
}

// Strings are encoded strings, each after its length.
type Strings []byte

// Cut returns the first string, and the others.
func (s Strings) Cut() (first []byte, rest Strings) {
	if len(s) > 0 && int(s[0]) < min(len(s), 0x80) {
		end := 1 + int(s[0])
		return s[1:end:end], s[end:]
	}
	r := reader(s)
	first = r.string()
	return first, Strings(r)
}

// Head has the history of a stream, which outlives its entries.
type Head struct {
	Last       ID // new entries must follow it
	MaxDeleted ID // trimming does not count
	Added      int64
}

// Row encodes the head.
func (h Head) Row() seq.Entry {
	value := appendID(appendID(make([]byte, 0, 5*maxNumber), h.Last), h.MaxDeleted)
	return seq.Entry{Key: HeadKey, Value: appendNumber(value, uint64(h.Added))}
}

// ReadHead decodes the value of [Head.Row].
func ReadHead(value []byte) Head {
	r := reader(value)
	return Head{r.id(), r.id(), int64(r.number())}
}

// Group is the position of a consumer group.
type Group struct {
	Name []byte
	Last ID    // the last delivered entry
	Read int64 // the number of entries ever added up to Last, or Unknown
}

// Row encodes the group.
func (g Group) Row() seq.Entry {
	value := appendID(make([]byte, 0, 3*maxNumber), g.Last)
	return seq.Entry{Key: Groups.Named(g.Name), Value: appendNumber(value, uint64(g.Read)+1)}
}

// ReadGroup is the inverse of [Group.Row].
func ReadGroup(row seq.Entry) Group {
	r := reader(row.Value)
	return Group{row.Key[len(Groups):], r.id(), int64(r.number() - 1)}
}

// Consumer is a member of a consumer group.
type Consumer struct {
	Name []byte
	Seen int64 // its last attempt to read or claim, in ms since the Unix epoch
	// Active is the date of its last delivery, or NeverActive. Row takes 0 for the same as Seen,
	// which suits data from before Redis 7.2.
	Active int64
}

// NeverActive marks a consumer that has not received an entry.
const NeverActive = -1

// Row encodes the consumer for a table of [Consumers].
func (c Consumer) Row(table Prefix) seq.Entry {
	value := appendNumber(nil, uint64(c.Seen))
	if c.Active != 0 && c.Active != c.Seen {
		value = appendNumber(value, uint64(c.Active)+1)
	}
	return seq.Entry{Key: table.Named(c.Name), Value: value}
}

// ReadConsumer is the inverse of [Consumer.Row].
func ReadConsumer(table Prefix, row seq.Entry) Consumer {
	r := reader(row.Value)
	c := Consumer{Name: row.Key[len(table):], Seen: int64(r.number())}
	c.Active = c.Seen
	if len(r) > 0 {
		c.Active = int64(r.number() - 1)
	}
	return c
}

// Pending is a delivery without acknowledgement. Its entry may be deleted.
type Pending struct {
	ID         ID
	Delivered  int64 // ms since the Unix epoch
	Deliveries int64
	Consumer   []byte
}

// Released reports whether XNACK has released the entry. Redis then keeps it without an owner. Here it belongs to
// the consumer with the empty name and has the date 0, which every format and replica can express.
// XINFO and XPENDING list it under that consumer.
func (p Pending) Released() bool { return p.Delivered == 0 && len(p.Consumer) == 0 }

// Row encodes the delivery for a table of [PendingIn].
func (p Pending) Row(table Prefix) seq.Entry {
	value := appendNumber(make([]byte, 0, 2*maxNumber+len(p.Consumer)), uint64(p.Delivered))
	return seq.Entry{Key: table.Key(p.ID), Value: append(appendNumber(value, uint64(p.Deliveries)), p.Consumer...)}
}

// ReadPending is the inverse of [Pending.Row].
func ReadPending(table Prefix, row seq.Entry) Pending {
	r := reader(row.Value)
	return Pending{table.ID(row.Key), int64(r.number()), int64(r.number()), r.take(len(row.Value))}
}

func appendNumber(dst []byte, n uint64) []byte {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], n)
	zeros := bits.LeadingZeros64(n) / 8
	return append(append(dst, byte(len(b)-zeros)), b[zeros:]...)
}

func appendID(dst []byte, id ID) []byte { return appendNumber(appendNumber(dst, id.Millis), id.Seq) }

func appendStrings(dst []byte, strings [][]byte) []byte {
	for _, s := range strings {
		dst = append(binary.AppendUvarint(dst, uint64(len(s))), s...)
	}
	return dst
}

// stringsSize bounds the output of appendStrings.
func stringsSize(strings [][]byte) (size int) {
	for _, s := range strings {
		size += binary.MaxVarintLen32 + len(s)
	}
	return size
}

// reader consumes a key or value. It shortens any field that exceeds the input.
type reader []byte

func (r *reader) take(n int) (b []byte) {
	n = min(n, len(*r))
	b, *r = (*r)[:n:n], (*r)[n:]
	return b
}

func (r *reader) length() int {
	n, size := binary.Uvarint(*r)
	r.take(max(size, 0))
	return int(min(n, uint64(len(*r))))
}

func (r *reader) string() []byte { return r.take(r.length()) }

func (r *reader) number() uint64 { return numberOf(r.string()) }

func numberOf(bigEndian []byte) (n uint64) {
	for _, b := range bigEndian {
		n = n<<8 | uint64(b)
	}
	return n
}

func (r *reader) id() ID { return ID{r.number(), r.number()} }
