package rdb

import (
	"iter"
	"strconv"

	"diskv/internal/release"
)

// Work is in nanoseconds, roughly. The prices belong to the log format.
const (
	workElement  = 64  // in a whole value
	workInPart   = 12  // an element of a value that is decoded in parts
	workRecord   = 256 // a node, entry, group, consumer or pending entry
	workToken    = 4   // a compressed byte
	workDistinct = 128 // to remember a member or field
	workScore    = 32  // a digit of a score, or a step of its binary exponent
)

// decoding is the state of the reader of one payload or file. After its first error all reads return zero,
// and all loops end.
type decoding struct {
	budget      Budget
	elementWork int
	err         error
	version     int           // of the format
	level       release.Level // decides on the encodings and the types of modules

	foreign ForeignError // the type of a value that was skipped
	lost    []string     // details of the value that were skipped

	templates templates // of the file so far

	spare [][]byte // memory for the strings of the next value

	kind     Kind
	receive  func(part Value) bool // nil: the value stays whole
	gathered int                   // bytes of the strings since the last part
	split    bool                  // receive has got a part
}

// require fails the decoding unless the condition holds. It reports whether there is no error.
func (d *decoding) require(condition bool) bool {
	if !condition && d.err == nil {
		d.err = ErrFormat
	}
	return d.err == nil
}

// fail ends the decoding, unless it has failed already.
func (d *decoding) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

func (d *decoding) spend(work int) bool {
	if d.err == nil && !d.budget.Spend(work) {
		d.err = ErrBudget
	}
	return d.err == nil
}

// hold announces memory that does not leave with the next part.
func (d *decoding) hold(bytes int) bool {
	if d.err == nil && !d.budget.Hold(bytes) {
		d.err = ErrBudget
	}
	return d.err == nil
}

// pass reports the progress of work that is already paid.
func (d *decoding) pass(work int) bool {
	if d.err == nil && !d.budget.Pass(work) {
		d.err = ErrBudget
	}
	return d.err == nil
}

// repeat counts to an untrusted number, and spends work before each step.
func (d *decoding) repeat(n uint64, work int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := 0; uint64(i) < n; i++ {
			if !d.spend(work) || !yield(i) {
				return
			}
		}
	}
}

// newStrings returns an empty slice with a capacity of at least n.
func (d *decoding) newStrings(n int) [][]byte {
	spare := d.spare
	d.spare = nil
	if spare == nil || cap(spare) < n {
		return make([][]byte, 0, n)
	}
	return spare
}

// reader reads a payload, a file, or a string inside of them.
type reader struct {
	*decoding
	rest []byte
	more *streamInput // nil: rest has all bytes
}

func (r *reader) take(n uint64) (b []byte) {
	if n > uint64(len(r.rest)) && r.more != nil && r.err == nil {
		r.rest, r.err = r.more.extend(r.rest, n)
	}
	if r.require(n <= uint64(len(r.rest))) {
		b, r.rest = r.rest[:n:n], r.rest[n:]
	}
	return b
}

func (r *reader) byte() uint64 {
	if len(r.rest) == 0 || r.err != nil {
		return r.big(1)
	}
	b := r.rest[0]
	r.rest = r.rest[1:]
	return uint64(b)
}

// big reads a big-endian number.
func (r *reader) big(size uint64) (n uint64) {
	for _, b := range r.take(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

// little reads a little-endian number.
func (r *reader) little(size uint64) (n uint64) {
	for i, b := range r.take(size) {
		n |= uint64(b) << (8 * i)
	}
	return n
}

// signed reads a little-endian number in two's complement.
func (r *reader) signed(size uint64) int64 { return extendSign(r.little(size), 8*size) }

func extendSign(n, bits uint64) int64 { return int64(n<<(64-bits)) >> (64 - bits) }

func decimal(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

func (r *reader) number() uint64 { return r.numberAfter(r.byte()) }

func (r *reader) numberAfter(first uint64) uint64 {
	switch {
	case first < number14:
		return first
	case first < number32:
		return (first-number14)<<8 | r.byte()
	case first == number32:
		return r.big(4)
	}
	r.require(first == number64)
	return r.big(8)
}

func (r *reader) string() []byte {
	if in := r.rest; len(in) > number14 && in[0] < number14 && r.err == nil { // a short one that has arrived
		end := 1 + int(in[0])
		r.rest = r.rest[end:]
		return in[1:end:end]
	}
	return r.stringAfter(r.byte())
}

func (r *reader) stringAfter(first uint64) []byte {
	switch {
	case first == stringLZF:
		return r.compressed(r.number(), r.number())
	case first >= stringInt8 && first < stringLZF:
		return decimal(r.signed(1 << (first - stringInt8)))
	default:
		return r.take(r.numberAfter(first))
	}
}

// nested returns a reader of the next string.
func (r *reader) nested() reader { return reader{decoding: r.decoding, rest: r.string()} }
