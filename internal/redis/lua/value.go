package lua

import (
	"fmt"
	"strconv"
)

// Value is a Lua value. The zero Value is nil. Values are small and passed by
// value; numbers need no allocation.
type Value struct {
	ref any     // nil, bool, number, string, *Table, *Function, *thread or null
	num float64 // of a number; for a string see [meter.named]
}

// number marks a Value whose content is num.
type number struct{}

// null is the light userdata that cjson.null stands for.
type null struct{}

// Nil is Lua's nil, Null the userdata that libraries use for a missing value.
var (
	Nil  = Value{}
	Null = Value{ref: null{}}
)

// Kind is the type of a value.
type Kind uint8

// The types, in the order of Lua's own constants.
const (
	KindNil Kind = iota
	KindBool
	KindNumber
	KindString
	KindTable
	KindFunction
	KindUserdata
	KindThread
)

var kindNames = [...]string{"nil", "boolean", "number", "string", "table", "function", "userdata", "thread"}

// String returns the name that Lua's type() gives.
func (k Kind) String() string { return kindNames[k] }

// Number returns a number.
func Number(n float64) Value { return Value{ref: number{}, num: n} }

// Int returns a number.
func Int(n int) Value { return Value{ref: number{}, num: float64(n)} }

// Bool returns a boolean.
func Bool(b bool) Value { return Value{ref: b} }

// String returns a constant string, which costs neither work nor memory.
func String(s string) Value { return Value{ref: s} }

// Kind returns the type of v.
func (v Value) Kind() Kind {
	switch v.ref.(type) {
	case nil:
		return KindNil
	case bool:
		return KindBool
	case number:
		return KindNumber
	case string:
		return KindString
	case *Table:
		return KindTable
	case *Function:
		return KindFunction
	case *thread:
		return KindThread
	default:
		return KindUserdata
	}
}

// IsNil reports whether v is nil.
func (v Value) IsNil() bool { return v.ref == nil }

// Truth reports whether a condition takes v for true: all but nil and false.
func (v Value) Truth() bool {
	if b, ok := v.ref.(bool); ok {
		return b
	}
	return v.ref != nil
}

// Number returns the content of a number. It converts no strings.
func (v Value) Number() (float64, bool) {
	if v.isNumber() {
		return v.num, true
	}
	return 0, false
}

// Str returns the content of a string. It converts no numbers.
func (v Value) Str() (string, bool) {
	s, ok := v.ref.(string)
	return s, ok
}

// Table returns the table that v is, or nil.
func (v Value) Table() *Table {
	t, _ := v.ref.(*Table)
	return t
}

// Value returns t as a value.
func (t *Table) Value() Value { return Value{ref: t} }

// Value returns f as a value.
func (f *Function) Value() Value { return Value{ref: f} }

func (v Value) isNumber() bool {
	_, ok := v.ref.(number)
	return ok
}

// rawEqual compares without metamethods.
func (m *meter) rawEqual(a, b Value) bool {
	if a.isNumber() {
		return b.isNumber() && a.num == b.num
	}
	if s, ok := a.ref.(string); ok {
		t, ok := b.ref.(string)
		if !ok || len(s) != len(t) {
			return false
		}
		m.chargeCompare(len(s))
		return s == t
	}
	return a.ref == b.ref
}

// toNumber converts as arithmetic does: numbers, and strings that hold one.
func (m *meter) toNumber(v Value) (float64, bool) {
	switch r := v.ref.(type) {
	case number:
		return v.num, true
	case string:
		return m.parseNumber(r)
	}
	return 0, false
}

// toText converts as concatenation does: strings and numbers.
func (m *meter) toText(v Value) (string, bool) {
	switch r := v.ref.(type) {
	case string:
		return r, true
	case number:
		return m.formatNumber(v.num, 14), true
	}
	return "", false
}

// display returns the text of a value other than a string or a number. Tables and
// functions show their id: an address would differ between members.
func display(v Value) string {
	switch r := v.ref.(type) {
	case nil:
		return "nil"
	case bool:
		return strconv.FormatBool(r)
	case *Table:
		return fmt.Sprintf("table: 0x%014x", r.id)
	case *Function:
		return fmt.Sprintf("function: 0x%014x", r.id)
	case *thread:
		return fmt.Sprintf("thread: 0x%014x", r.id)
	}
	return "userdata: (nil)"
}

// whole returns n as an int32 if it is one.
func whole(n float64) (int, bool) {
	if n >= -1<<31 && n < 1<<31 {
		i := int(n)
		return i, float64(i) == n
	}
	return 0, false
}

// Truncate converts a number to an integer as the reference does on x86-64;
// Go leaves the result for large numbers and NaN to the processor.
func Truncate(n float64) int64 {
	if n >= -1<<63 && n < 1<<63 {
		return int64(n)
	}
	return -1 << 63
}
