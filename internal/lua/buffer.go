package lua

import "strings"

// Buffer is a growing string that charges its work and its memory.
type Buffer struct {
	meter meter
	text  strings.Builder
	paid  int // bytes of room; the real capacity depends on the release of Go
}

// NewBuffer returns an empty buffer.
func (c *Call) NewBuffer() *Buffer {
	c.Charge(2, 64)
	return &Buffer{meter: c.vm.meter}
}

func (b *Buffer) room(n int) {
	b.meter.charge(1, 0)
	if b.text.Len()+n > b.paid {
		b.paid = 2*b.paid + n + 32
		b.meter.charge(4, b.paid)
		old := b.text.String()
		b.text.Reset()
		b.text.Grow(b.paid)
		b.text.WriteString(old)
	}
}

// Add appends a string.
func (b *Buffer) Add(s string) {
	b.room(len(s))
	b.text.WriteString(s)
}

// AddByte appends a byte.
func (b *Buffer) AddByte(c byte) {
	b.room(1)
	b.text.WriteByte(c)
}

// Len returns the number of bytes.
func (b *Buffer) Len() int { return b.text.Len() }

// Value returns the content.
func (b *Buffer) Value() Value { return String(b.text.String()) }
