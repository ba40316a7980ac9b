package piece

import "unsafe"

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
