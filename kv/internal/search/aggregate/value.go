package aggregate

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"diskv/kv/internal/search/schema"
)

// Value is the content of a property. The zero value is null.
type Value struct {
	Kind   Kind
	Number float64
	Text   string
	List   []Value
}

// Kind is the type of a value.
type Kind uint8

// The kinds.
const (
	Null Kind = iota
	Number
	Text
	List
)

// NumberOf returns a number as a value.
func NumberOf(x float64) Value { return Value{Kind: Number, Number: x} }

// TextOf returns a string as a value.
func TextOf(s string) Value { return Value{Kind: Text, Text: s} }

func truthOf(yes bool) Value {
	if yes {
		return NumberOf(1)
	}
	return NumberOf(0)
}

// Format prints a number as Redis' search does: an integer whole, and any other with 12 digits.
func Format(x float64) string {
	switch {
	case math.IsNaN(x):
		return "nan"
	case math.IsInf(x, 1):
		return "inf"
	case math.IsInf(x, -1):
		return "-inf"
	case x == math.Trunc(x) && math.Abs(x) < 1<<63:
		return strconv.FormatInt(int64(x), 10)
	}
	return strconv.FormatFloat(x, 'g', 12, 64)
}

// String returns a number or a text as a reply has it.
func (v Value) String() string {
	if v.Kind == Number {
		return Format(v.Number)
	}
	return v.Text
}

func (v Value) number() (float64, bool) {
	if v.Kind == Text {
		return schema.ParseNumber(v.Text)
	}
	return v.Number, v.Kind == Number
}

func (v Value) truth() bool { return v.Number != 0 || v.Text != "" || len(v.List) > 0 }

// valueMemory is the working memory of a value beside its text.
const valueMemory = 72

func (v Value) size() int {
	n := valueMemory + len(v.Text)
	for _, e := range v.List {
		n += e.size()
	}
	return n
}

// compare is a total order. It converts nothing, so numbers precede all texts.
func compare(a, b Value) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Number, b.Number), strings.Compare(a.Text, b.Text), slices.CompareFunc(a.List, b.List, compare))
}

// appendKey appends bytes that are equal for equal values.
func (v Value) appendKey(dst []byte) []byte {
	bits := math.Float64bits(v.Number)
	switch {
	case v.Number == 0:
		bits = 0
	case math.IsNaN(v.Number): // processors differ in its bits
		bits = math.MaxUint64
	}
	dst = binary.AppendUvarint(append(dst, byte(v.Kind)), bits)
	dst = append(binary.AppendUvarint(dst, uint64(len(v.Text)+len(v.List))), v.Text...)
	for _, e := range v.List {
		dst = e.appendKey(dst)
	}
	return dst
}

// Row has the properties of a document or a group, in the order of the reply.
type Row []Property

// Property is a value with its name.
type Property struct {
	Name  string
	Value Value
}

func (r Row) find(name string) int {
	for i := range r {
		if r[i].Name == name {
			return i
		}
	}
	return -1
}

// Get returns a property, or null.
func (r Row) Get(name string) Value {
	if i := r.find(name); i >= 0 {
		return r[i].Value
	}
	return Value{}
}

// With sets a property.
func (r Row) With(name string, v Value) Row {
	if i := r.find(name); i >= 0 {
		r[i].Value = v
		return r
	}
	return append(r, Property{name, v})
}

func (r Row) size() (n int) {
	for i := range r {
		n += r[i].Value.size()
	}
	return n
}
