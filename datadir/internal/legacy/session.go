package legacy

import (
	"bytes"
	"cmp"
	"math"

	"diskv/internal/ordered"
	"diskv/internal/wire"
	"diskv/shard"
)

const (
	sessionLifetime = 3_600_000 // ms from the birth
	sessionAhead    = 60_000    // ms by which a birth may be ahead of log time
	maxSessions     = 1 << 20
	maxReply        = 64 << 10 // bytes of a remembered reply
	sessionOverhead = 32       // bytes that a session counts besides its reply
)

type sessionID struct {
	birth  int64 // ms since the Unix epoch
	random uint64
}

func readSessionID(r *wire.Reader) sessionID {
	id := sessionID{r.Int64(), r.Uint64()}
	if id.birth < 0 || id.birth > math.MaxInt64/nanosPerMilli {
		r.Fail(wire.ErrBadValue)
	}
	return id
}

func (id sessionID) less(other sessionID) bool {
	return cmp.Or(cmp.Compare(id.birth, other.birth), cmp.Compare(id.random, other.random)) < 0
}

func (id sessionID) expired(now int64) bool { return now >= id.birth+sessionLifetime }

// session is the last operation of a client's session.
type session struct {
	id    sessionID
	seq   uint64
	shard shard.ID
	reply []byte // nil: not kept
}

// readSession reads the fields that images and chunks have before the flags.
func readSession(r *wire.Reader) session {
	e := session{id: readSessionID(r), seq: r.Uint64(), shard: readShard(r)}
	if e.id == (sessionID{}) || e.seq == 0 {
		r.Fail(wire.ErrBadValue)
	}
	return e
}

func (e *session) size() int64 { return int64(len(e.reply)) + sessionOverhead }

// sessions is the table of sessions, in the order of their births.
type sessions struct {
	tree  ordered.Tree[session]
	bytes int64
}

func newSessions() sessions {
	return sessions{tree: ordered.New(degree, func(a, b session) bool { return a.id.less(b.id) })}
}

// remember stores a session with a copy of its reply.
func (t *sessions) remember(e session) {
	e.reply = bytes.Clone(e.reply)
	if old, replaced := ordered.Of(t.tree).ReplaceOrInsert(e); replaced {
		t.bytes -= old.size()
	}
	t.bytes += e.size()
}

// dropExpired removes the oldest session if it has expired.
func (t *sessions) dropExpired(now int64) (dropped bool) {
	oldest, ok := ordered.Of(t.tree).Min()
	if !ok || !oldest.id.expired(now) {
		return false
	}
	ordered.Of(t.tree).DeleteMin()
	t.bytes -= oldest.size()
	return true
}

// admits reports whether an operation is executed. A repeated or refused one changes nothing.
func (t *sessions) admits(op session, now int64) bool {
	if op.id.expired(now) || op.id.birth > now+sessionAhead {
		return false
	}
	if last, known := ordered.Of(t.tree).Get(op); known {
		return op.seq > last.seq
	}
	return ordered.Of(t.tree).Len() < maxSessions
}

// merge adds a session of another group. The later operation wins, and then a kept reply.
func (t *sessions) merge(e session) {
	own, known := ordered.Of(t.tree).Get(e)
	if !known || e.seq > own.seq || e.seq == own.seq && own.reply == nil && e.reply != nil {
		t.remember(e)
	}
}
