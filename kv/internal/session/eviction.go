package session

import (
	"fmt"
	"math"

	"diskv/internal/ordered"
)

// The memory for sessions is bounded, by their number and by the bytes of their replies. At the limit the
// table forgets the least recently used session, or the oldest reply. The replies to reads go before all others.
//
// The group must never repeat an operation of a forgotten session. So a mark takes the place of the
// forgotten sessions. It has the birth of the youngest of them, and the table refuses an unknown session
// that was not born after the mark. The table keeps, copies and expires a mark like a session.

// SmallReply is the size of a reply up to which it does not count toward
// MaxReplies.
const SmallReply = 32

// idleSession is the place of a session in the order of eviction.
type idleSession struct {
	class replyClass
	used  int64
	id    ID
}

// replyClass orders the kept replies by the urge to drop them.
type replyClass uint8

const (
	small     replyClass = iota // does not count toward MaxReplies
	largeRead                   // dropped first
	large
	held                          // with the class of its size added, or ofRounds; see hold.go
	overdue = held + ofRounds + 1 // the same
)

func idleLess(a, b idleSession) bool {
	switch {
	case a.class != b.class:
		return a.class < b.class
	case a.used != b.used:
		return a.used < b.used
	}
	return a.id.Compare(b.id) < 0
}

func (e *Session) idle() idleSession {
	i := idleSession{class: large, used: e.Used, id: e.ID}
	size := sizeClassOf(len(e.Reply))
	if e.Effect.Kind == Round {
		size = ofRounds
	}
	switch {
	case len(e.Reply) <= SmallReply || e.Effect.Kind == Revoked:
		i.class = small
	case e.Effect.Overdue:
		i.class = overdue + size
	case e.Effect.Held:
		i.class = held + size
	case e.Effect.Kind == Round:
		i.class = small
	case e.Effect.Kind == Read:
		i.class = largeRead
	}
	return i
}

// usage has the bytes of replies that count toward each bound.
type usage struct {
	droppable int64              // toward MaxReplies
	held      [sizeClasses]int64 // by the class of their size
	loose     int64              // the rest of the rounds
}

// add adds another usage with a sign.
func (u *usage) add(other usage, sign int64) {
	u.droppable += sign * other.droppable
	u.loose += sign * other.loose
	for class, bytes := range other.held {
		u.held[class] += sign * bytes
	}
}

func (e *Session) usage() (u usage) {
	size := int64(len(e.Reply))
	if e.Effect.Kind == Round {
		u.loose = size
		for class, bytes := range e.held {
			u.held[class] = int64(bytes)
			u.loose -= int64(bytes)
		}
		return u
	}
	if class := e.idle().class; class >= held {
		u.held[sizeClassOf(len(e.Reply))] = size
	} else if class != small {
		u.droppable = size
	}
	return u
}

// markOf returns the mark for sessions born with id or before.
func markOf(id ID) ID { return ID{birth: id.birth, random: math.MaxUint64} }

func (id ID) isMark() bool { return id.random == math.MaxUint64 }

// Bounds of old replies under a memory limit. They belong to the log format.
const (
	repliesShare   = 4       // divisor of the limit
	minReplies     = 1 << 20 // bytes that every limit allows
	retryMillis    = 60_000  // a younger reply stays, unless it is that to a read
	trimPerCommand = 16
)

// firstFrom returns the least recently used session of the first class that has one, from some class on.
func (t *Table) firstFrom(class replyClass) (first idleSession, found bool) {
	ordered.Of(t.idle).AscendGreaterOrEqual(idleSession{class: class, used: math.MinInt64}, func(i idleSession) bool {
		first, found = i, true
		return false
	})
	return first, found
}

// oldestReply returns the session whose reply is the next to be dropped.
func (t *Table) oldestReply() idleSession {
	oldest, _ := t.firstFrom(largeRead)
	return oldest
}

// dropReply forgets the oldest reply.
func (t *Table) dropReply() {
	e := t.Get(t.oldestReply().id)
	e.Reply = nil
	t.remember(e)
}

// longestIdle returns the least recently used session. Those with a held reply come last. There must be one.
func (t *Table) longestIdle() ID {
	first, _ := t.firstFrom(small)
	for _, class := range [...]replyClass{largeRead, large} {
		if i, found := t.firstFrom(class); found && i.class < held && i.used < first.used {
			first = i
		}
	}
	return first.id
}

// refuseSession returns the reason why the group cannot remember an unknown
// session, or nothing.
func (t *Table) refuseSession(id ID, now int64) (refusal string) {
	full := t.Len() >= MaxSessions
	switch {
	case t.mark.IsValid() && id.birth <= t.mark.birth, full && id.birth <= t.longestIdle().birth:
		return fmt.Sprintf("%s session %s was evicted: the group keeps the %d most recently used sessions; start a new session",
			CodeExpired, id, MaxSessions)
	case int64(id.birth) > now && t.Len() >= MaxSessions/2:
		// So at least half of the sessions were born by now, and the mark never
		// gets ahead of the time. A client that sends births from the future
		// cannot keep others out.
		return fmt.Sprintf("%s the group has too many sessions to accept session %s, whose timestamp is in the future: try again later",
			CodeLimit, id)
	}
	return ""
}

// makeRoom forgets the least recently used session if there is no room for
// another.
func (t *Table) makeRoom() {
	if t.Len() >= MaxSessions {
		t.Evict(t.longestIdle())
	}
}

// Evict forgets a session before its time, and refuses its operations from then on.
func (t *Table) Evict(id ID) (grown, due int64) {
	before := t.bytes
	t.forget(id)
	t.markForgotten(markOf(id), 0)
	return t.change(before)
}

// markForgotten moves the mark to the later birth. Sessions born up to closed, in ms, take
// no new operation: another group may have executed later ones and forgotten them.
func (t *Table) markForgotten(mark ID, closed int64) {
	if mark.birth > t.mark.birth || closed > t.closed {
		if mark.birth < t.mark.birth {
			mark = t.mark
		}
		closed = max(closed, t.closed)
		t.forget(t.mark)
		t.remember(Session{ID: mark, Seq: math.MaxUint64, Used: closed})
	}
}

// ExceedsShare reports whether the replies take more than their share of a memory limit; 0 means no limit.
func (t *Table) ExceedsShare(limit int64) bool {
	return limit != 0 && t.usage.droppable > max(limit/repliesShare, minReplies)
}

// TrimReplies drops some old replies beyond their share of the memory limit, and returns their number.
// Popped elements could otherwise fill a small group until their sessions expire.
func (t *Table) TrimReplies(limit, now int64) (dropped int, grown int64) {
	before := t.bytes
	for ; dropped < trimPerCommand && t.CanTrim(limit, now); dropped++ {
		t.dropReply()
	}
	return dropped, t.bytes - before
}

// CanTrim reports whether [Table.TrimReplies] would drop a reply.
func (t *Table) CanTrim(limit, now int64) bool {
	if !t.ExceedsShare(limit) {
		return false
	}
	next := t.oldestReply()
	return next.class == largeRead || next.used <= now+t.offset-retryMillis
}
