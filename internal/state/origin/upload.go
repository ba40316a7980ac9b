package origin

import (
	"fmt"
	"iter"
	"slices"

	"diskv/internal/data/piece"
	"diskv/internal/redis/verdict"
	"diskv/internal/wire"
)

// A large command passes through the log in three steps. An Upload announces its length, Pieces
// carry its bytes, and a Whole executes it. Only the Whole has a number, so other commands of the
// origin pass between the pieces. The table ignores late copies of the first two kinds.

// MaxUpload bounds the length of a command in pieces. It belongs to the log format.
const MaxUpload = 1 << 30

// Incomplete is the reply to a Whole whose upload lacks a piece. The command was not executed.
const Incomplete = "-" + verdict.UploadIncomplete + "\r\n"

// upload is the last large command that an origin has announced. Its number stays after its end,
// so that a late copy of the announcement cannot begin it again.
type upload struct {
	number uint64
	since  uint64 // slot of the announcement; 0 after the end
	length int    // 0 after the end
	// data has room for the whole command, so that the Whole copies nothing. It only grows, so
	// images can share it.
	data []byte
}

// Progress describes the last upload of an origin.
type Progress struct {
	Upload  uint64 // its number; 0: none
	Length  int    // of the command; 0 after the end of the upload
	Arrived int    // bytes in the state
	Ahead   int64  // total length of the open uploads that were announced earlier
}

// Progress returns the progress of a member's upload.
func (t *Table) Progress(member int) Progress {
	u := &t[member].upload
	p := Progress{Upload: u.number, Length: u.length, Arrived: len(u.data)}
	for i := range t {
		if other := &t[i].upload; other.since < u.since || other.since == u.since && i < member {
			p.Ahead += int64(other.length)
		}
	}
	return p
}

// Unfinished returns the bytes of the pieces of all origins.
func (t *Table) Unfinished() (n int64) {
	for i := range t {
		n += int64(len(t[i].upload.data))
	}
	return n
}

// announce begins a later upload. Without a valid length it ends the uploads up to that number.
func (u *upload) announce(number, length, slot uint64) {
	switch {
	case length == 0 || length > MaxUpload:
		u.end(number)
	case number > u.number:
		*u = upload{number: number, since: slot, length: int(length)}
	}
}

// take keeps a piece if it continues the upload.
func (u *upload) take(number, offset uint64, bytes []byte) {
	if number != u.number || offset != uint64(len(u.data)) || len(bytes) == 0 || !u.fits(bytes) {
		return
	}
	if u.data == nil {
		u.data = piece.Uncleared(u.length)
	}
	u.data = append(u.data, bytes...)
}

func (u *upload) fits(bytes []byte) bool { return len(bytes) <= u.length-len(u.data) }

// end drops the pieces of the uploads up to a number.
func (u *upload) end(number uint64) {
	if number >= u.number {
		*u = upload{number: number}
	}
}

// finish applies a Whole, and appends its reply.
func (u *upload) finish(dst []byte, e Ending, execute func(dst, command []byte) []byte) []byte {
	command, complete := u.data, e.Upload == u.number && u.length > 0 && len(u.data) == u.length
	u.end(e.Upload)
	switch {
	case len(e.Refusal) > 0:
		return append(dst, e.Refusal...)
	case !complete:
		return append(dst, Incomplete...)
	}
	return execute(dst, command)
}

// Ending is the body of a Whole:
//
//	upload u64 | refusal, up to the end
type Ending struct {
	Upload  uint64
	Refusal []byte // if not empty, the reply that replaces the execution
}

const endingBytes = 8

// Append appends the encoding.
func (e Ending) Append(dst []byte) []byte {
	return append(le.AppendUint64(dst, e.Upload), e.Refusal...)
}

// ReadEnding is the inverse of [Ending.Append]. A body that is too short names no upload.
func ReadEnding(body []byte) Ending {
	if len(body) < endingBytes {
		return Ending{}
	}
	return Ending{le.Uint64(body), body[endingBytes:]}
}

const (
	// uploadFlag marks the member in the record of an upload.
	uploadFlag = 0x80
	// recordedBytes bounds the bytes of the command in one such record.
	recordedBytes   = 1 << 20
	uploadHeadBytes = 1 + 3*8 + 4
)

// Parts yields the arrived bytes of a member's upload in parts, and at least one part if its
// origin has ever announced one. An image has a record for each, directly after that of the origin.
func (t *Table) Parts(member int) iter.Seq[[]byte] {
	u := &t[member].upload
	if u.number != 0 && len(u.data) == 0 {
		return slices.Values([][]byte{nil})
	}
	return slices.Chunk(u.data, recordedBytes)
}

// AppendPart appends one of [Table.Parts]:
//
//	member + 0x80 u8 | upload u64 | since u64 | length u64 | part u32 + bytes
func (t *Table) AppendPart(dst []byte, member int, part []byte) []byte {
	u := &t[member].upload
	dst = le.AppendUint64(append(dst, byte(member)|uploadFlag), u.number)
	dst = le.AppendUint64(le.AppendUint64(dst, u.since), uint64(u.length))
	return wire.AppendBytes(dst, part)
}

// encodedBytes returns the length of the encodings of all parts.
func (u *upload) encodedBytes() int {
	if u.number == 0 {
		return 0
	}
	return max((len(u.data)+recordedBytes-1)/recordedBytes, 1)*uploadHeadBytes + len(u.data)
}

// readPart is the inverse of [Table.AppendPart], after the first byte.
func (t *Table) readPart(in *wire.Reader, member int, slot uint64) {
	number, since, length, part := in.Uint64(), in.Uint64(), in.Uint64(), in.Bytes(recordedBytes)
	u := upload{number: number, since: since, length: int(min(length, MaxUpload))}
	valid := member < MaxMembers && t[member].ID != 0 && t.emptyFrom(member+1) &&
		number != 0 && length <= MaxUpload && since <= slot && (since == 0) == (length == 0)
	if valid && t[member].upload.number != 0 {
		u = t[member].upload
		valid = u.number == number && u.since == since && u.length == int(length) &&
			len(part) > 0 && len(u.data) > 0 && len(u.data)%recordedBytes == 0
	}
	if !valid || !u.fits(part) {
		in.Fail(fmt.Errorf("%w: upload of member %d", wire.ErrBadValue, member))
	}
	if in.Err() == nil {
		u.take(number, uint64(len(u.data)), part)
		t[member].upload = u
	}
}
