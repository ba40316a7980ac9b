package resp

import "bytes"

// AppendRESP2 converts RESP3 replies to RESP2 and appends them. resp3 holds any number of
// whole frames. They become:
//
//   - null: $-1
//   - a map: a flat array
//   - a set or a push message: an array
//   - a boolean: :1 or :0
//   - a double, a big number or a verbatim string: a bulk string
//   - a bulk error: a simple error
//   - attributes: nothing
//
// Frames that RESP2 has, including the null array *-1, pass unchanged. The input comes from
// diskv itself. If it is malformed all the same, AppendRESP2 appends an error reply
// instead, so that the client stays in step.
func AppendRESP2(dst, resp3 []byte) []byte {
	if IsPlain(resp3) {
		return append(dst, resp3...)
	}
	if string(resp3) == "_\r\n" {
		return append(dst, "$-1\r\n"...)
	}
	start := len(dst)
	d := downgrade{in: resp3}
	for d.off < len(resp3) {
		dst = d.frame(dst)
		if d.bad {
			return AppendError(dst[:start], "ERR internal error: malformed reply")
		}
	}
	return dst
}

// IsPlain is a fast check for the most frequent replies. It reports whether b is one frame
// that RESP2 has too.
func IsPlain(b []byte) bool {
	if len(b) < 4 {
		return false
	}
	switch Kind(b[0]) {
	case KindSimple, KindError, KindInt:
		return bytes.IndexByte(b, '\n') == len(b)-1
	case KindBulk:
		_, end := shortBulk(b, 0)
		return end+2 == len(b) || isLongBulk(b)
	case KindArray:
		n, at := shortHead(b, 0)
		for ; n > 0; n-- {
			_, end := shortBulk(b, at)
			if end == 0 {
				return false
			}
			at = end + 2
		}
		return at == len(b)
	}
	return false
}

// isLongBulk reports whether b is one bulk string whose length has too many digits for [shortBulk].
func isLongBulk(b []byte) bool {
	head := bytes.IndexByte(b, '\n') + 1
	if head <= maxDigits+len("$\r\n") || !bytes.HasSuffix(b, []byte("\r\n")) {
		return false
	}
	length := len(b) - head - 2
	return length >= 0 && bytes.Equal(b[:head], appendHead(nil, KindBulk, int64(length)))
}

// downgrade converts replies frame by frame. Each frame has its head first, so the
// conversion does not depend on the surrounding frames. It only counts the frames inside
// attributes.
type downgrade struct {
	in  []byte
	off int
	bad bool
}

// line consumes the next line and returns it without its CRLF.
func (d *downgrade) line() []byte {
	i := bytes.IndexByte(d.in[d.off:], '\n')
	if i < 2 || d.in[d.off+i-1] != '\r' {
		d.bad = true
		return nil
	}
	line := d.in[d.off : d.off+i-1]
	d.off += i + 1
	return line
}

// payload consumes n bytes and a CRLF.
func (d *downgrade) payload(n int64) []byte {
	rest := d.in[d.off:]
	if n < 0 || n > int64(len(rest))-2 || rest[n] != '\r' || rest[n+1] != '\n' {
		d.bad = true
		return nil
	}
	d.off += int(n) + 2
	return rest[:n]
}

// frame appends one frame and all frames in it. It sets bad if the input is malformed.
func (d *downgrade) frame(dst []byte) []byte {
	pending := int64(1) // remaining frames
	skipped := int64(0) // remaining frames inside attributes
	for pending+skipped > 0 {
		line := d.line()
		if d.bad {
			return dst
		}
		kind, rest := Kind(line[0]), line[1:]
		mark := len(dst)
		children := int64(0)
		switch kind {
		case KindSimple, KindError, KindInt:
			dst = append(append(dst, line...), '\r', '\n')
		case KindNull:
			dst = append(dst, "$-1\r\n"...)
		case KindBool:
			dst = appendHead(dst, KindInt, boolNumber(rest))
		case KindDouble, KindBigNumber:
			dst = AppendBulk(dst, rest)
		case KindBulk, KindVerbatim, KindBulkError:
			dst = d.bulk(dst, kind, rest)
		default:
			dst, children = d.aggregate(dst, kind, rest)
		}
		if d.bad {
			return dst
		}
		if kind != KindAttribute {
			children-- // this frame itself; an attribute does not count, because it belongs to the next frame
		}
		if skipped > 0 || kind == KindAttribute {
			dst = dst[:mark]
			skipped += children
		} else {
			pending += children
		}
		// Every frame takes at least one byte. A count above the rest of the input is
		// therefore invalid, and cannot cause an overflow.
		if pending+skipped > int64(len(d.in)-d.off) {
			d.bad = true
			return dst
		}
	}
	return dst
}

func boolNumber(b []byte) int64 {
	if len(b) == 1 && b[0] == 't' {
		return 1
	}
	return 0
}

// bulk appends the payload of a frame, given its head.
func (d *downgrade) bulk(dst []byte, kind Kind, head []byte) []byte {
	n, ok := ParseInt(head)
	if ok && n == -1 && kind == KindBulk {
		return append(dst, "$-1\r\n"...)
	}
	if !ok {
		n = -1
	}
	b := d.payload(n)
	switch {
	case d.bad:
		return dst
	case kind == KindBulkError:
		return AppendError(dst, string(b))
	case kind == KindVerbatim:
		if len(b) < 4 {
			d.bad = true
			return dst
		}
		b = b[4:] // skip three letters of format and a colon
	}
	return AppendBulk(dst, b)
}

// aggregate appends the head of an aggregate and returns the number of frames in it.
func (d *downgrade) aggregate(dst []byte, kind Kind, head []byte) ([]byte, int64) {
	n, ok := ParseInt(head)
	if ok && n == -1 && kind == KindArray {
		return append(dst, "*-1\r\n"...), 0
	}
	if !ok || n < 0 || n > int64(len(d.in)) {
		d.bad = true
		return dst, 0
	}
	switch kind {
	case KindArray, KindSet, KindPush:
		return appendHead(dst, KindArray, n), n
	case KindMap, KindAttribute:
		return appendHead(dst, KindArray, 2*n), 2 * n
	}
	d.bad = true
	return dst, 0
}
