package resp

import (
	"math"
	"strconv"

	"diskv/internal/wire"
)

// AppendSimple appends a simple string. A line break in it becomes a space.
func AppendSimple(dst []byte, s string) []byte {
	return appendLine(append(dst, '+'), s)
}

// AppendError appends an error such as "ERR syntax error". Clients branch on its first
// word, the code. A line break in it becomes a space.
// It is not inlined, because hundreds of places report an error.
//
//go:noinline
func AppendError(dst []byte, s string) []byte {
	return appendLine(append(dst, '-'), s)
}

func appendLine(dst []byte, s string) []byte {
	start := len(dst)
	dst = append(dst, s...)
	for i := start; i < len(dst); i++ {
		if dst[i] == '\r' || dst[i] == '\n' {
			dst[i] = ' '
		}
	}
	return append(dst, '\r', '\n')
}

// AppendInt appends an integer.
func AppendInt(dst []byte, n int64) []byte { return appendHead(dst, KindInt, n) }

// appendHead appends a type byte, a number and CRLF.
func appendHead(dst []byte, kind Kind, n int64) []byte {
	switch u := uint64(n); { // most numbers are small
	case u < 10:
		return append(dst, byte(kind), '0'+byte(u), '\r', '\n')
	case u < 100:
		return append(dst, byte(kind), '0'+byte(u/10), '0'+byte(u%10), '\r', '\n')
	case u < 1000:
		return append(dst, byte(kind), '0'+byte(u/100), '0'+byte(u/10%10), '0'+byte(u%10), '\r', '\n')
	}
	dst = strconv.AppendInt(append(dst, byte(kind)), n, 10)
	return append(dst, '\r', '\n')
}

// AppendBulk appends b as a bulk string.
func AppendBulk(dst, b []byte) []byte {
	dst = appendHead(dst, KindBulk, int64(len(b)))
	if len(b) > wire.LongBytes {
		dst = wire.AppendLong(dst, b)
	} else {
		dst = append(dst, b...)
	}
	return append(dst, '\r', '\n')
}

// AppendBulkString appends s as a bulk string.
func AppendBulkString(dst []byte, s string) []byte {
	dst = appendHead(dst, KindBulk, int64(len(s)))
	dst = append(dst, s...)
	return append(dst, '\r', '\n')
}

// AppendStrings appends each text as a bulk string.
func AppendStrings(dst []byte, texts ...string) []byte {
	for _, text := range texts {
		dst = AppendBulkString(dst, text)
	}
	return dst
}

// AppendArray appends the head of an array. The caller appends its n elements.
func AppendArray(dst []byte, n int) []byte { return appendHead(dst, KindArray, int64(n)) }

// AppendSet appends the head of a set. The caller appends its n elements.
func AppendSet(dst []byte, n int) []byte { return appendHead(dst, KindSet, int64(n)) }

// AppendPush appends the head of a push message. The caller appends its n elements.
func AppendPush(dst []byte, n int) []byte { return appendHead(dst, KindPush, int64(n)) }

// AppendMap appends the head of a map. The caller appends its n pairs of key and value.
func AppendMap(dst []byte, n int) []byte { return appendHead(dst, KindMap, int64(n)) }

// AppendNull appends the null of RESP3.
func AppendNull(dst []byte) []byte { return append(dst, "_\r\n"...) }

// AppendNullArray appends the null array of RESP2. RESP2 clients expect it in some cases,
// for instance after an aborted EXEC.
func AppendNullArray(dst []byte) []byte { return append(dst, "*-1\r\n"...) }

// AppendBool appends a boolean.
func AppendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, "#t\r\n"...)
	}
	return append(dst, "#f\r\n"...)
}

// AppendDouble appends a floating-point number.
func AppendDouble(dst []byte, f float64) []byte {
	return append(AppendDoubleText(append(dst, ','), f), '\r', '\n')
}

// AppendDoubleText appends only the text of a number. Like Redis 7.0, it follows C's %.17g.
func AppendDoubleText(dst []byte, f float64) []byte {
	switch size := math.Abs(f); {
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	case math.IsNaN(f):
		return append(dst, "nan"...)
	case size >= 1 && size < 1e17 && size == math.Trunc(size):
		return strconv.AppendInt(dst, int64(f), 10) // faster
	}
	return strconv.AppendFloat(dst, f, 'g', 17, 64)
}

// AppendBigNumber appends an integer of any size, given in decimal digits.
func AppendBigNumber(dst []byte, decimal string) []byte {
	return appendLine(append(dst, '('), decimal)
}

// AppendVerbatim appends a verbatim string. Its format has three letters: "txt" or "mkd".
func AppendVerbatim(dst []byte, format, text string) []byte {
	dst = appendHead(dst, KindVerbatim, int64(len(format)+1+len(text)))
	dst = append(dst, format...)
	dst = append(dst, ':')
	dst = append(dst, text...)
	return append(dst, '\r', '\n')
}

// AppendCommand appends a command in its request form, an array of bulk strings.
func AppendCommand(dst []byte, args ...[]byte) []byte {
	dst = AppendArray(dst, len(args))
	for _, arg := range args {
		dst = AppendBulk(dst, arg)
	}
	return dst
}

// CommandSize returns the number of bytes that [AppendCommand] appends.
func CommandSize(args [][]byte) int {
	size := headSize(len(args))
	for _, arg := range args {
		size += headSize(len(arg)) + len(arg) + len("\r\n")
	}
	return size
}

// headSize returns the bytes of a line with a length.
func headSize(n int) int {
	size := len("$0\r\n")
	for ; n >= 10; n /= 10 {
		size++
	}
	return size
}
