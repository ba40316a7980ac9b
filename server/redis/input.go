package redis

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"diskv/server/node"
	"diskv/server/transport"
)

// partialCommands bounds the memory of commands and transactions that have arrived only
// in part.
//
// Above the limit, only one client at a time may go on with a large command. So that
// command completes and frees its memory. Small commands always pass. A client that keeps
// such memory for partialTime loses its connection, unless a long command makes progress:
// its own, or the one that it waits for.
type partialCommands struct {
	limit     func() int64
	total     atomic.Int64  // bytes, of all clients
	overdraft chan struct{} // holds an element while a client reads above the limit

	progress  atomic.Pointer[time.Time] // of a long command with the overdraft; nil: none yet
	executing atomic.Bool               // that command is complete, and waits for its reply
}

// movedAt returns the last time at which the client with the overdraft has made progress.
func (p *partialCommands) movedAt() time.Time {
	if p.executing.Load() {
		return time.Now()
	}
	return *cmp.Or(p.progress.Load(), new(time.Time))
}

const (
	partialTime = 5 * time.Second
	// A command counts above countedCommand bytes, and may wait above largeCommand.
	countedCommand = 16 << 10
	largeCommand   = 80 << 10
	// progressBytes of a command above splitBytes count as progress.
	progressBytes = 1 << 20
)

var errEvicted = errors.New("incomplete commands take too much memory (--max-memory), and this one was not executed: connect again")

var errQueryBuffer = errors.New("the command exceeds client-query-buffer-limit, and was not executed")

// input reads a connection on the client's goroutine. A client may be silent for any time
// between two commands, but not in the middle of one.
type input struct {
	client    *client
	timed     bool         // a deadline is set
	held      atomic.Int64 // this client's part of partialCommands.total
	since     time.Time    // start of the current command's part in held; zero: none
	fresh     int          // bytes of a long command since its last progress
	overdrawn bool         // this client has the overdraft
	ahead     net.Buffers  // see readAhead; it counts in partialCommands.total

	buffered atomic.Int64 // bytes of further commands while the goroutine waits
	reading  atomic.Bool  // the goroutine waits for bytes
	timeouts timeouts
}

// Read reads from the connection. It sets the deadline before it checks stopping, and
// the server sets stopping before it changes the deadlines. So no client misses a stop.
func (in *input) Read(b []byte) (int, error) {
	c := in.client
	var due time.Time
	if c.reader.Partial() {
		c.ordinary, due = 0, time.Now().Add(c.server.opts.CommandTimeout)
	}
	for {
		if err := in.admit(); err != nil {
			return 0, err
		}
		deadline := due
		if in.held.Load() > 0 && (due.IsZero() || time.Until(due) > time.Second) {
			deadline = time.Now().Add(time.Second) // to look at the limit again
		}
		if in.timed || !deadline.IsZero() {
			if err := c.conn.SetReadDeadline(deadline); err != nil {
				return 0, err
			}
			in.timed = !deadline.IsZero()
		}
		if c.server.stopping.Load() {
			return 0, node.ErrStopped
		}
		if len(in.ahead) > 0 {
			n, _ := in.ahead.Read(b)
			c.server.partial.total.Add(-int64(n))
			return n, nil
		}
		in.buffered.Store(int64(c.reader.Buffered()))
		in.reading.Store(true)
		n, err := c.conn.Read(b)
		in.reading.Store(false)
		in.buffered.Store(0)
		if deadline.Equal(due) || !errors.Is(err, os.ErrDeadlineExceeded) {
			c.countRead(n)
			in.recordProgress(n)
			return n, err
		}
	}
}

// large reports whether the present command or transaction is above splitBytes.
func (in *input) large() bool { return in.held.Load() > splitBytes }

// recordProgress gives a long command more time while its bytes keep arriving.
func (in *input) recordProgress(n int) {
	if !in.large() {
		return
	}
	in.fresh += n
	if in.fresh < progressBytes {
		return
	}
	in.fresh, in.since = 0, time.Now()
	if in.overdrawn {
		in.client.server.partial.progress.Store(new(in.since))
	}
}

// arrives reports whether bytes arrive within a time, and passes them to the client's reader.
func (in *input) arrives(within time.Duration) bool {
	c := in.client
	if len(in.ahead) > 0 {
		return c.reader.Fill(in) == nil
	}
	in.timed = true
	return c.conn.SetReadDeadline(time.Now().Add(within)) == nil && c.reader.Fill(countedReader{c}) == nil
}

// countedReader reads the connection without a deadline of its own.
type countedReader struct{ *client }

func (r countedReader) Read(b []byte) (int, error) {
	n, err := r.conn.Read(b)
	if n > 0 {
		r.countRead(n)
	}
	return n, err
}

// readAhead reads commands into memory while a write waits for the client, until stop is
// called. Many libraries send a whole pipeline before they read a reply. Both sides would
// otherwise wait for each other.
func (in *input) readAhead() (stop func()) {
	c, all, done := in.client, &in.client.server.partial, make(chan struct{})
	_ = c.conn.SetReadDeadline(time.Time{})
	in.timed = true
	timer := time.AfterFunc(20*time.Millisecond, func() {
		defer close(done)
		for buf := make([]byte, 16<<10); all.total.Load() < all.limit()/2; {
			n, err := io.ReadFull(c.conn, buf)
			if n > 0 {
				in.ahead = append(in.ahead, bytes.Clone(buf[:n]))
				all.total.Add(int64(n))
				c.countRead(n)
			}
			if err != nil {
				return
			}
		}
	})
	return func() {
		if !timer.Stop() {
			_ = c.conn.SetReadDeadline(time.Now())
			<-done
		}
	}
}

// watchEnd calls ended when either side closes the connection, when the server stops, or at
// the latest in stop. It reads nothing.
func (in *input) watchEnd(ended func()) (stop func()) {
	c, done := in.client, make(chan struct{})
	_ = c.conn.SetReadDeadline(time.Time{})
	in.timed = true
	go func() {
		defer close(done)
		if !c.server.stopping.Load() { // checked last, as in Read
			c.raw.AwaitHangUp()
		}
		ended()
	}()
	return func() {
		_ = c.conn.SetReadDeadline(time.Now())
		<-done
	}
}

// drain drops input for a short time after the last reply. Closing a socket with unread bytes
// resets the connection, and the client could lose that reply.
func (in *input) drain() {
	const patience, most = 100 * time.Millisecond, 128 << 10
	c := in.client
	if half, ok := c.conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	if c.conn.SetReadDeadline(time.Now().Add(patience)) == nil {
		_, _ = io.CopyN(io.Discard, c.conn, most)
	}
}

// close frees the memory of a client that is gone.
func (in *input) close() {
	n, _ := in.ahead.WriteTo(io.Discard)
	in.client.server.partial.total.Add(-n)
	in.release()
}

// admit counts the client's memory, and waits until the client may read more.
func (in *input) admit() error {
	c, all := in.client, &in.client.server.partial
	held := int64(c.reader.Held() + c.tx.memory())
	if held <= countedCommand {
		in.release()
		return nil
	}
	if int64(c.reader.Held()) > c.server.settings.QueryBuffer.Load() && !c.forwarded {
		return errQueryBuffer
	}
	all.total.Add(held - in.held.Swap(held))
	if in.since.IsZero() {
		in.since = time.Now()
	}
	for all.total.Load() > all.limit() && !c.server.stopping.Load() {
		if moved := all.movedAt(); !in.overdrawn && held > largeCommand && moved.After(in.since) {
			in.since = moved
		}
		switch {
		case time.Since(in.since) > partialTime:
			in.release()
			c.server.traffic.Evicted.Add(1)
			return errEvicted
		case in.overdrawn || held <= largeCommand:
			return nil
		}
		select {
		case all.overdraft <- struct{}{}:
			in.overdrawn = true
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// complete ends the client's turn after a whole command or transaction. Its memory counts
// until the next read. A large one keeps the turn; see [client.handleLarge].
func (in *input) complete(cmd *command) {
	if !in.client.queues(cmd) && !in.large() {
		in.endTurn()
	}
}

func (in *input) endTurn() {
	in.since = time.Time{}
	if !in.overdrawn {
		return
	}
	all := &in.client.server.partial
	if all.executing.Load() {
		all.progress.Store(new(time.Now()))
		all.executing.Store(false)
	}
	in.overdrawn = false
	<-all.overdraft
}

// release removes the client from the account.
func (in *input) release() {
	if in.held.Load() != 0 {
		in.client.server.partial.total.Add(-in.held.Swap(0))
		in.endTurn()
	}
}

func (c *client) countRead(n int) {
	c.heard.Store(int64(time.Since(c.since)))
	c.bytesIn.Add(int64(n))
	c.server.traffic.Reads.Add(1)
	c.server.traffic.BytesIn.Add(int64(n))
}

// gather reads on in a pipeline of writes that is longer than the client's buffer, so that they
// share one sync. It takes only bytes that have arrived, and reports whether there were any.
func (c *client) gather() bool {
	b := &c.batch
	if len(b.reqs) == 0 || len(b.reqs) >= maxBatch || b.kind != writes && b.kind != forwards {
		return false
	}
	// Only [input.Read] counts large commands, and keeps the order of bytes that were read ahead.
	if !c.reader.Partial() || c.reader.Held() > countedCommand || c.tx.open || len(c.input.ahead) > 0 {
		return false
	}
	if transport.IsEncrypted(c.conn) || c.server.stopping.Load() {
		return false
	}
	return c.reader.Fill(arrivedReader{c}) == nil
}

// arrivedReader reads an unencrypted connection without waiting. The next ordinary read meets an error
// or the end again.
type arrivedReader struct{ *client }

func (r arrivedReader) Read(b []byte) (int, error) {
	n, err := r.raw.ReadNow(b)
	if err != nil {
		return 0, err
	}
	r.countRead(n)
	return n, nil
}
