package rdb

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
)

// maxString is the longest element or packed encoding in a file. It bounds the memory that a
// damaged length can take.
const maxString = 512 << 20

// ErrTruncated means that a file ends before its last record.
var ErrTruncated = errors.New("the data ends too early")

// streamInput feeds a reader from a stream. It never waits for a byte that the reader does not
// need, and it removes only needed bytes from the stream. It never reuses memory, so the
// strings of the reader stay valid.
type streamInput struct {
	in     *bufio.Reader
	peeked []byte // a copy of the next bytes of in; the end of the reader's rest
	taken  int64  // bytes removed from in
	sum    uint64 // their checksum

	verified bool // the caller has checked the whole stream, so sum stays 0
}

// settle removes the peeked bytes from the stream, except for the last ones.
func (s *streamInput) settle(unread int) {
	used := s.peeked[:len(s.peeked)-unread]
	s.count(used)
	s.peeked = s.peeked[len(used):]
	_, _ = s.in.Discard(len(used)) // they are buffered
}

func (s *streamInput) count(b []byte) {
	s.taken += int64(len(b))
	if !s.verified {
		s.sum = checksum(s.sum, b)
	}
}

// extend returns rest with at least n bytes. Its memory grows only as bytes arrive.
func (s *streamInput) extend(rest []byte, n uint64) ([]byte, error) {
	if n > maxString {
		return rest, fmt.Errorf("%w: an element of %d bytes, above the limit of %d", ErrFormat, n, maxString)
	}
	s.settle(0)
	if s.in.Buffered() == 0 {
		if _, err := s.in.Peek(1); err != nil {
			return nil, truncated(err)
		}
	}
	b := append(make([]byte, 0, min(int(n), 2*partBytes)+s.in.Buffered()), rest...)
	for len(b) < int(n) {
		b = slices.Grow(b, min(int(n)-len(b), len(b)+1))
		read, err := io.ReadFull(s.in, b[len(b):min(cap(b), int(n))])
		s.count(b[len(b):][:read])
		if err != nil {
			return nil, truncated(err)
		}
		b = b[:len(b)+read]
	}
	ahead, _ := s.in.Peek(min(s.in.Buffered(), cap(b)-len(b)))
	b = append(b, ahead...)
	s.peeked = b[n:]
	return b, nil
}

func truncated(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return ErrTruncated
	}
	return err
}

// offset returns the number of bytes that the reader of a stream has read.
func (r *reader) offset() int64 { return r.more.taken + int64(len(r.more.peeked)-len(r.rest)) }

// unlimited is the budget of files, whose size no log bounds.
type unlimited struct{}

func (unlimited) Spend(int) bool                { return true }
func (unlimited) Pass(int) bool                 { return true }
func (unlimited) Hold(int) bool                 { return true }
func (unlimited) Grow(dst []byte, n int) []byte { return slices.Grow(dst, n) }
