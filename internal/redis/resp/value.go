package resp

import "strings"

// Kind is the type of a [Value], the first byte of its frame. The zero Kind is invalid.
type Kind byte

// The kinds. The numbers are on the wire.
const (
	KindSimple    Kind = '+'
	KindError     Kind = '-' // also for '!', an error that may contain line breaks
	KindInt       Kind = ':'
	KindBulk      Kind = '$'
	KindArray     Kind = '*'
	KindNull      Kind = '_' // also for $-1 and *-1 of RESP2
	KindDouble    Kind = ','
	KindBool      Kind = '#'
	KindBulkError Kind = '!' // only on the wire: its Value has KindError
	KindVerbatim  Kind = '='
	KindBigNumber Kind = '('
	KindMap       Kind = '%'
	KindSet       Kind = '~'
	KindPush      Kind = '>'
	KindAttribute Kind = '|' // only on the wire: the reader drops attributes
)

// Value is one reply. Its kind determines the fields in use.
type Value struct {
	Kind   Kind
	Int    int64   // KindInt; KindBool: 1 or 0
	Double float64 // KindDouble
	// Str is the text of KindSimple, KindError, KindBulk, KindVerbatim (without
	// its format), KindBigNumber and a parsed KindDouble. The Value owns it.
	Str []byte
	// Format has the three letters before the text of a KindVerbatim.
	Format string
	// Elems has the elements of KindArray, KindSet and KindPush. For KindMap it alternates
	// keys and values.
	Elems []Value
}

// IsNull reports whether v is null.
func (v Value) IsNull() bool { return v.Kind == KindNull }

// Err returns an error reply as an [ErrorReply], and nil for other replies.
func (v Value) Err() error {
	if v.Kind == KindError {
		return ErrorReply(v.Str)
	}
	return nil
}

// ErrorReply is the text of an error reply.
type ErrorReply string

// Error returns the text, which begins with the code.
func (e ErrorReply) Error() string { return string(e) }

// Code returns the first word of the error, such as "MOVED".
func (e ErrorReply) Code() string {
	code, _, _ := strings.Cut(string(e), " ")
	return code
}

// AppendValue appends v as RESP3.
func AppendValue(dst []byte, v Value) []byte {
	switch v.Kind {
	case KindSimple:
		return AppendSimple(dst, string(v.Str))
	case KindError, KindBulkError:
		return AppendError(dst, string(v.Str))
	case KindInt:
		return AppendInt(dst, v.Int)
	case KindBulk:
		return AppendBulk(dst, v.Str)
	case KindDouble:
		if v.Str != nil { // a forwarded reply keeps its digits
			return append(append(append(dst, ','), v.Str...), '\r', '\n')
		}
		return AppendDouble(dst, v.Double)
	case KindBool:
		return AppendBool(dst, v.Int != 0)
	case KindVerbatim:
		return AppendVerbatim(dst, v.Format, string(v.Str))
	case KindBigNumber:
		return AppendBigNumber(dst, string(v.Str))
	case KindArray, KindSet, KindPush, KindMap, KindAttribute:
		n := len(v.Elems)
		if v.Kind == KindMap || v.Kind == KindAttribute {
			n /= 2
		}
		dst = appendHead(dst, v.Kind, int64(n))
		for _, e := range v.Elems {
			dst = AppendValue(dst, e)
		}
		return dst
	case KindNull:
	}
	return AppendNull(dst)
}
