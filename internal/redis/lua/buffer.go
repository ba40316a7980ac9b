package lua

import "strings"

// Buffer is a growing string that charges its work and its memory.
type Buffer struct {
	thread *thread
	text   strings.Builder
	paid   int // bytes of room; the real capacity depends on the release of Go
}

// NewBuffer returns an empty, pinned buffer.
func (c *Call) NewBuffer() *Buffer {
	c.Charge(2, 64)
	b := oneSpare(&c.vm.spares.buffers)
	b.thread = c.thread
	c.Pin(Value{ref: b})
	return b
}

func (b *Buffer) room(n int) {
	vm := b.thread.vm
	vm.steps(1)
	if b.text.Len()+n <= b.paid {
		return
	}
	size := 2*b.paid + n + 32
	if vm.rules.collects && size > pieceBytes {
		size = max(b.paid+b.paid/2, b.text.Len()+n+32)
	}
	vm.chargeFlat(4, size)
	old := b.text.String()
	b.paid = size
	b.text.Reset()
	vm.growBuilder(&b.text, size)
	vm.write(&b.text, old)
}

// Add appends a string.
func (b *Buffer) Add(s string) {
	b.room(len(s))
	if s != "" {
		b.thread.vm.write(&b.text, s)
	}
}

// AddByte appends a byte.
func (b *Buffer) AddByte(c byte) {
	b.room(1)
	b.text.WriteByte(c)
}

// Len returns the number of bytes.
func (b *Buffer) Len() int { return b.text.Len() }

// Value returns the content, and empties the buffer.
func (b *Buffer) Value() Value {
	th, s := b.thread, b.text.String()
	if b.paid > len(s)+len(s)/2+stringBytes {
		s = th.vm.clone(s) // a walk counts only the length
	}
	b.text.Reset()
	b.paid = 0
	if last := len(th.pins) - 1; last >= 0 && th.pins[last].ref == b {
		th.unpin(last)
	}
	return th.vm.named(s)
}
