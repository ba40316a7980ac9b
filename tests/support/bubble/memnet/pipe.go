package memnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// capacity is the number of unread bytes at which a writer waits, about as for a unix socket of Linux.
const capacity = 256 << 10

// pipe is one direction of a connection. The caller of its methods holds mu.
type pipe struct {
	mu             sync.Mutex
	reader, writer side

	unread []packet
	size   int       // bytes in unread
	shutAt time.Time // the writer has ended the stream; zero: not yet
}

// packet has the unread bytes of one write.
type packet struct {
	bytes   []byte
	arrival time.Time
}

// side is the reading or the writing end of a pipe.
type side struct {
	changed  sync.Cond
	deadline time.Time
	closedAt time.Time
}

func newPipe() *pipe {
	p := &pipe{}
	p.reader.changed.L = &p.mu
	p.writer.changed.L = &p.mu
	return p
}

// passed reports whether a moment is set, and has come.
func passed(moment time.Time) bool { return !moment.IsZero() && !time.Now().Before(moment) }

// newsOf returns the moment at which the other side learns of an event. It is zero without an event.
func newsOf(event time.Time) time.Time {
	if event.IsZero() {
		return event
	}
	return event.Add(Latency)
}

func (s *side) closed() bool { return !s.closedAt.IsZero() }

// refusal returns the error of an operation that may wait.
func (s *side) refusal() error {
	switch {
	case s.closed():
		return net.ErrClosed
	case passed(s.deadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}

// wait waits for a change, the deadline, or a moment unless that is zero.
func (s *side) wait(until time.Time) {
	if until.IsZero() || !s.deadline.IsZero() && s.deadline.Before(until) {
		until = s.deadline
	}
	if !until.IsZero() {
		// Virtual time cannot pass before Wait, so this signal is never too early.
		timer := time.AfterFunc(time.Until(until), s.changed.Broadcast)
		defer timer.Stop()
	}
	s.changed.Wait()
}

// nextArrival returns the moment at which the reader gets bytes or the end. It is zero if nothing travels.
func (p *pipe) nextArrival() time.Time {
	if len(p.unread) > 0 {
		return p.unread[0].arrival
	}
	return newsOf(p.shutAt)
}

func (p *pipe) hungUp() bool { return p.reader.closed() || passed(newsOf(p.shutAt)) }

func (p *pipe) hasArrived() bool { return len(p.unread) > 0 && passed(p.unread[0].arrival) }

// peek returns the error of the next read.
func (p *pipe) peek() error {
	switch {
	case p.reader.closed():
		return net.ErrClosed
	case p.hasArrived():
		return nil
	case p.hungUp():
		return io.EOF
	}
	return syscall.EAGAIN
}

func (p *pipe) read(b []byte) (int, error) {
	if err := p.peek(); err != nil {
		return 0, err
	}
	n := 0
	for n < len(b) && p.hasArrived() {
		first := &p.unread[0]
		copied := copy(b[n:], first.bytes)
		n += copied
		first.bytes = first.bytes[copied:]
		if len(first.bytes) == 0 {
			first.bytes = nil // for tests that measure the heap
			p.unread = p.unread[1:]
		}
	}
	p.size -= n
	p.writer.changed.Broadcast()
	return n, nil
}

func (p *pipe) write(b []byte) (int, error) {
	n := min(len(b), capacity-p.size)
	switch {
	case p.writer.closed():
		return 0, net.ErrClosed
	case !p.shutAt.IsZero(), passed(newsOf(p.reader.closedAt)):
		return 0, syscall.EPIPE
	case n == 0 && len(b) > 0:
		return 0, syscall.EAGAIN
	}
	p.size += n
	if n == 0 || p.reader.closed() {
		return n, nil
	}
	p.unread = append(p.unread, packet{bytes.Clone(b[:n]), newsOf(time.Now())})
	if len(p.unread) == 1 {
		p.reader.changed.Broadcast()
	}
	return n, nil
}

// shut ends the stream behind the bytes that were written.
func (p *pipe) shut() {
	if p.shutAt.IsZero() {
		p.shutAt = time.Now()
	}
	p.wakeBoth()
}

func (p *pipe) wakeBoth() {
	p.reader.changed.Broadcast()
	p.writer.changed.Broadcast()
}
