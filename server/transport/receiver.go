package transport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"
)

const (
	// maxGreeting is the limit of open connections that have not sent a valid hello.
	// Each costs a goroutine and a few hundred bytes.
	maxGreeting = 64
	// heardEvery is the shortest interval between two calls of Heard.
	heardEvery = 10 * time.Millisecond
	// deadlineShare is the divisor of PeerTimeout for the time that a read may wait longer. Reads
	// share a deadline, because each new one may wake a thread.
	deadlineShare = 10
	// readBuffer is the size of the buffer for small frames, in bytes.
	readBuffer = 64 << 10
)

// receiver is the receiving side of the stream from one peer, on one
// connection.
type receiver struct {
	t       *Transport
	from    uint8
	traffic *traffic
	conn    net.Conn
	bootID  uint64        // of the process that dialled
	since   uint32        // that it claims
	version uint8         // highest version of a connection that both sides support
	done    chan struct{} // closed after the last delivery

	addresses addressTable // the last that the peer has sent; Transport.mu protects it
	reading   atomic.Bool  // the receiver waits for bytes, and not for its user

	in            io.Reader // of conn
	deadline      time.Time // for reads
	lastHeard     time.Time
	lastKeepalive time.Time // time of the last keepalive sent
}

// Accept takes over a connection whose first byte satisfies [IsPeer], and returns at
// once. The caller must not have consumed any bytes of conn; see [Prepend]. The
// Transport closes conn when it breaks, when the same process dials again, and in Close.
func (t *Transport) Accept(conn net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || t.greeting >= maxGreeting {
		_ = conn.Close() // the peer has received no promise yet
		if !t.closed {
			t.log.Warn("crowd", "too many connections without a handshake, closing one", "remote", remote(conn))
		}
		return
	}
	t.accepted[conn] = struct{}{}
	t.greeting++
	t.wg.Go(func() {
		t.receive(conn)
		_ = conn.Close()
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.accepted, conn)
	})
}

// receive serves an accepted connection until it ends.
func (t *Transport) receive(conn net.Conn) {
	h, err := t.checkHello(conn)
	t.mu.Lock()
	t.greeting--
	t.mu.Unlock()
	if err != nil {
		if t.ctx.Err() == nil {
			t.log.Warn("greeting", "connection to the peer port refused", "remote", remote(conn), "error", err)
		}
		return
	}

	r := &receiver{
		t: t, from: h.From, traffic: &t.traffic[h.From], conn: conn, bootID: h.BootID, since: h.Since,
		version: min(h.Version, highestVersion), done: make(chan struct{}),
	}
	if !r.takeOver() {
		return
	}
	defer r.retire()
	err = r.run()
	if t.ctx.Err() == nil && !isEnd(err) {
		t.log.Warn(fmt.Sprint("received ", h.From), "connection from peer closed", "peer", h.From, "remote", remote(conn), "error", err)
	}
}

// isEnd reports whether a connection ended because the peer is gone or has dialled
// again. The sending side logs this case.
func isEnd(err error) bool {
	var op *net.OpError
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		errors.As(err, &op) && !errors.Is(err, os.ErrDeadlineExceeded)
}

// checkHello reads a hello. It answers a hello that it refuses. The receiver's run accepts
// the others, because frames may follow the answer at once.
func (t *Transport) checkHello(conn net.Conn) (Hello, error) {
	if err := conn.SetDeadline(time.Now().Add(t.o.PeerTimeout)); err != nil {
		return Hello{}, err
	}
	h, _, err := ReadHello(conn)
	if err != nil {
		return Hello{}, err
	}
	if reply := t.judge(h); reply.Reason != "" {
		err := &refusedError{reason: reply.Reason}
		if _, werr := conn.Write(encodeReply(reply)); werr != nil {
			return Hello{}, errors.Join(err, werr)
		}
		return Hello{}, fmt.Errorf("hello of member %d: %w", h.From, err)
	}
	return h, nil
}

// judge returns the refusal of a hello, or a reply without a reason.
func (t *Transport) judge(h Hello) helloReply {
	cluster := t.o.Cluster()
	if reason := t.refusal(h, cluster); reason != "" {
		t.o.Mistaken(h)
		return helloReply{Cluster: cluster, Reason: reason}
	}
	if fate := t.retirement(h); fate != "" {
		return helloReply{Cluster: cluster, Reason: fate, Retired: true}
	}
	if h.From >= h.Size && h.Since == 0 {
		return helloReply{Cluster: cluster, Reason: fmt.Sprintf("member %d is no founder of this group, and has not joined it", h.From)}
	}
	other := t.inUse(h)
	return helloReply{Cluster: cluster, Reason: other, InUse: other != ""}
}

// takeOver makes r the current receiver of its peer. It first waits for the end of the
// previous one, so that two receivers never deliver at once. It returns false if a
// newer receiver exists, or the peer has been retired meanwhile.
func (r *receiver) takeOver() bool {
	t, from := r.t, r.from
	t.mu.Lock()
	before := t.receivers[from]
	t.receivers[from] = r
	t.mu.Unlock()
	if before != nil {
		_ = before.conn.Close() // the newer connection wins
		<-before.done
	}
	t.mu.Lock()
	current := t.receivers[from] == r && !t.closed && r.since >= t.places[from].Since
	t.mu.Unlock()
	if !current {
		r.retire()
	}
	return current
}

func (r *receiver) retire() {
	r.t.mu.Lock()
	if r.t.receivers[r.from] == r {
		r.t.receivers[r.from] = nil
	}
	r.t.mu.Unlock()
	close(r.done)
}

func (r *receiver) run() error {
	reply := helloReply{Accepted: true, Version: r.version, Cluster: r.t.o.Cluster()}
	if err := writeAll(r.conn, encodeReply(reply), r.t.o.PeerTimeout); err != nil {
		return err
	}
	r.noteArrival()
	r.in, r.lastKeepalive = readerOf(r.conn), time.Now()
	in := newPayloads(bufio.NewReaderSize(r, readBuffer), r.t.o.MaxPayload, r.heard)
	defer r.t.o.Drained(r.from)
	in.noted = func(note []byte) { r.t.o.Note(r.from, note) }
	in.learned = r.learn
	for {
		payload, err := in.next()
		if err != nil {
			return err
		}
		r.t.o.Receive(r.from, payload)
	}
}

// noteArrival wakes the dialler of the peer, because a peer that dials can be dialled.
func (r *receiver) noteArrival() {
	before := r.traffic.lastRead.Swap(r.t.clock())
	if r.t.hasSecret() {
		if r.traffic.bootID != r.bootID {
			r.traffic.formerRead.Store(before)
		}
		r.traffic.bootID = r.bootID
		notify(r.traffic.news)
	}
	notify(r.traffic.kick)
}

// silence returns the time for which the peer has sent nothing. A live peer sends at least every second keepalive.
func (r *receiver) silence() time.Duration {
	if !r.reading.Load() {
		return 0
	}
	return time.Duration(r.t.clock() - r.traffic.lastRead.Load())
}

// Read reads from the connection, and fails if nothing arrives within PeerTimeout. It
// answers incoming bytes with regular keepalives, even in the middle of a long frame on
// a slow line.
func (r *receiver) Read(b []byte) (int, error) {
	r.t.o.Drained(r.from)
	timeout := r.t.o.PeerTimeout
	if least := time.Now().Add(timeout); r.deadline.Before(least) {
		r.deadline = least.Add(timeout / deadlineShare)
		if err := r.conn.SetReadDeadline(r.deadline); err != nil {
			return 0, err
		}
	}
	r.reading.Store(true)
	n, err := r.in.Read(b)
	r.reading.Store(false)
	if n == 0 {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = fmt.Errorf("no keepalive for %v: %w", timeout, err)
		}
		return n, err
	}
	r.traffic.received.Add(uint64(n))
	now := time.Now()
	r.traffic.lastRead.Store(int64(now.Sub(r.t.created)))
	if now.Sub(r.lastKeepalive) >= timeout/keepalivesPerTimeout {
		r.lastKeepalive = now
		if err := writeAll(r.conn, appendFrame(nil, kindKeepalive, true, nil), timeout); err != nil {
			return n, err
		}
	}
	return n, nil
}

func (r *receiver) heard() {
	if now := time.Now(); now.Sub(r.lastHeard) >= heardEvery {
		r.lastHeard = now
		r.t.o.Heard(r.from)
	}
}

func remote(conn net.Conn) string {
	if a := conn.RemoteAddr(); a != nil && a.String() != "" {
		return a.String()
	}
	return "local socket"
}
