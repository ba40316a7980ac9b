package lua

import (
	"iter"
	"math/bits"
	"strings"
)

// pieceBytes is the length of a string that a loop handles between two calls of the budget.
const pieceBytes = 256 << 10

// NewString charges a copy of a text and returns it. A part of a string needs the copy, because it
// would keep the whole in memory.
func (c *Call) NewString(text string) Value {
	c.vm.chargeText(len(text))
	if len(text) <= maxRecent {
		return shortString(c.vm, text)
	}
	return c.vm.named(c.vm.clone(text))
}

// NewBytes is NewString for bytes.
func (c *Call) NewBytes(text []byte) Value {
	c.vm.chargeText(len(text))
	switch {
	case len(text) <= maxRecent:
		return shortString(c.vm, text)
	case len(text) <= pieceBytes:
		return c.vm.named(string(text))
	}
	var b strings.Builder
	c.vm.growBuilder(&b, len(text))
	for part := range Pieces(c, text) {
		b.Write(part)
	}
	return c.vm.named(b.String())
}

// recentStrings holds short strings of the present run, by a hash. Keys of JSON, statuses and single
// characters repeat, and then need no allocation.
type recentStrings struct {
	values [64]Value
	used   uint64 // a bit for each of the values
}

func (r *recentStrings) clear() {
	for ; r.used != 0; r.used &= r.used - 1 {
		r.values[bits.TrailingZeros64(r.used)] = Nil
	}
}

const maxRecent = 16 // bytes

func shortString[T string | []byte](vm *VM, text T) Value {
	hash := uint(0)
	for i := range len(text) {
		hash = 31*hash + uint(text[i])
	}
	hash %= uint(len(vm.recent.values))
	vm.recent.used |= 1 << hash
	v := &vm.recent.values[hash]
	if s, ok := v.ref.(string); !ok || s != string(text) {
		var b [maxRecent]byte
		*v = vm.named(string(b[:copy(b[:], text)]))
	}
	return *v
}

func (m *meter) clone(s string) string {
	if len(s) <= pieceBytes {
		return strings.Clone(s)
	}
	var b strings.Builder
	m.growBuilder(&b, len(s))
	m.write(&b, s)
	return b.String()
}

// growBuilder gives an empty builder room for n bytes.
func (m *meter) growBuilder(b *strings.Builder, n int) {
	m.awaitRoom(n)
	b.Grow(n)
}

// write appends a string whose copy is paid.
func (m *meter) write(b *strings.Builder, s string) {
	for ; len(s) > pieceBytes; s = s[pieceBytes:] {
		b.WriteString(s[:pieceBytes])
		m.pass(pieceBytes)
	}
	b.WriteString(s)
	m.pass(len(s))
}

// Pieces divides a text for a loop that has paid in advance, so that the budget sees its progress.
func Pieces[T string | []byte](c *Call, text T) iter.Seq[T] {
	return func(yield func(T) bool) {
		for rest := text; len(rest) > 0; {
			n := min(len(rest), pieceBytes)
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
			c.vm.pass(n)
		}
	}
}
