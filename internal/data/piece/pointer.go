package piece

import (
	"strings"
	"unsafe"
)

// Uncleared returns an empty slice with room for n bytes, which may have any values. It spares
// the time in which make clears them.
func Uncleared(n int) []byte {
	var b strings.Builder // the only exported type that allocates without clearing
	b.Grow(n)
	b.WriteByte(0)
	return unsafe.Slice(unsafe.StringData(b.String()), b.Cap())[:0]
}

// small turns memory into a small piece. The memory has the size that the word states.
func small(memory []byte, w word) Piece {
	h := (*head)(unsafe.Pointer((*[headBytes]byte)(memory)))
	h.set(w)
	return Piece{h}
}

// bytes returns the first n bytes of a small piece. Callers slice the result, so no pointer
// ever points past the allocation.
func (p Piece) bytes(n int) []byte { return unsafe.Slice((*byte)(unsafe.Pointer(p.head)), n) }

// box returns the box whose first field is the head.
func (p Piece) box() *box { return (*box)(unsafe.Pointer(p.head)) }

// addressOf returns the place of an array in memory, as a number that never becomes a pointer again.
func addressOf(array []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(array))) }
