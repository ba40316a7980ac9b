package resp

import (
	"fmt"
	"io"
	"slices"
)

// KeepAlive is an empty attribute. A member sends it before a reply that takes long.
const KeepAlive = "|0\r\n"

// ReplyParts reads one reply of any size in parts, as a [Converter] takes them. The limits of
// its reader do not apply.
type ReplyParts struct {
	reader  *ReplyReader
	frames  int64 // left in the reply
	payload int64 // bytes left of a string, with its CRLF
	whole   bool  // that string must not be split
}

// maxFrames keeps the count of a reply's frames from overflowing.
const maxFrames = 1 << 60

// Parts begins the next reply. The reader serves no other until the reply is done.
func (r *ReplyReader) Parts() ReplyParts { return ReplyParts{reader: r, frames: 1} }

// NextKind waits for the next reply, and returns its kind.
func (r *ReplyReader) NextKind() (Kind, error) {
	first, err := r.in.Peek(1)
	if err != nil {
		return 0, fmt.Errorf("read reply: %w", err)
	}
	return Kind(first[0]), nil
}

// Done reports whether the whole reply has been read.
func (p *ReplyParts) Done() bool { return p.frames == 0 && p.payload == 0 }

// Append appends the next part. The part ends with the reply, at a [KeepAlive], which it omits,
// or when dst has reached a size. Every error is final.
func (p *ReplyParts) Append(dst []byte, size int) (out []byte, err error) {
	for !p.Done() && (len(dst) < size || p.whole && p.payload > 0) {
		if p.payload > 0 {
			n, end := int(min(p.payload, 16<<10)), len(dst)
			dst = slices.Grow(dst, n)[:end+n]
			if _, err := io.ReadFull(p.reader.in, dst[end:]); err != nil {
				return dst[:end], fmt.Errorf("read reply: %w", err)
			}
			p.payload -= int64(n)
			continue
		}
		line, err := p.reader.line()
		if err != nil {
			return dst, fmt.Errorf("read reply: %w", err)
		}
		if string(line) == KeepAlive[:2] {
			break
		}
		if !p.count(line) {
			return dst, &ProtocolError{fmt.Sprintf("unexpected frame of type '%s'", printable(line[0]))}
		}
		dst = append(append(dst, line...), '\r', '\n')
	}
	return dst, nil
}

// count takes the first line of a frame, and reports whether it is valid.
func (p *ReplyParts) count(line []byte) bool {
	p.frames--
	n, ok := ParseInt(line[1:])
	switch kind := Kind(line[0]); kind {
	case KindSimple, KindError, KindInt, KindNull, KindBool, KindDouble, KindBigNumber:
		return true
	case KindBulk, KindVerbatim, KindBulkError:
		if n >= 0 {
			p.payload, p.whole = n+2, kind != KindBulk
		}
		return ok && n >= -1 && n <= maxFrames
	case KindArray, KindSet, KindMap:
		p.frames += framesIn(kind, n)
		return ok && n >= -1 && n <= maxFrames && p.frames <= maxFrames
	default:
		return false
	}
}
