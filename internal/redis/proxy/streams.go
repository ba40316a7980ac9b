package proxy

import (
	"bytes"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
)

// The proxy keeps a reply until it is whole, so that another member can repeat it. But a reply may be larger than all its memory. So
// a reply is streamed if it exceeds a quarter of the limit, or is large while the memory is full: its parts pass as they arrive, and the
// member's socket holds the rest until the application has read them.
//
// Invariants:
//
//  1. Nothing else reaches the application between the parts of a reply.
//  2. A connection ends with the link of its stream, because nothing can replace half a reply.
//  3. A reply that the group can hold for an operation is never streamed, so a write keeps its reply in a failover.

// streamShare is the part of the limit above which a reply is always streamed.
const streamShare = 4

// stream is a reply whose first parts have passed.
type stream struct {
	parts partScanner
	bytes int    // so far
	later []byte // what the proxy itself has had to say meanwhile, such as an invalidation
}

// mustStream reports whether the unfinished reply is too large to keep.
func (c *Conn) mustStream() bool {
	l := &c.link
	size := int64(max(len(l.partial), l.scanner.least))
	if size <= c.share() {
		return false
	}
	if !c.pinned {
		if l.phase != serving || c.sent == 0 || l.resumption.skipped > 0 || c.isPush(l.partial) {
			return false
		}
		if cmd := c.queue[0]; cmd.session != nil {
			return size > relay.MaxHeldReply && !cmd.isBlockingPop()
		}
	}
	return size > c.memory.limit/streamShare || c.memory.total > c.memory.limit || c.gone
}

// beginStream passes on the beginning of a reply that is too large to keep.
func (c *Conn) beginStream() {
	l := &c.link
	if len(l.partial) == 0 || !c.mustStream() {
		return
	}
	begun := l.partial
	l.partial = nil
	l.scanner = scanner{}
	l.stream = &stream{parts: newPartScanner(!c.pinned && c.queue[0].verb == exec)}
	c.passPart(begun)
}

// passPart passes on the bytes that belong to the stream, and returns the rest.
func (c *Conn) passPart(data []byte) (rest []byte) {
	s := c.link.stream
	size, ok := s.parts.scan(data)
	if !ok {
		c.breakLink(notRESP)
		return nil
	}
	c.appendOutput(data[:size])
	s.bytes += size
	if s.parts.ended() {
		c.endStream()
	}
	return data[size:]
}

// endStream follows the last part of a reply.
func (c *Conn) endStream() {
	s := c.link.stream
	c.link.stream = nil
	c.link.failures = 0
	c.send(s.later)
	if c.pinned {
		return
	}
	c.noteAnswer(s.parts.outline, s.bytes)
	c.answerKnown()
}

// maxLine is the length up to which a partScanner keeps a line. That suffices for any number, and for the kind of an error.
const maxLine = 256

// partScanner finds the end of a reply like a [scanner], but needs each byte only once.
type partScanner struct {
	open    int    // frames that have yet to begin or to complete their line
	payload int    // bytes that are missing from the present string
	line    []byte // the beginning of the present line

	// outline is a small reply that has errors where the real one has them: as a whole, or among the replies of a transaction.
	outline       []byte
	isTransaction bool
	elements      int // replies of that transaction that have yet to begin
}

func newPartScanner(isTransaction bool) partScanner {
	return partScanner{open: 1, isTransaction: isTransaction}
}

func (s *partScanner) ended() bool { return s.open == 0 && s.payload == 0 }

// scan takes the next bytes, and returns how many of them belong to the reply. ok is false if they are not RESP.
func (s *partScanner) scan(b []byte) (size int, ok bool) {
	for size < len(b) && !s.ended() {
		rest := b[size:]
		if s.payload > 0 {
			skipped := min(s.payload, len(rest))
			s.payload -= skipped
			size += skipped
			continue
		}
		line, _, whole := bytes.Cut(rest, []byte("\n"))
		s.line = append(s.line, line[:min(len(line), maxLine-len(s.line))]...)
		if !whole {
			return len(b), true
		}
		size += len(line) + 1
		if !s.endLine() {
			return 0, false
		}
	}
	return size, true
}

// endLine takes the line of a frame, and returns whether it is RESP.
func (s *partScanner) endLine() (ok bool) {
	line := bytes.TrimSuffix(s.line, []byte("\r"))
	s.line = s.line[:0]
	if len(line) == 0 {
		return false
	}
	payload, frames, ok := announced(line)
	isFirst := s.outline == nil
	switch {
	case isFirst && s.isTransaction && resp.Kind(line[0]) == resp.KindArray:
		s.outline = resp.AppendArray(nil, frames)
		s.elements = frames
	case isFirst:
		s.outline = appendOutline(nil, line)
	case s.open == s.elements:
		s.outline = appendOutline(s.outline, line)
		s.elements--
	}
	s.payload = payload
	s.open += frames - 1
	return ok
}

// appendOutline appends the error with which a frame begins, or else OK.
func appendOutline(dst, line []byte) []byte {
	if isError(line) {
		return resp.AppendError(dst, errorText(line))
	}
	return append(dst, replyOK...)
}
