package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Delays before the next attempt to dial a peer.
const (
	firstDelay   = 25 * time.Millisecond
	longestDelay = time.Second
	refusedDelay = 3 * time.Second
	inUseDelay   = 100 * time.Millisecond // the other process is most likely dead, and is about to be given up
	// A connection must last this long to reset the delay.
	steadyAfter = time.Second
)

// refusalTimeouts is the number of PeerTimeouts after which a refusal counts as persistent. A
// connection of a dead process with our index ends after the first.
const refusalTimeouts = 3

// keepalivesPerTimeout is the number of keepalive frames in each PeerTimeout, in either
// direction.
const keepalivesPerTimeout = 5

// peer is the sending side of the stream to one machine.
type peer struct {
	*traffic
	t       *Transport
	index   uint8
	address string
	detour  string
	claim   uint32 // the Since of this process
	queue   *queue
	ctx     context.Context // ends with the transport, or when the place changes
	cancel  context.CancelFunc

	version   uint8        // of the present connection
	announced addressTable // the last one sent on that connection
	found     netip.Addr   // where that connection has found the peer, if it has a host name; Transport.mu protects it

	connected atomic.Bool
	cluster   atomic.Uint64
	problem   atomic.Pointer[string]
}

// errRestarted ends a connection to a process whose machine has closed nothing.
var errRestarted = errors.New("the peer has restarted")

// refusedError is a peer's refusal of our hello.
type refusedError struct {
	reason  string
	inUse   bool // another process with our index is connected
	retired bool // our place has a higher Since
}

func (e *refusedError) Error() string { return "peer refused the connection: " + e.reason }

func newPeer(t *Transport, index uint8, place Place, claim uint32) *peer {
	p := &peer{
		traffic: &t.traffic[index], t: t, index: index, address: place.Address, detour: place.Detour, claim: claim,
		queue: newQueue(maxControlBytes, t.o.MaxQueueBytes),
	}
	p.ctx, p.cancel = context.WithCancel(t.ctx)
	return p
}

// run keeps a connection to the peer until its context ends.
func (p *peer) run() {
	defer p.queue.clear()
	delay := firstDelay
	away := false // Lost was called since the peer was last reached
	var streak refusals
	for {
		conn, err := p.find()
		detoured := err != nil && p.detour != ""
		if detoured {
			conn, err = p.connect(p.detour)
		}
		if p.ctx.Err() != nil {
			if conn != nil {
				_ = conn.Close()
			}
			return
		}
		if err != nil {
			p.queue.clear()
			p.setProblem(err)
			if !away {
				if p.queue.takeDropped() {
					p.reportLost()
				}
			}
			away = true
			refused, isRefused := errors.AsType[*refusedError](err)
			persistent := streak.extend(refused) >= refusalTimeouts*p.t.o.PeerTimeout
			switch {
			case !isRefused:
				p.t.log.Warn(fmt.Sprint("unreachable ", p.index), "peer is unreachable, retrying", "peer", p.index, "address", p.address, "error", err)
			case refused.retired:
				p.t.o.Retired(p.index, refused.reason, persistent)
			default:
				p.t.log.Warn(fmt.Sprint("refused by ", p.index), "peer refused the connection", "peer", p.index, "address", p.address, "reason", refused.reason)
				if !refused.inUse {
					p.wait(refusedDelay, p.news)
					continue
				}
				if persistent && !p.t.admitted.Load() {
					p.t.o.InUse(p.index, refused.reason)
				}
				if !persistent {
					delay = min(delay, inUseDelay)
				}
			}
			p.wait(delay, p.kick)
			delay = min(2*delay, longestDelay)
			continue
		}

		streak = refusals{}
		began := time.Now()
		withdraw := func() {}
		if !detoured {
			withdraw = p.publish(conn)
		}
		err = p.serve(conn)
		withdraw()
		p.queue.clear()
		if p.ctx.Err() != nil {
			return
		}
		p.setProblem(err)
		p.t.log.Warn(fmt.Sprint("broken ", p.index), "connection to peer is broken", "peer", p.index, "address", p.address, "error", err)
		p.queue.takeDropped()
		p.reportLost()
		away = true
		if time.Since(began) >= steadyAfter {
			delay = firstDelay
			p.t.log.Reset(fmt.Sprint("broken ", p.index))
			p.t.log.Reset(fmt.Sprint("unreachable ", p.index))
		}
		p.wait(delay, p.kick)
		delay = min(2*delay, longestDelay)
	}
}

// refusals is a run of refusals of one kind.
type refusals struct {
	inUse, retired bool
	began          time.Time
}

// extend notes the end of an attempt, which may be no refusal. It returns the age of the run.
func (r *refusals) extend(e *refusedError) time.Duration {
	if e == nil {
		e = &refusedError{}
	}
	if r.began.IsZero() || r.inUse != e.inUse || r.retired != e.retired {
		*r = refusals{e.inUse, e.retired, time.Now()}
	}
	return time.Since(r.began)
}

// wait waits for about d. It returns early when early delivers a value or the context ends.
func (p *peer) wait(d time.Duration, early <-chan struct{}) {
	select {
	case <-time.After(d/2 + rand.N(d/2+1)):
	case <-early:
	case <-p.ctx.Done():
	}
}

func (p *peer) reportLost() {
	p.lost.Add(1)
	p.t.o.Lost(p.index)
}

// connect dials the peer and greets it.
func (p *peer) connect(address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(p.ctx, p.t.o.PeerTimeout)
	defer cancel()
	conn, err := p.t.o.Dial(ctx, address)
	if err == nil {
		conn, err = p.t.o.Credentials.Present(ctx, conn, address)
	}
	if err == nil {
		err = p.greetWithin(ctx, conn)
	}
	if err != nil {
		return nil, err
	}
	return conn, nil
}

// greetWithin greets the peer before ctx ends. It closes the connection after an error.
func (p *peer) greetWithin(ctx context.Context, conn net.Conn) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	err := p.greet(conn)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = conn.Close()
		if ctx.Err() != nil && p.ctx.Err() == nil {
			err = fmt.Errorf("no answer to the hello in %v: %w", p.t.o.PeerTimeout, err)
		}
	}
	return err
}

func (p *peer) greet(conn net.Conn) error {
	if _, err := conn.Write(appendHello([]byte(Magic), p.t.hello(p.index, p.claim))); err != nil {
		return fmt.Errorf("hello: %w", err)
	}
	body, err := readGreeting(conn, kindReply, maxReplySize)
	if err != nil {
		return fmt.Errorf("reply to hello: %w", err)
	}
	reply, err := decodeReply(body)
	if err != nil {
		return err
	}
	switch cluster := p.t.o.Cluster(); {
	case reply.Retired && (reply.Cluster == 0 || !sameCluster(reply.Cluster, cluster)):
		return &refusedError{reason: "a peer that does not know this cluster says that this member was " + reply.Reason}
	case !reply.Accepted:
		return &refusedError{reply.Reason, reply.InUse, reply.Retired}
	case reply.Version > highestVersion:
		return fmt.Errorf("peer requires protocol version %d, this release supports %d: %w", reply.Version, highestVersion, errProtocol)
	case !sameCluster(reply.Cluster, cluster):
		return &refusedError{reason: fmt.Sprintf("the peer belongs to cluster %016x, this member to cluster %016x", reply.Cluster, cluster)}
	}
	p.cluster.Store(reply.Cluster)
	p.version = reply.Version
	return nil
}

// serve sends queued payloads until the connection breaks or the context ends.
func (p *peer) serve(conn net.Conn) error {
	began := p.t.clock()
	p.problem.Store(nil)
	p.connected.Store(true)
	p.t.admitted.Store(true)
	p.t.log.Info(fmt.Sprint("connected ", p.index), "connected to peer", "peer", p.index, "address", p.address)
	defer p.connected.Store(false)

	var both sync.WaitGroup
	ended := make(chan error, 2)
	stop := make(chan struct{})
	droppedBefore := p.queue.takeDropped() // a later overflow gets a warning
	both.Go(func() { ended <- p.write(conn, stop) })
	both.Go(func() { ended <- p.watch(conn) })

	if droppedBefore {
		p.reportLost()
	}
	p.queue.setDirect(p.directWriter(conn))
	defer p.queue.setDirect(nil)
	p.announced = addressTable{}
	p.announce(conn)
	var err error
	for running := true; running; {
		select {
		case <-p.queue.overflow:
			if p.queue.takeDropped() {
				p.t.log.Warn(fmt.Sprint("overflow ", p.index), "queue to peer is full and was dropped", "peer", p.index, "address", p.address)
				p.reportLost()
			}
		case <-p.news:
			p.announce(conn)
			if began < p.formerRead.Load() {
				err = errRestarted
				running = false
			}
		case err = <-ended:
			running = false
		case <-p.ctx.Done():
			running = false
		}
	}
	close(stop)
	_ = conn.Close() // err holds the error that broke the connection
	both.Wait()
	return err
}

// write sends all waiting frames together. It sends a keepalive when the queue stays
// empty.
func (p *peer) write(conn net.Conn, stop <-chan struct{}) error {
	quiet := p.t.o.PeerTimeout / keepalivesPerTimeout
	timer := time.NewTimer(quiet)
	defer timer.Stop()
	seen := p.sent.Load() // a later value means that dispatch has written since the timer began
	var pieces []piece
	var buf []byte
	for {
		buf, pieces = p.queue.next(buf[:0], pieces[:0])
		buf = appendFrames(buf, pieces)
		clear(pieces)
		if len(buf) == 0 {
			select {
			case <-p.queue.ready:
				continue
			case <-stop:
				return nil
			case <-timer.C:
				sent, claimed := p.sent.Load(), false
				if sent == seen {
					claimed = p.queue.claim()
				}
				if !claimed {
					seen = sent
					timer.Reset(quiet)
					continue
				}
				buf = appendFrame(buf, kindKeepalive, true, nil)
			}
		}
		if err := writeAll(conn, buf, p.t.o.PeerTimeout); err != nil {
			return fmt.Errorf("sending: %w", err)
		}
		seen = p.sent.Add(uint64(len(buf)))
		p.queue.wrote()
		timer.Reset(quiet)
	}
}

// writeAll writes b. It fails if timeout passes without any progress.
func writeAll(conn net.Conn, b []byte, timeout time.Duration) error {
	for len(b) > 0 {
		if err := conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
		size := len(b)
		if IsEncrypted(conn) {
			size = min(size, maxEncryptedWrite)
		}
		n, err := conn.Write(b[:size])
		b = b[n:]
		if err != nil && (n == 0 || !errors.Is(err, os.ErrDeadlineExceeded)) {
			return err
		}
	}
	return nil
}

// watch reads the peer's keepalives. The peer sends nothing else on this connection.
func (p *peer) watch(conn net.Conn) error {
	var head [frameHeadSize]byte
	for {
		if err := conn.SetReadDeadline(time.Now().Add(p.t.o.PeerTimeout)); err != nil {
			return err
		}
		h, err := readHead(conn, head[:])
		switch {
		case errors.Is(err, io.EOF):
			return errors.New("closed by the peer")
		case errors.Is(err, os.ErrDeadlineExceeded):
			return fmt.Errorf("no keepalive for %v", p.t.o.PeerTimeout)
		case err == nil:
			err = checkKeepalive(head[:], h)
		}
		if err != nil {
			return err
		}
	}
}

func (p *peer) setProblem(err error) {
	text := err.Error()
	p.problem.Store(&text)
}

func (p *peer) status() PeerStatus {
	s := PeerStatus{
		Peer:          p.index,
		Address:       p.address,
		Connected:     p.connected.Load(),
		Cluster:       p.cluster.Load(),
		QueuedBytes:   p.queue.bytes(),
		SentBytes:     p.sent.Load(),
		ReceivedBytes: p.received.Load(),
		Lost:          p.lost.Load(),
	}
	if text := p.problem.Load(); text != nil {
		s.Problem = *text
	}
	return s
}
