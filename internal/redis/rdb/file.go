package rdb

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"diskv/internal/release"
)

// RecordType says which fields of a [Record] have a meaning.
type RecordType uint8

// The types of records.
const (
	RecordValue     RecordType = iota // a part of the value of a key
	RecordForeign                     // a key whose type diskv lacks; Foreign names the type
	RecordAux                         // a fact about the file, with the name Key and the value Text
	RecordFunction                    // a library with the source Text
	RecordModuleAux                   // skipped data outside of keys, of the module type Key
)

// Record is a piece of a file. Its bytes stay valid, but the record and the slices of its Value
// only during the call that gets it.
type Record struct {
	Type   RecordType
	Offset int64 // of its first byte, or that of the key's first part
	DB     int
	Key    []byte
	Expiry int64 // Unix ms, or 0 for none; it may have passed
	Text   []byte

	// Value is a part as in [DecodeInParts], or a piece of a string. A small value is both
	// the first and the last part. Members and fields may repeat, and a collection may be empty.
	Value       Value
	First, Last bool
	Lost        []string // in the last part: details that diskv cannot hold
	Estimated   bool     // in the last part: the encoding has no counters of the stream
	Foreign     ForeignError
	HasStrings  bool // the data of a RecordModuleAux is more than numbers
}

// FileError is a fault of a file, or of the stream that carries it.
type FileError struct {
	Offset int64  // the reader has read so many bytes
	Key    []byte // nil outside of a key
	Err    error
}

func (e *FileError) Error() string {
	if e.Key == nil {
		return fmt.Sprintf("at offset %d: %v", e.Offset, e.Err)
	}
	return fmt.Sprintf("at offset %d, in key %.100q: %v", e.Offset, e.Key, e.Err)
}

func (e *FileError) Unwrap() error { return e.Err }

// ErrChecksum means that some byte of a well-formed file has changed.
var ErrChecksum = errors.New("the checksum does not match the bytes before it")

// ErrCommands means that a Valkey replica has stored the stream of a forkless full sync as its file. The commands
// between its keys may change the keys before them.
var ErrCommands = errors.New("a Valkey replica has kept commands of its full sync between the keys (opcode 242): " +
	"send SAVE to that replica, and use the new file")

const (
	headSize        = len("REDIS0010")
	versionChecksum = 5 // the first one with a checksum
)

// Version returns the version in the first nine bytes of a file, or false for another format.
func Version(head []byte) (int, bool) {
	if len(head) < headSize {
		return 0, false
	}
	digits, ok := bytes.CutPrefix(head[:headSize], []byte("REDIS"))
	if !ok {
		digits, ok = bytes.CutPrefix(digits, []byte("VALKEY"))
	}
	version, err := strconv.ParseUint(string(digits), 10, 16)
	return int(version), ok && err == nil && version > 0
}

// fileReader turns the bytes of a file or a payload into records.
type fileReader struct {
	reader
	record  Record
	visit   func(*Record) error
	stopped error // the result of visit
	pending int64 // the expiry of the next key: KeyDB writes an aux field between the two
}

func newFileReader(visit func(*Record) error) *fileReader {
	f := &fileReader{visit: visit}
	f.decoding = &decoding{budget: unlimited{}, level: release.Current, receive: f.part}
	return f
}

// ReadFile passes the records of a file to visit, until that returns an error. Faults of the
// file are a [*FileError]. The idle time and the frequency of keys are left out. Afterwards in
// stands behind the last byte of the file.
//
// Memory holds one part, one packed encoding, the templates of hashes, and the consumer groups of one stream.
func ReadFile(in *bufio.Reader, visit func(*Record) error) error {
	return readFile(&streamInput{in: in}, visit)
}

// ReadIntactFile is [ReadFile] for a file that [Intact] has confirmed. It does not compute the checksum again.
func ReadIntactFile(in *bufio.Reader, visit func(*Record) error) error {
	return readFile(&streamInput{in: in, verified: true}, visit)
}

func readFile(in *streamInput, visit func(*Record) error) error {
	f := newFileReader(visit)
	f.more = in
	var ok bool
	f.version, ok = Version(f.take(uint64(headSize)))
	if !ok {
		f.fail(errors.New("this is no RDB file: it begins with neither REDIS nor VALKEY and a version"))
	}
	for f.err == nil && f.next() {
	}
	if f.version >= versionChecksum {
		f.verify()
	}
	if f.err == nil {
		f.more.settle(len(f.rest))
	}
	return f.result()
}

func (f *fileReader) result() error {
	if f.stopped != nil || f.err == nil {
		return f.stopped
	}
	return &FileError{Offset: f.offset(), Key: f.record.Key, Err: f.err}
}

// verify reads the checksum. A server without rdbchecksum writes 0.
func (f *fileReader) verify() {
	if f.err != nil {
		return
	}
	f.more.settle(len(f.rest))
	want := f.more.sum
	if got := f.little(8); got != want && got != 0 && !f.more.verified {
		f.fail(ErrChecksum)
	}
}

// next reads a record with the opcodes before it. It returns false at the end of the file.
func (f *fileReader) next() bool {
	f.record, f.pending = Record{Offset: f.offset(), DB: f.record.DB, Expiry: f.pending}, 0
	r := &f.record
	for f.err == nil {
		op := f.byte()
		if op == opAux || op == opModuleAux || op == opFunction || op == opFunctionRC {
			f.pending, r.Expiry = r.Expiry, 0
		}
		switch {
		case op == opEnd:
			return false
		case op == opSelect:
			db := f.number()
			f.require(db <= math.MaxInt32)
			r.DB = int(db)
		case op == opExpiry:
			r.Expiry = expiryOf(f.signed(8))
		case op == opExpiryOld:
			r.Expiry = expiryOf(1000 * f.signed(4))
		case op == opAux:
			r.Type, r.Key, r.Text = RecordAux, f.string(), f.string()
			return f.deliver()
		case op == opFunction || op == opFunctionRC:
			r.Type, r.Text = RecordFunction, f.library(op)
			return f.deliver()
		case op == opModuleAux:
			name, _ := f.moduleID()
			r.Type, r.Key = RecordModuleAux, []byte(name)
			r.HasStrings = f.skipModuleData()
			return f.deliver()
		case op == opTemplate && !f.fromValkey():
			f.defineTemplate()
		case op == opCommand && f.fromValkey():
			f.fail(ErrCommands)
		case !f.skipHint(op):
			encoding := f.encoding(op)
			r.Key = f.string()
			return f.key(encoding)
		}
	}
	return false
}

// skipHint skips the operands of an opcode that concerns only the writer's memory or cluster.
// It returns false for other opcodes.
func (f *fileReader) skipHint(op uint64) bool {
	numbers := uint64(0)
	switch {
	case op == opFrequency:
		f.byte()
	case op == opNoEvict && !f.fromValkey():
		f.lose(lostProtection)
	case op == opIdle, op == opFlashIdle, op == opSlotNumber:
		numbers = 1
	case op == opResize:
		numbers = 2
	case op == opSlotInfo:
		numbers = 3
	case op == opSlotImport && f.fromValkey():
		f.skipString()
		numbers = 2 * f.number()
	default:
		return false
	}
	for range f.repeat(numbers, 0) {
		f.number()
	}
	return true
}

// key reads and delivers a value.
func (f *fileReader) key(encoding Kind) bool {
	r := &f.record
	r.First = true
	if encoding == KindString && f.more != nil {
		r.Value.Strings = append(f.newStrings(1), f.stringInParts())
	} else {
		r.Value = f.value(encoding)
	}
	f.require(!slices.ContainsFunc(r.Value.Scores, math.IsNaN))
	r.Last = true
	r.Lost = f.lost
	r.Estimated = encoding == streamRedis5
	r.Foreign = f.foreign
	if r.Foreign != "" {
		r.Type = RecordForeign
	}
	f.lost = nil
	f.foreign = ""
	f.gathered = 0
	f.spare = r.Value.Strings[:0]
	return f.deliver()
}

// stringInParts hands over the leading parts of a string, and returns the last one.
func (f *fileReader) stringInParts() []byte {
	first := f.byte()
	if first == stringLZF {
		length, size := f.number(), f.number()
		if size > partBytes {
			return f.inflateInParts(length, size)
		}
		f.require(length <= 2*partBytes)
		return f.compressed(length, size)
	}
	if first >= stringInt8 {
		return f.stringAfter(first)
	}
	length := f.numberAfter(first)
	for ; length > partBytes && f.err == nil; length -= partBytes {
		f.handOver(Value{Strings: [][]byte{f.take(partBytes)}})
	}
	return f.take(length)
}

func (f *fileReader) part(v Value) bool {
	f.record.Value = v
	ok := f.deliver()
	f.record.First = false
	return ok
}

func (f *fileReader) deliver() bool {
	if f.err == nil {
		f.stopped = f.visit(&f.record)
		f.fail(f.stopped)
	}
	return f.err == nil
}

// ReadPayload is [ReadFile] for a reply of DUMP with a size. Its records are copies of key. It
// consumes the whole payload if it can, also after an error.
func ReadPayload(in io.Reader, size int64, key Record, visit func(*Record) error) error {
	f := newFileReader(visit)
	f.record = key
	if size <= partBytes {
		payload := make([]byte, size)
		if _, err := io.ReadFull(in, payload); err != nil {
			return err
		}
		f.reader = f.unseal(payload)
		f.key(f.encoding(f.byte()))
		f.require(len(f.rest) == 0)
		return f.err
	}
	in = io.LimitReader(in, size)
	f.more = &streamInput{in: bufio.NewReaderSize(in, 64<<10)}
	first := f.byte()
	// The version comes last. Types 22 and 23 are Valkey's, because Redis has never released its own.
	f.version = VersionRedis74
	if first == hashDatedValkey || first == pathHashValkey {
		f.version = VersionValkey9
	}
	f.key(f.encoding(first))
	f.take(2)
	f.verify()
	if _, err := io.Copy(io.Discard, in); err != nil {
		return err
	}
	return f.err
}

// Intact reports whether the last bytes of a whole file with a size are the checksum of the
// others. That takes a fraction of the time of [ReadFile]. A file without a checksum is not intact.
func Intact(in io.Reader, size int64) (bool, error) {
	b, sum := make([]byte, stepBytes), uint64(0)
	for size -= 8; size > 0; size -= stepBytes {
		step := b[:min(size, stepBytes)]
		if _, err := io.ReadFull(in, step); err != nil {
			return false, err
		}
		sum = checksum(sum, step)
	}
	n, _ := io.ReadFull(in, b[:8])
	return n == 8 && binary.LittleEndian.Uint64(b) == sum, nil
}
