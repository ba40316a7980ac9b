package proxy

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"time"
)

// The group keeps one reply for each session, and only for the session's user. So each operation under way has a session of its
// own. They belong to the proxy and a user, not to a connection, so short and idle connections cost the group nothing.

const (
	// maxSessions bounds the operations under way, apart from blocking pops. It also bounds the replies that the group keeps.
	maxSessions = 1024
	// maxSessionAge is the age at which a session takes no further operation. The group forgets it after an hour, which
	// leaves time for a wait and for its revocation.
	maxSessionAge = 20 * time.Minute
)

// session has one operation under way, or none.
type session struct {
	id      []byte
	seq     uint64 // of its last operation
	user    string
	born    time.Duration // at or before its birth
	waits   bool          // it is taken for a blocking pop
	receipt *receipt      // its acknowledgement, while one is due
}

// sessions is the pool of a proxy.
type sessions struct {
	// seed is an id from DISKV.SESSION. All ids have its birth. Their random bits are a hash of it and of a count, because
	// an error may show an id to its user, and each id is enough for a receipt.
	seed    [16]byte
	seeded  bool
	born    time.Duration // of the seed
	derived uint64

	idle    map[string][]*session // by user; the last one is taken first
	used    int
	waiting int     // in use by blocking pops
	starved []*Conn // wait for a session, the first one first
	served  *Conn   // has just left that line; nil: none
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

func (p *sessions) free() int { return maxSessions - p.used }

// take returns a session with a new number. The pool must have a seed.
func (p *sessions) take(user string, waits bool) (s *session) {
	if idle := p.idle[user]; len(idle) > 0 {
		s = idle[len(idle)-1]
		p.idle[user] = idle[:len(idle)-1]
	} else {
		s = &session{id: p.nextID(), user: user, born: p.born}
	}
	s.seq++
	s.waits = waits
	if waits {
		p.waiting++
	} else {
		p.used++
	}
	return s
}

// exempt lets a session in use count like that of a blocking pop, so that it may stay for long without starving other connections.
func (p *sessions) exempt(s *session) {
	p.drop(s)
	s.waits = true
	p.waiting++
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

// put returns a session whose operation has a reply, or has been settled.
func (p *sessions) put(s *session) {
	p.drop(s)
	if !p.seeded || s.born != p.born {
		return
	}
	if p.idle == nil {
		p.idle = make(map[string][]*session)
	}
	p.idle[s.user] = append(p.idle[s.user], s)
}

// drop ends the use of a session for good.
func (p *sessions) drop(s *session) {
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
