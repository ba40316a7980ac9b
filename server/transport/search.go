package transport

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"diskv/internal/sys/names"
)

// headStart is the time that a name has to itself before its hints are dialled too.
const headStart = 200 * time.Millisecond

// search dials the name of a peer and its hints side by side, because any of them may drop packets, or lead to a
// stranger that accepts and stays silent. Each attempt checks the certificate against the name, and proves the secret.
//
// Only then does a connection get the hello, and one at a time. Two targets may lead to the same process, which would
// close the first connection for the second.
type search struct {
	peer    *peer
	results chan attempt
	running []string             // the target of each attempt that has no result yet
	begun   map[string]time.Time // of the last attempt at each target
	// resolved is the "ip:port" at which an attempt at the name is in its handshake. That needs no second attempt.
	resolved atomic.Pointer[string]
}

// attempt is the result of a dial and its handshake.
type attempt struct {
	target string // the peer's address, or a hint
	conn   net.Conn
	err    error
}

// find connects to the peer at its address or at a hint. After a failure it returns the peer's own refusal,
// or else the error of the address.
func (p *peer) find() (_ net.Conn, failure error) {
	if !p.t.usesHints(p.address) {
		return p.connect(p.address)
	}
	s := &search{peer: p, results: make(chan attempt), begun: make(map[string]time.Time)}
	defer s.discardRest()
	ctx, cancel := context.WithTimeout(p.ctx, p.t.o.PeerTimeout)
	defer cancel()
	tick := time.NewTicker(headStart)
	defer tick.Stop()
	s.start(ctx, p.address)
	for len(s.running) > 0 {
		select {
		case <-tick.C:
			s.redialIfKicked(ctx)
		case a := <-s.results:
			s.finish(ctx, &a)
			if a.err == nil || s.refusedByPeer(a) {
				return a.conn, a.err
			}
			if failure == nil && a.target == p.address {
				failure = a.err
			}
		}
		s.startDue(ctx)
	}
	return nil, failure
}

// start begins an attempt.
func (s *search) start(ctx context.Context, target string) {
	s.running = append(s.running, target)
	s.begun[target] = time.Now()
	go func() {
		conn, err := s.open(ctx, target)
		s.results <- attempt{target, conn, err}
	}()
}

// startDue begins an attempt at each target that has none, and has had none lately.
func (s *search) startDue(ctx context.Context) {
	for _, target := range append(s.peer.hints(), s.peer.address) {
		resolved := s.resolved.Load()
		busy := slices.Contains(s.running, target) || resolved != nil && *resolved == target
		if !busy && time.Since(s.begun[target]) >= longestDelay && ctx.Err() == nil {
			s.start(ctx, target)
		}
	}
}

// redialIfKicked dials the name once more if the peer has just shown that it runs. DNS may have changed since the
// attempt that still waits, and behind NAT no hint may work.
func (s *search) redialIfKicked(ctx context.Context) {
	inHandshake := s.resolved.Load() != nil && time.Since(s.begun[s.peer.address]) < longestDelay
	if inHandshake || ctx.Err() != nil {
		return
	}
	select {
	case <-s.peer.kick:
		s.start(ctx, s.peer.address)
	default:
	}
}

// open dials a target, and presents the credentials.
func (s *search) open(ctx context.Context, target string) (net.Conn, error) {
	o, address := &s.peer.t.o, s.peer.address
	conn, err := o.Dial(ctx, target)
	if err != nil {
		return nil, err
	}
	if target != address {
		return o.Credentials.presentAtHint(ctx, conn, address)
	}
	s.resolved.Store(new(names.Endpoint(conn.RemoteAddr()).String()))
	defer s.resolved.Store(nil)
	return o.Credentials.Present(ctx, conn, address)
}

// finish ends an attempt, with the greeting if it has got that far.
func (s *search) finish(ctx context.Context, a *attempt) {
	i := slices.Index(s.running, a.target)
	s.running = slices.Delete(s.running, i, i+1)
	if a.err == nil {
		a.err = s.peer.greetWithin(ctx, a.conn)
	}
	if a.err != nil {
		a.conn = nil
	}
}

// refusedByPeer reports whether the wanted member has refused. A stale name may lead to another one.
func (s *search) refusedByPeer(a attempt) bool {
	refused, ok := errors.AsType[*refusedError](a.err)
	return ok && (a.target != s.peer.address || refused.inUse || refused.retired)
}

// discardRest waits for the running attempts, after the end of their context.
func (s *search) discardRest() {
	for range s.running {
		if a := <-s.results; a.err == nil {
			_ = a.conn.Close()
		}
	}
}
