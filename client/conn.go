package client

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
)

const (
	// queueLength limits the requests of a connection that wait to be written.
	queueLength = 256
	// batchBytes is the size of the buffer that combines requests into one write.
	batchBytes = 64 << 10
)

// conn is a connection that many goroutines share. One goroutine writes the
// queued requests, several at a time. Another reads the replies, which arrive
// in order.
//
// The first error of either goroutine ends the connection. Requests that were
// written and not answered may have been executed.
type conn struct {
	addr  string // as dialled
	nc    net.Conn
	in    *resp.ReplyReader
	stall time.Duration
	queue chan *request
	done  chan struct{} // closed at the first error
	once  sync.Once
	err   error // read after done

	proven   atomic.Bool // the server is a member of the cluster
	loggedIn atomic.Bool

	mu      sync.Mutex
	pending []*request // in order: written, or being written
	armed   time.Time  // time of the last change of the read deadline
}

type request struct {
	encoded []byte
	state   atomic.Int32
	reply   chan answer // capacity 1
}

// answer is a reply, or the reason why the reply could not be read.
type answer struct {
	value Value
	err   error
}

// States of a request. The writer and a caller that gives up both try to take
// it out of stateWaiting. The winner decides whether the command can have
// reached the server.
const (
	stateWaiting   = iota
	stateSent      // at least in part
	stateWithdrawn // the writer skips it
)

// newConn returns a connection over nc. The caller starts its write and read
// methods, each on a goroutine.
func newConn(nc net.Conn, opt *Options) *conn {
	c := &conn{nc: nc, stall: opt.StallTimeout, queue: make(chan *request, queueLength), done: make(chan struct{})}
	elements := max(int(opt.MaxReplyBytes/elementBytes), resp.DefaultMaxElems)
	c.in = resp.NewReplyReader(timedConn{c}, resp.ReplyOptions{MaxReply: opt.MaxReplyBytes, MaxElems: elements})
	return c
}

func (c *conn) fail(err error) {
	c.once.Do(func() {
		c.err = err
		close(c.done)
		_ = c.nc.Close()
	})
}

func (c *conn) broken() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// idle reports whether the connection has no outstanding requests.
func (c *conn) idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.pending) == 0 && len(c.queue) == 0
}

// exchange sends an encoded command and returns its reply. Nobody may change
// encoded afterwards. While there is no reply, exchange calls giveUp at
// intervals, and gives up when that returns true. On an error, sent tells
// whether the server may have received the command.
func (c *conn) exchange(ctx context.Context, encoded []byte, giveUp func() bool) (v Value, sent bool, err error) {
	req := &request{encoded: encoded, reply: make(chan answer, 1)}
	select {
	case c.queue <- req:
	case <-c.done:
		return Value{}, false, c.err
	case <-ctx.Done():
		return Value{}, false, ended(ctx)
	}
	t := time.NewTimer(slowAfter)
	defer t.Stop()
	for {
		select {
		case a := <-req.reply:
			return a.value, true, a.err
		case <-c.done:
			select {
			case a := <-req.reply:
				return a.value, true, a.err
			default:
			}
			return Value{}, !req.withdraw(), c.err
		case <-ctx.Done():
			return Value{}, !req.withdraw(), ended(ctx)
		case <-t.C:
			if giveUp != nil && giveUp() {
				return Value{}, !req.withdraw(), errSlow
			}
			t.Reset(slowAfter)
		}
	}
}

// withdraw takes a request back. It fails once the writer has taken the
// request.
func (r *request) withdraw() bool { return r.state.CompareAndSwap(stateWaiting, stateWithdrawn) }

// write is the writer goroutine. It flushes whenever the queue is empty.
func (c *conn) write() {
	out := bufio.NewWriterSize(timedConn{c}, batchBytes)
	for {
		select {
		case req := <-c.queue:
			var err error
			if req.state.CompareAndSwap(stateWaiting, stateSent) {
				c.expect(req)
				_, err = out.Write(req.encoded)
			}
			if err == nil && len(c.queue) == 0 {
				err = out.Flush()
			}
			if err != nil {
				c.fail(fmt.Errorf("write: %w", err))
				return
			}
		case <-c.done:
			return
		}
	}
}

// expect appends a request to pending, just before it is written.
func (c *conn) expect(req *request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.pending) == 0 {
		c.arm()
	}
	c.pending = append(c.pending, req)
}

// arm sets the read deadline for the next bytes. The caller holds c.mu.
func (c *conn) arm() {
	c.armed = time.Now()
	_ = c.nc.SetReadDeadline(c.armed.Add(c.stall)) // the next read reports an error
}

// read is the reader goroutine.
func (c *conn) read() {
	for {
		v, err := c.in.ReadReply()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = fmt.Errorf("%w for %v", errStalled, c.stall)
		}
		if err != nil {
			if errors.As(err, new(*resp.LimitError)) { // it concerns this reply alone
				if req := c.answered(); req != nil {
					req.reply <- answer{err: err}
				}
			}
			c.fail(err)
			return
		}
		req := c.answered()
		if req == nil {
			c.fail(cmp.Or(v.Err(), errUnsolicited)) // such as "max number of clients reached"
			return
		}
		req.reply <- answer{value: v}
	}
}

// answered removes the oldest pending request and returns it, or nil if there
// is none.
func (c *conn) answered() *request {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.pending) == 0 {
		return nil
	}
	req := c.pending[0]
	c.pending[0] = nil
	c.pending = c.pending[1:]
	if len(c.pending) == 0 {
		_ = c.nc.SetReadDeadline(time.Time{}) // an idle connection has no deadline
	}
	return req
}

// timedConn reads and writes with the stall timeout. Every byte read shows
// that the server is alive.
type timedConn struct{ c *conn }

func (s timedConn) Read(b []byte) (int, error) {
	n, err := s.c.nc.Read(b)
	if n > 0 {
		s.c.mu.Lock()
		if len(s.c.pending) > 0 && time.Since(s.c.armed) > s.c.stall/8 {
			s.c.arm()
		}
		s.c.mu.Unlock()
	}
	return n, err
}

func (s timedConn) Write(b []byte) (int, error) {
	_ = s.c.nc.SetWriteDeadline(time.Now().Add(s.c.stall)) // the write reports an error
	return s.c.nc.Write(b)
}

// elementBytes is about the memory of one parsed element of a reply, without its string.
const elementBytes = 100
