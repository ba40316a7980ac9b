package jsondoc

import (
	"bytes"
	"cmp"
	"iter"
	"math"

	"diskv/internal/data/seq"
)

// Node is a value within a document, for reading. It is valid until the document changes. The methods
// for one kind return zero for the others.
type Node struct {
	d       *document
	encoded []byte
}

// Root returns the root of a document whose entries pass [Check].
func Root(entries seq.Seq, b Budget) Node {
	both := &struct {
		document
		own seq.Seq
	}{own: entries}
	both.document = document{entries: &both.own, budget: b}
	return Node{&both.document, entries.At(0).Value}
}

// Budget returns the budget that pays for the node's methods.
func (n Node) Budget() Budget { return n.d.budget }

// Kind returns the type of the value.
func (n Node) Kind() Kind { return kindOf(n.encoded[0]) }

// IsNumber reports an [Integer] or a [Float].
func (n Node) IsNumber() bool { return isNumber(n.encoded[0]) }

// Bool reports whether the value is true.
func (n Node) Bool() bool { return n.encoded[0] == tagTrue }

// Int returns an [Integer], unless it is above the signed range.
func (n Node) Int() (int64, bool) { return intOf(n.encoded) }

// Float returns any number.
func (n Node) Float() float64 { return floatOf(n.encoded) }

// id returns the id of a node that is a block.
func (n Node) id() []byte { return n.encoded[1:] }

// Text returns the bytes of a string. They stay valid, and nobody may change them.
func (n Node) Text() []byte {
	switch {
	case n.Kind() != String:
		return nil
	case n.encoded[0] != tagStringBlock:
		return contentOf(n.encoded)
	}
	length := n.Len()
	if !n.d.budget.Hold(length) {
		return nil
	}
	text := make([]byte, 0, length)
	from, to := n.d.span(n.id())
	n.d.each(from, to, func(piece []byte) bool {
		text = append(text, piece...)
		return n.d.budget.Spend(len(piece) / 2)
	})
	return text
}

// Len returns the number of elements, members, or bytes of a string.
func (n Node) Len() (count int) {
	switch tag := n.encoded[0]; {
	case isBlock(tag):
		from, to := n.d.span(n.id())
		if tag == tagStringBlock && to > from {
			return (to-from-1)*pieceBytes + len(n.d.at(to-1).Value)
		}
		return to - from
	case tag == tagArray || tag == tagObject:
		for rest := contentOf(n.encoded); len(rest) > 0 && (count%1024 < 1023 || n.d.budget.Spend(1024*skipWork)); count++ {
			_, rest = cut(rest)
		}
		n.d.budget.Spend(count % 1024 * skipWork)
		if tag == tagObject {
			return count / 2
		}
		return count
	}
	return len(n.Text())
}

// skip returns the offset of an element in the content of an array. It is the end if there are fewer.
func (d *document) skip(elements []byte, count int) (at int) {
	passed := 0
	for ; passed < count && at < len(elements); passed++ {
		_, end := bounds(elements[at:])
		at += end
	}
	d.budget.Spend(passed * skipWork)
	return at
}

// find returns the offsets of a member, of its value and of its end in the content of an object.
func (d *document) find(members, name []byte) (at, value, end int, found bool) {
	passed := 0
	for ; end < len(members) && !found; passed++ {
		other, rest := cutContent(members[end:])
		_, size := bounds(rest)
		at, value = end, len(members)-len(rest)
		end, found = value+size, bytes.Equal(other, name)
	}
	d.budget.Spend(2*passed*skipWork + len(name)/8)
	return at, value, end, found
}

// At returns an element of an array.
func (n Node) At(i int) (Node, bool) {
	switch {
	case i < 0:
	case n.encoded[0] == tagArrayBlock:
		if from, to := n.d.span(n.id()); i < to-from {
			return Node{n.d, n.d.at(from + i).Value}, true
		}
	case n.encoded[0] == tagArray:
		elements := contentOf(n.encoded)
		if at := n.d.skip(elements, i); at < len(elements) {
			element, _ := cut(elements[at:])
			return Node{n.d, element}, true
		}
	}
	return Node{}, false
}

// Member returns the value of a member of an object.
func (n Node) Member(name []byte) (Node, bool) {
	switch n.encoded[0] {
	case tagObjectBlock:
		if _, _, _, member := n.d.member(n.id(), name); member != nil {
			_, value := cut(member)
			return Node{n.d, value}, true
		}
	case tagObject:
		members := contentOf(n.encoded)
		if _, value, end, found := n.d.find(members, name); found {
			return Node{n.d, members[value:end]}, true
		}
	}
	return Node{}, false
}

// Elements yields the elements of an array.
func (n Node) Elements() iter.Seq2[int, Node] { return n.Range(0, math.MaxInt) }

// Range yields the elements from an index up to, but not including, another one, as far as they exist.
// Neither is negative.
func (n Node) Range(from, to int) iter.Seq2[int, Node] {
	return func(yield func(int, Node) bool) { n.walk(from, to, yield) }
}

func (n Node) walk(i, to int, yield func(int, Node) bool) {
	switch n.encoded[0] {
	case tagArrayBlock:
		first, end := n.d.span(n.id())
		to = min(to, end-first)
		if i < to {
			n.d.each(first+i, first+to, func(value []byte) bool {
				i++
				return yield(i-1, Node{n.d, value})
			})
		}
	case tagArray:
		rest := contentOf(n.encoded)
		for rest = rest[n.d.skip(rest, i):]; i < to && len(rest) > 0 && n.d.budget.Spend(stepWork); i++ {
			var element []byte
			element, rest = cut(rest)
			if !yield(i, Node{n.d, element}) {
				return
			}
		}
	}
}

// Members yields the names and values of an object, in their order.
func (n Node) Members() iter.Seq2[[]byte, Node] { return n.walkMembers }

func (n Node) walkMembers(yield func([]byte, Node) bool) {
	switch n.encoded[0] {
	case tagObjectBlock:
		from, to := n.d.span(n.id())
		n.d.each(from, to, func(member []byte) bool {
			name, value := cutContent(member)
			return yield(name, Node{n.d, value})
		})
	case tagObject:
		for rest := contentOf(n.encoded); len(rest) > 0 && n.d.budget.Spend(stepWork); {
			var name, value []byte
			name, rest = cutContent(rest)
			value, rest = cut(rest)
			if !yield(name, Node{n.d, value}) {
				return
			}
		}
	}
}

// AppendFloats appends the elements of an array. It returns false unless all are numbers.
func (n Node) AppendFloats(dst []float64) ([]float64, bool) {
	if n.encoded[0] == tagArray && len(n.encoded) <= stepBytes {
		start := len(dst)
		rest := contentOf(n.encoded)
		for len(rest) > 0 && isNumber(rest[0]) {
			dst = append(dst, floatOf(rest))
			_, rest = cut(rest)
		}
		return dst, n.d.budget.Spend(2*skipWork*(len(dst)-start)) && len(rest) == 0
	}
	for _, element := range n.Elements() {
		if !element.IsNumber() {
			return dst, false
		}
		dst = append(dst, element.Float())
	}
	return dst, n.Kind() == Array && n.d.budget.Spend(0)
}

// Bytes returns about the memory that the value takes.
func (n Node) Bytes() int {
	size := len(n.encoded)
	if !isBlock(n.encoded[0]) {
		return size
	}
	key := len(n.encoded) + 2
	if n.Kind() == String {
		return size + n.Len()
	}
	for _, element := range n.Elements() {
		size += key + element.Bytes()
	}
	for name, value := range n.Members() {
		size += 2*(key+len(name)+2) + value.Bytes()
	}
	return size
}

// Compare orders two numbers or two strings. ok is false for other kinds.
func Compare(a, b Node) (order int, ok bool) {
	if a.IsNumber() && b.IsNumber() {
		x, xExact := a.Int()
		if y, yExact := b.Int(); xExact && yExact {
			return cmp.Compare(x, y), true
		}
		if a.encoded[0] == tagUnsigned && b.encoded[0] == tagUnsigned {
			return cmp.Compare(unsignedOf(a.encoded), unsignedOf(b.encoded)), true
		}
		return cmp.Compare(a.Float(), b.Float()), true
	}
	if a.Kind() != String || b.Kind() != String {
		return 0, false
	}
	x, y := a.Text(), b.Text()
	a.d.budget.Spend(min(len(x), len(y)) / 16)
	return bytes.Compare(x, y), true
}

// Equal reports whether two values are equal, whatever the order of members. With strict, 1 differs from 1.0.
// It searches b for the names of a.
func Equal(a, b Node, strict bool) bool {
	kind := a.Kind()
	switch {
	case a.IsNumber() && (!strict || kind == b.Kind()):
		order, ok := Compare(a, b)
		return ok && order == 0
	case kind != b.Kind() || a.Len() != b.Len():
		return false
	case kind == String:
		order, _ := Compare(a, b)
		return order == 0
	}
	for name, x := range a.Members() {
		if y, found := b.Member(name); !found || !Equal(x, y, strict) {
			return false
		}
	}
	var rest []byte // of b, unless it is a block
	if b.encoded[0] == tagArray {
		rest = contentOf(b.encoded)
	}
	for i, x := range a.Elements() {
		y, found := Node{d: b.d}, len(rest) > 0
		if found {
			y.encoded, rest = cut(rest)
		} else {
			y, found = b.At(i)
		}
		if !found || !Equal(x, y, strict) {
			return false
		}
	}
	return a.Bool() == b.Bool()
}

// PaidBy returns the node of a [Value] with the budget of another node.
func (n Node) PaidBy(other Node) Node { return Node{other.d, n.encoded} }
