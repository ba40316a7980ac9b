// Package jsondoc parses, stores, edits and prints JSON documents.
//
// A tree of pointers would take several times the size of the text, and one string would make each edit a
// copy of the document. So a value has a compact binary form, and a document is a [seq.Seq] whose entries hold
// pieces of that form. A small document is one entry. A large array, object or string is a block with an
// entry for each element, so an edit rewrites one entry of bounded size, and images, undo and migration
// need not know JSON.
// A small document takes less memory than its text. An object with very many fields takes up to three times as much.
//
// All work is paid from a [Budget]. The prices follow from the entries, never from the shape of their tree.
// They and the form belong to the log format.
package jsondoc

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// MaxDepth limits the arrays and objects that lie within each other, as in Redis.
const MaxDepth = 128

// Budget bounds work and memory. After a false, iterations end early, and results mean nothing.
type Budget interface {
	// Spend takes work, in about nanoseconds.
	Spend(work int) bool
	// Hold takes memory, in bytes.
	Hold(bytes int) bool
	// Pass reports work that is paid, so that a long operation can pause.
	Pass(work int) bool
}

// Free is a budget without limits.
var Free Budget = free{}

type free struct{}

func (free) Spend(int) bool { return true }
func (free) Hold(int) bool  { return true }
func (free) Pass(int) bool  { return true }

// The prices.
const (
	skipWork  = 6   // to pass a value without a look at it
	stepWork  = 24  // to parse, yield or print a value, besides its bytes
	floatWork = 128 // to convert a fraction from or to its digits
)

// stepBytes is the most that a loop copies or scans between two calls of its budget.
const stepBytes = 64 << 10

// Kind is the type of a value.
type Kind uint8

// The kinds. A number is a Float if its text has a point or an exponent, or exceeds 64 bits.
const (
	Null Kind = iota
	Bool
	Integer
	Float
	String
	Array
	Object
)

// String returns the name of the kind in JSON.TYPE.
func (k Kind) String() string {
	return [...]string{"null", "boolean", "integer", "number", "string", "array", "object"}[k]
}

// The first byte of a value. Numbers are little-endian, and a length is an unsigned varint.
const (
	tagShort    = 0x00 // plus a length below 64; the bytes of a string
	tagSmall    = 0x40 // plus an integer below 64
	tagNull     = 0x80
	tagFalse    = 0x81
	tagTrue     = 0x82
	tagString   = 0x83 // length, bytes
	tagArray    = 0x84 // length in bytes, elements
	tagObject   = 0x85 // length in bytes, for each member a string and a value
	tagFloat32  = 0x86 // a fraction that loses nothing in 4 bytes
	tagFloat64  = 0x87
	tagSigned   = 0x88 // plus n-1; an integer of n bytes
	tagUnsigned = 0x90 // 8 bytes above the signed range

	// These take the place of a whole entry's value. The id of a block follows.
	tagStringBlock = 0x91
	tagArrayBlock  = 0x92
	tagObjectBlock = 0x93

	tagDecimal = 0xa0 // plus the digits after the point; all digits as a signed varint
	maxScale   = 22   // the last power of ten that a float64 holds exactly
)

var powersOfTen = [maxScale + 1]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11,
	1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22}

func kindOf(tag byte) Kind {
	switch {
	case tag < tagSmall, tag == tagString, tag == tagStringBlock:
		return String
	case tag < tagNull, tag >= tagSigned && tag <= tagUnsigned:
		return Integer
	case tag == tagNull:
		return Null
	case tag <= tagTrue:
		return Bool
	case tag == tagArray, tag == tagArrayBlock:
		return Array
	case tag == tagObject, tag == tagObjectBlock:
		return Object
	}
	return Float
}

func isBlock(tag byte) bool { return tag >= tagStringBlock && tag <= tagObjectBlock }

func isNumber(tag byte) bool { k := kindOf(tag); return k == Integer || k == Float }

// bounds returns the offset of the content of the first value, and its end.
func bounds(b []byte) (content, end int) {
	switch tag := b[0]; {
	case tag < tagSmall:
		return 1, 1 + int(tag)
	case tag <= tagTrue:
		return 1, 1
	case tag <= tagObject:
		length, n := binary.Uvarint(b[1:])
		return 1 + n, 1 + n + int(length)
	case tag == tagFloat32:
		return 1, 5
	case tag == tagFloat64, tag == tagUnsigned:
		return 1, 9
	case tag < tagUnsigned:
		return 1, 2 + int(tag-tagSigned)
	case isBlock(tag):
		return 1, len(b)
	}
	_, n := binary.Uvarint(b[1:])
	return 1, 1 + n
}

// cut separates the first value from the others.
func cut(b []byte) (first, rest []byte) {
	_, end := bounds(b)
	return b[:end], b[end:]
}

// cutContent is cut for the content of the first value.
func cutContent(b []byte) (content, rest []byte) {
	from, end := bounds(b)
	return b[from:end:end], b[end:]
}

func contentOf(b []byte) []byte {
	content, _ := cutContent(b)
	return content
}

// appendHead appends the bytes before the content of a string, an array or an object.
func appendHead(dst []byte, tag byte, length int) []byte {
	if tag == tagString && length < tagSmall {
		return append(dst, tagShort+byte(length))
	}
	return binary.AppendUvarint(append(dst, tag), uint64(length))
}

// openHead is the room for a head whose length is not known yet.
const openHead = 6

func appendOpen(dst []byte) []byte { return append(dst, 0, 0, 0, 0, 0, 0) }

// closeHead completes the value that appendOpen has begun at an offset. A long content stays where it is,
// behind a padded length, so that deep nesting does not move it again and again.
func closeHead(b []byte, at int, tag byte) []byte {
	content := b[at+openHead:]
	if len(content) < 1<<14 {
		return append(appendHead(b[:at], tag, len(content)), content...)
	}
	b[at] = tag
	for i := range openHead - 1 {
		b[at+1+i] = byte(len(content)>>(7*i)) | 0x80
	}
	b[at+openHead-1] &^= 0x80
	return b
}

func appendInt(dst []byte, n int64) []byte {
	if n >= 0 && n < tagNull-tagSmall {
		return append(dst, tagSmall+byte(n))
	}
	size := bits.Len64(uint64(n^n>>63))/8 + 1
	end := len(dst) + 1 + size
	return binary.LittleEndian.AppendUint64(append(dst, tagSigned+byte(size-1)), uint64(n))[:end]
}

func appendFloat(dst []byte, f float64) []byte {
	if math.Abs(f) <= math.MaxFloat32 && float64(float32(f)) == f {
		return binary.LittleEndian.AppendUint32(append(dst, tagFloat32), math.Float32bits(float32(f)))
	}
	return binary.LittleEndian.AppendUint64(append(dst, tagFloat64), math.Float64bits(f))
}

// intOf decodes an integer in the signed range.
func intOf(b []byte) (n int64, ok bool) {
	switch tag := b[0]; {
	case tag >= tagSmall && tag < tagNull:
		return int64(tag - tagSmall), true
	case tag >= tagSigned && tag < tagUnsigned:
		size := int(tag-tagSigned) + 1
		n = int64(int8(b[size]))
		for i := size - 1; i > 0; i-- {
			n = n<<8 | int64(b[i])
		}
		return n, true
	}
	return 0, false
}

func unsignedOf(b []byte) uint64 { return binary.LittleEndian.Uint64(b[1:]) }

// floatOf decodes any number, and is 0 for other values.
func floatOf(b []byte) float64 {
	switch tag := b[0]; {
	case tag == tagFloat32:
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(b[1:])))
	case tag == tagFloat64:
		return math.Float64frombits(binary.LittleEndian.Uint64(b[1:]))
	case tag > tagDecimal:
		digits, _ := binary.Varint(b[1:])
		return float64(digits) / powersOfTen[tag-tagDecimal] // both are exact, so this rounds as a parser does
	case tag == tagUnsigned:
		return float64(unsignedOf(b))
	}
	n, _ := intOf(b)
	return float64(n)
}

// appendPaced is append for bytes that are paid.
func appendPaced(dst, more []byte, b Budget) []byte {
	for len(more) > stepBytes {
		dst, more = append(dst, more[:stepBytes]...), more[stepBytes:]
		b.Pass(stepBytes)
	}
	return append(dst, more...)
}

// Value is a value outside any document. It has the binary form, of any size, without blocks.
type Value struct {
	encoded []byte
	depth   int
}

// Depth returns a bound of the arrays and objects within each other. It is 0 for other kinds.
func (v Value) Depth() int { return v.depth }

// Kind returns the type of the value.
func (v Value) Kind() Kind { return kindOf(v.encoded[0]) }

// Node returns the value for reading.
func (v Value) Node(b Budget) Node { return Node{&document{budget: b}, v.encoded} }

// IntValue returns an integer.
func IntValue(n int64) Value { return Value{encoded: appendInt(make([]byte, 0, 9), n)} }

// FloatValue returns a fraction, which must be finite.
func FloatValue(f float64) Value { return Value{encoded: appendFloat(make([]byte, 0, 9), f)} }

// BoolValue returns true or false.
func BoolValue(b bool) Value {
	if b {
		return Value{encoded: []byte{tagTrue}}
	}
	return Value{encoded: []byte{tagFalse}}
}

// StringValue returns a string.
func StringValue(text []byte) Value {
	return Value{encoded: append(appendHead(nil, tagString, len(text)), text...)}
}

// Empty returns an [Array] or an [Object] without elements.
func Empty(k Kind) Value { return Value{[]byte{tagArray + byte(k-Array), 0}, 1} }
