package origin

import (
	"fmt"
	"iter"
	"slices"

	"diskv/internal/wire"
)

// Limits of a table. They belong to the log format.
const (
	// MaxMembers is the number of origins, one for each member.
	MaxMembers = 7
	// MaxReplies bounds the bytes that an origin has not confirmed. Of a reply beyond it, the
	// table keeps only that its command was executed.
	MaxReplies = 9 << 20 // holds one value of feature level 0.1
)

// Table is the replicated state of all origins. Only [Table.Image] may copy it.
type Table [MaxMembers]Entry

// Image returns a copy. The table gives up its arrays, so it never changes bytes that the copy can read.
func (t *Table) Image() Table {
	for i := range t {
		t[i].array = nil
	}
	return *t
}

// Entry is the state of one member's origin.
type Entry struct {
	ID    ID     // 0: none
	Since uint64 // slot of the registration
	Last  uint64 // number of the last executed command
	Fence uint64 // number of the last Fence
	// kept has the unconfirmed replies, the oldest first:
	//
	//	slot u64 | number u64 | of a wait u8 | reply u32 + bytes
	kept   []byte
	array  []byte // the memory of kept, if later replies may overwrite the confirmed ones
	upload upload
}

const keptHeadBytes = 8 + 8 + 1 + 4

// Reply is an unconfirmed reply. An origin needs it if a snapshot covers the slot.
type Reply struct {
	Slot   uint64
	Number uint64
	Wait   bool   // Number names a wait
	Data   []byte // empty: not kept
}

const replyOK = "+OK\r\n"

// Apply executes a command with a head at a slot, unless that is a step, and appends its reply. execute runs a command
// of the state machine. Apply appends nothing if it skips the command.
func (t *Table) Apply(dst []byte, slot uint64, h Head, body []byte, execute func(dst, command []byte) []byte) []byte {
	e := t.find(h.Origin)
	if e == nil || !h.Kind.Numbered() {
		return t.applyUnnumbered(dst, slot, h, body, execute)
	}
	if h.Number != e.Last+1 {
		return dst
	}
	e.Last = h.Number
	e.confirm(h.Seen)
	var out []byte
	switch h.Kind {
	case Command:
		out = execute(dst, body)
	case Whole:
		out = e.upload.finish(dst, ReadEnding(body), execute)
	case Refusal:
		out = append(dst, body...)
	case Fence:
		e.Fence = h.Number
		return append(dst, replyOK...)
	default:
		if len(e.kept) == 0 { // an idle origin needs no memory
			e.kept, e.array = nil, nil
		}
		return append(dst, replyOK...)
	}
	e.keep(slot, h.Number, false, out[len(dst):])
	return out
}

// applyUnnumbered is [Table.Apply] for a head that takes no number of a known origin.
func (t *Table) applyUnnumbered(dst []byte, slot uint64, h Head, body []byte, execute func(dst, command []byte) []byte) []byte {
	switch e := t.find(h.Origin); {
	case h.Kind == Register && e == nil && h.Origin != 0 && h.Number < MaxMembers && t[h.Number].Since <= h.Seen:
		// The last condition stops a late copy, which would bring back an origin at number 0.
		t[h.Number] = Entry{ID: h.Origin, Since: slot}
		return append(dst, replyOK...)
	case e == nil:
	case h.Kind == Upload:
		e.upload.announce(h.Number, h.Seen, slot)
	case h.Kind == Piece:
		e.upload.take(h.Number, h.Seen, body)
	case h.Kind == Attempt && h.Seen == e.Fence:
		out := execute(dst, body)
		if reply := out[len(dst):]; !Missed(reply) {
			e.keep(slot, h.Number, true, reply)
		}
		return out
	}
	return dst
}

func (t *Table) find(id ID) *Entry {
	for i := range t {
		if t[i].ID == id && id != 0 {
			return &t[i]
		}
	}
	return nil
}

// Unconfirmed returns the bytes of the replies that the table keeps for an origin.
func (t *Table) Unconfirmed(id ID) int {
	if e := t.find(id); e != nil {
		return e.Unconfirmed()
	}
	return 0
}

// emptyFrom reports whether neither this member nor a later one has an origin.
func (t *Table) emptyFrom(member int) bool {
	return !slices.ContainsFunc(t[member:], func(e Entry) bool { return e.ID != 0 })
}

// keep adds the fields of a [Reply].
func (e *Entry) keep(slot, number uint64, wait bool, data []byte) {
	if len(e.kept)+len(data) > MaxReplies {
		data = nil
	}
	start := len(e.kept)
	end := start + keptHeadBytes + len(data)
	if end > cap(e.kept) {
		e.makeRoom(end)
	}
	e.kept = e.kept[:end]
	head := (*[keptHeadBytes]byte)(e.kept[start:])
	le.PutUint64(head[0:], slot)
	le.PutUint64(head[8:], number)
	head[16] = 0
	if wait {
		head[16] = 1
	}
	le.PutUint32(head[17:], uint32(len(data)))
	copy(e.kept[start+keptHeadBytes:], data)
}

// maxReused bounds the array that an origin keeps for later replies.
const maxReused = 1 << 20

// makeRoom moves the kept replies to the front of an array with at least size bytes. Under a steady
// load that is always the same array, so the replies leave no garbage.
func (e *Entry) makeRoom(size int) {
	if 2*size > maxReused {
		// Large steps leave less garbage than those of append.
		e.kept = append(make([]byte, 0, size+min(size, MaxReplies/2)), e.kept...)
		e.array = nil
		return
	}
	if 2*size > cap(e.array) {
		e.array = make([]byte, 0, min(4*size, maxReused))
	}
	e.kept = append(e.array[:0], e.kept...)
}

// confirm drops the replies up to a slot.
func (e *Entry) confirm(slot uint64) {
	before := len(e.kept)
	for len(e.kept) > 0 && le.Uint64(e.kept) <= slot {
		e.kept = e.kept[keptHeadBytes+le.Uint32(e.kept[keptHeadBytes-4:]):]
	}
	if dropped := before - len(e.kept); e.array == nil && dropped > largeDrop && dropped > len(e.kept) {
		e.kept = append([]byte(nil), e.kept...) // frees the large array
	}
}

const largeDrop = 64 << 10

// Unconfirmed returns the bytes of the kept replies.
func (e *Entry) Unconfirmed() int { return len(e.kept) }

// Replies yields the kept replies, the oldest first. Their data is valid until the next [Table.Apply].
func (e *Entry) Replies() iter.Seq[Reply] {
	return func(yield func(Reply) bool) {
		for in := wire.NewReader(e.kept); in.Len() > 0 && yield(readReply(in)); {
		}
	}
}

func readReply(in *wire.Reader) Reply {
	return Reply{in.Uint64(), in.Uint64(), in.Bool(), in.Bytes(MaxReplies)}
}

// Bytes returns the length of the encodings of all origins.
func (t *Table) Bytes() (n int64) {
	for i := range t {
		if t[i].ID != 0 {
			n += int64(entryBytes + len(t[i].kept) + t[i].upload.encodedBytes())
		}
	}
	return n
}

const entryBytes = 1 + 4*8 + 4

// Append appends the origin of a member:
//
//	member u8 | id u64 | since u64 | last u64 | fence u64 | kept replies u32 + bytes
func (t *Table) Append(dst []byte, member int) []byte {
	e := &t[member]
	dst = le.AppendUint64(le.AppendUint64(append(dst, byte(member)), uint64(e.ID)), e.Since)
	return wire.AppendBytes(le.AppendUint64(le.AppendUint64(dst, e.Last), e.Fence), e.kept)
}

// Read is the inverse of [Table.Append] and [Table.AppendPart], for the state of a slot.
// Members must ascend. Errors stay in the reader.
func (t *Table) Read(in *wire.Reader, slot uint64) {
	member := int(in.Uint8())
	if member&uploadFlag != 0 {
		t.readPart(in, member&^uploadFlag, slot)
		return
	}
	e := Entry{ID: ID(in.Uint64()), Since: in.Uint64(), Last: in.Uint64(), Fence: in.Uint64(), kept: in.Bytes(in.Len())}
	valid := member < MaxMembers && e.ID != 0 && t.find(e.ID) == nil && e.Since <= slot && e.Fence <= e.Last && t.emptyFrom(member)
	replies := wire.NewReader(e.kept)
	for before := e.Since; valid && replies.Len() > 0; {
		r := readReply(replies)
		valid = replies.Err() == nil && before <= r.Slot && r.Slot <= slot
		before = r.Slot
	}
	if !valid {
		in.Fail(fmt.Errorf("%w: origin of member %d", wire.ErrBadValue, member))
	}
	if in.Err() == nil {
		e.kept = append([]byte(nil), e.kept...)
		t[member] = e
	}
}
