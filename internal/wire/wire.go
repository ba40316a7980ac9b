// Package wire encodes and decodes fixed-width, little-endian fields. Every format of diskv
// consists of them, on disk and between peers.
//
// An encoder appends fields with encoding/binary's AppendUint functions and with
// [AppendBytes]. A decoder uses a [Reader], which keeps the first error. The decoder is
// therefore a plain list of fields with one check at its end:
//
//	r := wire.NewReader(b)
//	m.Round = r.Uint64()
//	m.Value = r.Bytes(maxValue)
//	if err := r.Close(); err != nil {
//		return fmt.Errorf("accept message: %w", err)
//	}
//
// The Reader checks every length against its limit and against the remaining input before
// anything is allocated. A hostile length therefore costs nothing.
package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// The errors of a [Reader], which wraps them with the offset.
var (
	ErrShort    = errors.New("input ends inside a field")
	ErrTrailing = errors.New("trailing bytes after the last field")
	ErrTooLong  = errors.New("length above the limit")
	ErrBadValue = errors.New("value not allowed here")
	ErrReserved = errors.New("reserved bytes are not zero")
)

// AppendBytes appends the 32-bit length of b and then b.
func AppendBytes(dst, b []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(b)))
	return append(dst, b...)
}

// AppendBool appends one byte, 1 or 0.
func AppendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// Reader reads fields from a byte slice. The zero Reader is empty. After the first error
// every read returns a zero value.
type Reader struct {
	in  []byte
	off int
	err error
}

// NewReader returns a Reader of b, which it does not copy.
func NewReader(b []byte) *Reader { return &Reader{in: b} }

// Len returns the number of unread bytes.
func (r *Reader) Len() int { return len(r.in) - r.off }

// Err returns the first error so far.
func (r *Reader) Err() error { return r.err }

// Close returns the first error, or [ErrTrailing] if unread bytes remain.
func (r *Reader) Close() error {
	if r.err == nil && r.Len() != 0 {
		r.Fail(ErrTrailing)
	}
	return r.err
}

// Fail records an error of the caller at the current offset, unless there is an earlier
// error.
func (r *Reader) Fail(err error) {
	if r.err == nil {
		r.err = fmt.Errorf("offset %d: %w", r.off, err)
	}
}

// take returns the next n bytes. If there are fewer, it records [ErrShort] and returns nil.
func (r *Reader) take(n int) []byte {
	if r.err != nil {
		return nil
	}
	if r.Len() < n {
		r.Fail(ErrShort)
		return nil
	}
	b := r.in[r.off : r.off+n : r.off+n]
	r.off += n
	return b
}

// Uint8 reads one byte.
func (r *Reader) Uint8() uint8 {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

// Bool reads one byte that must be 0 or 1.
func (r *Reader) Bool() bool {
	v := r.Uint8()
	if v > 1 {
		r.Fail(ErrBadValue)
		return false
	}
	return v == 1
}

// Uint16 reads two bytes.
func (r *Reader) Uint16() uint16 {
	if b := r.take(2); b != nil {
		return binary.LittleEndian.Uint16(b)
	}
	return 0
}

// Uint32 reads four bytes.
func (r *Reader) Uint32() uint32 {
	if b := r.take(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

// Uint64 reads eight bytes.
func (r *Reader) Uint64() uint64 {
	if b := r.take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// Int64 reads eight bytes as a two's complement number.
func (r *Reader) Int64() int64 { return int64(r.Uint64()) }

// Bytes reads a 32-bit length and the same number of bytes. The result aliases the input. A
// length above limit records [ErrTooLong].
func (r *Reader) Bytes(limit int) []byte {
	n := r.Uint32()
	if r.err != nil {
		return nil
	}
	if uint64(n) > uint64(limit) {
		r.Fail(fmt.Errorf("%w: %d bytes, at most %d", ErrTooLong, n, limit))
		return nil
	}
	return r.take(int(n))
}

// Fixed reads exactly n bytes. The result aliases the input.
func (r *Reader) Fixed(n int) []byte { return r.take(n) }

// Count reads a 32-bit number of items with at least size bytes each. If the rest of the
// input cannot hold them, it records [ErrShort], so the caller never allocates memory for
// them.
func (r *Reader) Count(size int) int {
	n := r.Uint32()
	if r.err != nil {
		return 0
	}
	if uint64(n)*uint64(size) > uint64(r.Len()) {
		r.Fail(ErrShort)
		return 0
	}
	return int(n)
}
