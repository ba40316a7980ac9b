package proxy

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"time"

	"diskv/internal/redis/relay"
)

// The group keeps the reply to the last operation of each session, and only for the session's user. It also keeps those of a
// whole round whose operations share a session. Sessions belong to the proxy and a user, not to a
// connection, so short and idle connections cost the group nothing.

const (
	// maxSessions bounds the operations under way, apart from blocking pops. It also bounds the replies that the group keeps.
	maxSessions = 1024
	// maxSessionAge is the age at which a session takes no further operation. The group forgets it after an hour, which
	// leaves time for a wait and for its revocation.
	maxSessionAge = 20 * time.Minute
)

// purpose tells which operations a session takes.
type purpose struct {
	user   string
	shared bool // those of a round, instead of one at a time
}

// session has one operation under way, those of one round, or none.
type session struct {
	purpose
	id         []byte
	seq        uint64        // of its last operation
	underWay   int           // its operations that have not ended
	replyBytes int           // of the largest reply to those that have, which the group may hold
	lost       bool          // one of them has ended with an open outcome
	born       time.Duration // at or before its birth
	waits      bool          // it is taken for a blocking pop, or is exempt like one
	receipt    *receipt      // its acknowledgement, while one is due
}

// sessions is the pool of a proxy.
type sessions struct {
	// seed is an id from DISKV.SESSION. All ids have its birth. Their random bits are a hash of it and of a count, because
	// an error may show an id to its user, and each id is enough for a receipt.
	seed    [16]byte
	seeded  bool
	born    time.Duration // of the seed
	derived uint64

	idle    map[purpose][]*session // the last one is taken first
	used    int                    // operations under way
	waiting int                    // further ones, of blocking pops and other exempt sessions
	starved []*Conn                // wait for a session, the first one first
	served  *Conn                  // has just left that line; nil: none
}

// needsSeed reports whether the pool can begin no session.
func (p *sessions) needsSeed(now time.Duration) bool { return !p.seeded || now-p.born > maxSessionAge }

// setSeed takes the reply to a DISKV.SESSION that was sent at some time. It returns false for a malformed one.
func (p *sessions) setSeed(id []byte, asked, now time.Duration) bool {
	var seed [16]byte
	if len(id) != hex.EncodedLen(len(seed)) {
		return false
	}
	if _, err := hex.Decode(seed[:], id); err != nil {
		return false
	}
	if p.needsSeed(now) { // otherwise another connection was faster
		p.forget()
		p.seed, p.seeded = seed, true
		p.born = asked
	}
	return true
}

// retire forgets the sessions that are too old.
func (p *sessions) retire(now time.Duration) {
	if p.seeded && p.needsSeed(now) {
		p.forget()
	}
}

// forget drops the seed and the idle sessions. Those in use do not return.
func (p *sessions) forget() {
	p.seeded = false
	clear(p.idle)
}

// withoutReceipt returns the idle sessions whose replies the group may hold although no receipt is due, in the order of their ids.
func (p *sessions) withoutReceipt() (found []*session) {
	for _, idle := range p.idle {
		for _, s := range idle {
			if s.receipt == nil && s.replyBytes > smallReply {
				found = append(found, s)
			}
		}
	}
	slices.SortFunc(found, func(a, b *session) int { return bytes.Compare(a.id, b.id) })
	return found
}

func (p *sessions) free() int { return maxSessions - p.used }

// take returns a session without an operation. The pool must have a seed.
func (p *sessions) take(use purpose, waits bool) (s *session) {
	if idle := p.idle[use]; len(idle) > 0 {
		s = idle[len(idle)-1]
		p.idle[use] = idle[:len(idle)-1]
	} else {
		s = &session{purpose: use, id: p.nextID(), born: p.born}
	}
	s.waits = waits
	s.replyBytes = 0
	return s
}

// begin returns the number of a further operation of a session.
func (p *sessions) begin(s *session) (seq uint64) {
	if s.shared && s.underWay == 0 {
		s.seq = relay.NextRound(s.seq)
	} else {
		s.seq++
	}
	s.underWay++
	if s.waits {
		p.waiting++
	} else {
		p.used++
	}
	return s.seq
}

// exempt lets a session in use count like that of a blocking pop, so that it may stay for long without starving other connections.
func (p *sessions) exempt(s *session) {
	if s.waits {
		return
	}
	s.waits = true
	p.used -= s.underWay
	p.waiting += s.underWay
}

// yieldSessions exempts the sessions of a round that keeps others waiting although the group works. It may lack a link for its
// revocations, or a client that reads its replies.
func (c *Conn) yieldSessions() {
	if len(c.sessions.starved) == 0 || c.members.workedSince(c.ending.sentAt) < maxHold {
		return
	}
	for _, cmd := range c.queue {
		if cmd.session != nil {
			c.sessions.exempt(cmd.session)
		}
	}
}

// nextID derives the id of a new session.
func (p *sessions) nextID() []byte {
	p.derived++
	id := p.seed
	hash := sha256.Sum256(binary.BigEndian.AppendUint64(id[:], p.derived))
	copy(id[8:], hash[:])
	id[8] &= 0x7f // the largest number is no session
	return hex.AppendEncode(nil, id[:])
}

// end ends an operation. The session returns to the pool with its last one, unless it is lost.
func (p *sessions) end(s *session) {
	p.uncount(s)
	s.underWay--
	if s.underWay > 0 || s.lost || !p.seeded || s.born != p.born {
		return
	}
	if p.idle == nil {
		p.idle = make(map[purpose][]*session)
	}
	p.idle[s.purpose] = append(p.idle[s.purpose], s)
}

func (p *sessions) uncount(s *session) {
	if s.waits {
		p.waiting--
	} else {
		p.used--
	}
}

// isWanted reports whether other connections have waited longer for a session.
func (p *sessions) isWanted(c *Conn) bool { return len(p.starved) > 0 && p.served != c }

// await puts a connection into the line for a session.
func (p *sessions) await(c *Conn) {
	if !c.starved {
		c.starved = true
		p.starved = append(p.starved, c)
	}
}

// nextServed takes the first connection from that line if there is a free session, and otherwise returns nil.
func (p *sessions) nextServed() *Conn {
	p.served = nil
	if len(p.starved) == 0 || p.free() == 0 {
		return nil
	}
	c := p.starved[0]
	p.starved[0] = nil
	p.starved = p.starved[1:]
	c.starved = false
	p.served = c
	return c
}
