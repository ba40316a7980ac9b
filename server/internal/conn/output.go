package conn

import (
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/server/internal/settings"
	"diskv/server/transport"
)

// FlushBytes is the size at which a client sends its replies.
const FlushBytes = 64 << 10

// Output holds the replies and messages that have not left yet. A position in it is valid until the next Send or Flush.
type Output struct {
	conn     *Conn
	pool     *Pool
	buf      []byte
	staged   spoolQueue // precedes buf
	loan     loan
	debt     debt
	kept     int           // capacity of buf that outlasts a write, if above keptOutput
	seenAt   time.Duration // uptime at which TimeWait has first found the present replies; 0: it has not
	pushes   pushQueue
	detached bool // see detached.go
	torn     bool // a write has failed, so the client would take further bytes for the rest of its reply; guarded by pushes.sending

	beforeWrite atomic.Pointer[func()] // runs once

	unsent  atomic.Int64 // the client's part of [Env.Unsent]
	owed    atomic.Int64 // its part of [Pool.Owed]
	pinned  atomic.Int64 // bytes outside buf that count as unsent
	writing atomic.Int64 // uptime in ns at the start of a write that waits for the client; 0: none
}

// Append adds encoded replies.
func (o *Output) Append(b []byte) {
	o.expectSmall(len(b))
	o.buf = append(o.buf, b...)
}

// AppendRESP2 adds a RESP3 reply in the form of RESP2.
func (o *Output) AppendRESP2(resp3 []byte) {
	o.expectSmall(len(resp3))
	o.Grow(len(resp3), 0)
	o.buf = resp.AppendRESP2(o.buf, resp3)
}

// AppendConverted adds a RESP3 reply in the form that a converter gives it.
func (o *Output) AppendConverted(c *resp.Converter, resp3 []byte) {
	const heads = 64 // that a reply with a few large values may gain
	o.Grow(len(resp3)+heads, 0)
	o.buf, _ = c.Append(o.buf, resp3) // the store has made the reply
}

// AppendBulk adds a string.
func (o *Output) AppendBulk(b []byte) {
	const frame = 16 // the length and the line ends
	o.expectSmall(len(b) + frame)
	o.buf = resp.AppendBulk(o.buf, b)
}

// Spare returns an empty slice in which the caller can encode the argument of the next Append.
func (o *Output) Spare() []byte { return o.buf[len(o.buf):] }

// Len returns the position behind the last reply.
func (o *Output) Len() int { return len(o.buf) }

// Since returns the replies from a position on.
func (o *Output) Since(position int) []byte { return o.buf[min(position, len(o.buf)):] }

// Truncate drops the replies from a position on.
func (o *Output) Truncate(position int) { o.buf = o.buf[:min(position, len(o.buf))] }

// TimeWait starts a clock at its first call after a send, and returns the time on it.
func (o *Output) TimeWait(now time.Duration) time.Duration {
	if o.seenAt == 0 {
		o.seenAt = now
	}
	return now - o.seenAt
}

// Keep lets a buffer of up to so many bytes outlast its write, for a client that will need it again.
func (o *Output) Keep(bytes int) { o.kept = bytes }

// Flush sends the replies and then the queued messages, and lets later messages leave at once. It returns false after an error.
func (o *Output) Flush() bool {
	o.LockWriter()
	defer o.unlockWriter()
	o.TakePushes()
	return o.Send()
}

// Send sends the replies, but no message. It returns false after an error. The caller has locked the writer.
func (o *Output) Send() bool { return o.send(max(o.kept, keptOutput)) }

// SendPart is Send within a long reply. It keeps the buffer for the next part.
func (o *Output) SendPart() bool { return o.send(keptPart) }

func (o *Output) send(kept int) bool {
	c := o.conn
	if len(o.buf) > 0 {
		c.noteActivity()
	}
	o.prepareWrite()
	if s := c.unauthenticated(); s != nil {
		s.Charge(len(o.buf))
	}
	sent := false
	if len(o.buf) < FlushBytes && o.Staged() == 0 {
		sent = o.trySend()
	} else {
		o.StageOwed()
	}
	if !sent {
		c.charge.account.Yield()
		c.DelayPolling()
		if c.loggedIn { // an unauthenticated client gets no more memory
			defer c.In.readAhead()()
		}
	}
	ok := o.write(o.buf)
	o.empty(kept)
	return ok
}

// empty forgets the replies in memory, and keeps a buffer of up to some bytes.
func (o *Output) empty(kept int) {
	o.SetUnsent(0)
	o.seenAt = 0
	o.endLoan()
	if cap(o.buf) > kept {
		o.buf = nil
	}
	o.buf = o.buf[:0]
}

// trySend sends as much as the socket takes at once, and reports whether that was all.
func (o *Output) trySend() bool {
	if len(o.buf) > 0 && !o.torn && !transport.IsEncrypted(o.conn.socket) {
		n, _ := o.conn.raw.WriteNow(o.buf) // the next write meets the error again
		o.conn.countWrite(n)
		o.buf = o.buf[:copy(o.buf, o.buf[n:])]
	}
	return len(o.buf) == 0
}

// BeforeNextWrite keeps all further replies and messages from the client until wait has returned. Of several
// calls before one write, the last one counts. It never blocks, and the wait may begin at once.
func (c *Conn) BeforeNextWrite(wait func()) { c.Out.beforeWrite.Store(&wait) }

func (o *Output) prepareWrite() {
	if o.beforeWrite.Load() != nil {
		wait := *o.beforeWrite.Swap(nil)
		wait()
	}
}

// write sends the staged replies and then b to the client. It returns false after an error.
func (o *Output) write(b []byte) bool {
	if len(b) == 0 && o.Staged() == 0 {
		return true
	}
	if o.DropOversized(len(b)) {
		return false
	}
	o.SetUnsent(len(b))
	if o.Staged() > 0 {
		written := o.writeStaged()
		if !written {
			return false
		}
	}
	return o.writeBytes(b)
}

func (o *Output) writeBytes(b []byte) bool {
	defer o.conn.noteActivity()
	o.writing.Store(int64(o.pool.Loop.Uptime()))
	defer o.writing.Store(0)
	for len(b) > 0 && !o.torn {
		n, err := o.writePart(b)
		o.conn.countWrite(n)
		o.torn = err != nil
		b = b[n:]
	}
	return !o.torn
}

// writePart sends the beginning of b. With a ReplyTimeout the part is small, so that a client
// that reads steadily meets each deadline.
func (o *Output) writePart(b []byte) (int, error) {
	part, deadline := b, time.Time{}
	if timeout := o.pool.Options.ReplyTimeout; timeout > 0 {
		part, deadline = b[:min(len(b), FlushBytes)], time.Now().Add(timeout)
	}
	if err := o.conn.socket.SetWriteDeadline(deadline); err != nil {
		return 0, err
	}
	if o.pool.stopping.Load() { // checked last, as in Input.Read
		part = b
		_ = o.conn.socket.SetWriteDeadline(time.Now().Add(stopTimeout))
	}
	return o.conn.socket.Write(part)
}

// SetUnsent records the bytes of replies that the client has not read. Small replies do not
// count, because the socket buffer soon takes them.
func (o *Output) SetUnsent(bytes int) {
	if bytes < FlushBytes {
		bytes = 0
	}
	bytes += int(o.pinned.Load())
	if o.unsent.Load() != int64(bytes) {
		o.pool.Unsent.Add(int64(bytes) - o.unsent.Swap(int64(bytes)))
	}
	if bytes > 0 && !o.Owes() {
		bytes = 0
	}
	if o.owed.Load() != int64(bytes) {
		o.pool.owed.Add(int64(bytes) - o.owed.Swap(int64(bytes)))
	}
}

// Pin makes memory outside the buffer count in every later SetUnsent. Any goroutine may call both.
func (o *Output) Pin(bytes int64) { o.pinned.Store(bytes) }

// DropOversized disconnects the client if replies of this size reach the hard limit of normal
// clients, and reports whether it did.
func (o *Output) DropOversized(bytes int) bool {
	if !o.pool.Settings.Output[settings.Normal].Load().Exceeded(int64(bytes)) || o.conn.service.Traits().Subscribed || o.conn.service.Traits().Member {
		return false
	}
	o.conn.dropSlow()
	return true
}

// maxWithheld is the highest hard limit below which a long reply leaves only when it is complete.
const maxWithheld = 4 << 20

// Withholds reports whether a long reply must wait until it is complete. The client then gets no part of an oversized reply.
func (o *Output) Withholds() bool {
	hard := o.conn.outputLimit().Hard
	return hard > 0 && hard <= maxWithheld
}
