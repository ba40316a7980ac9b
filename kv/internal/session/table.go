// Package session executes each operation of a client once, however often the client sends it.
//
// A client that gets no reply cannot know whether its write took effect. If it sends an INCR again, the
// counter may rise twice. So the client numbers its operations within a session, and the replicated state
// remembers the last number and its reply, as in section 6.3 of Ongaro's dissertation on Raft. A retry then
// gets that reply. Sessions end after a fixed lifetime, and travel with the shards of their keys.
package session

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"

	"diskv/internal/ordered"
	"diskv/internal/redis/relay"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// Error codes of sessions: the first word of the reply. Clients branch on them.
const (
	// CodeExpired means that the session's lifetime is over, or that the
	// group has forgotten the session to make room for others. The operation
	// may have been executed before.
	CodeExpired = "SESSIONEXPIRED"
	// CodeStaleSeq means that a later operation of the session was executed.
	CodeStaleSeq = "STALESEQ"
	// CodeInvalid means that the session's birth is too far in the
	// future, or that it has another owner. The operation was not executed.
	CodeInvalid = "SESSIONINVALID"
	// CodeLimit means that the session's birth is in the future while
	// the group remembers many sessions. The operation was not executed.
	CodeLimit = "SESSIONLIMIT"
	// CodeReplyNotKept means that the operation was executed, once. The group
	// sent the reply then, but does not remember it.
	CodeReplyNotKept = "REPLYNOTKEPT"
)

// Limits on the memory for sessions. They belong to the log format, because
// every replica must use the same.
const (
	// MaxSessions is the number of sessions that a group remembers. A client
	// can invent any number of ids.
	MaxSessions = 1 << 20
	// MaxReply is the largest reply, in bytes, that a group remembers
	// for a retry.
	MaxReply = 64 << 10
	// MaxPoppedReply replaces it in the sessions of members, and for a reply that may hold
	// the only copy of an element.
	MaxPoppedReply = relay.MaxHeldReply
	// MaxReplies limits the total size of the remembered replies, in bytes.
	// Small and held replies do not count.
	MaxReplies = 64 << 20
)

// errForeign has the code of a session that a client must replace.
const errForeign = CodeInvalid + " the session belongs to another user: start a new session"

// sessionMemory is the memory of a session besides its record in an image.
const sessionMemory = 120

// Session is the remembered state of a client's session. A session in a table never changes: a new
// one replaces it.
type Session struct {
	ID    ID
	Seq   uint64     // number of the last executed operation
	Reply []byte     // its reply, in RESP3; nil: not kept
	Shard shard.ID   // shard of its keys, or 0; a copy of the reply moves with the shard
	held  roundBytes // of a [Round]
	Used  int64      // ms of session time: the last use, or the birth if that is later
	Owner string     // empty: none

	Effect Effect // of the operation
}

// size returns the size of the session in the records of an image.
func (e *Session) size() int64 {
	size := int64(len(e.Reply)+len(e.Owner)) + entryOverhead
	if e.Effect.Key != "" {
		size += int64(4 + len(e.Effect.Key))
	}
	return size
}

func newTree() ordered.Tree[Session] {
	return ordered.New(keyspace.Degree, func(a, b Session) bool { return a.ID.Compare(b.ID) < 0 })
}

// Table holds the sessions of a group. Each argument now is the log time in ms. A method that changes
// the table returns the growth of [Table.Bytes], and as due the result of [Table.NextEnd].
//
// Sessions expire in session time, which is log time plus an offset. It continues when a shard moves: a
// group is never behind the groups that gave it shards. Otherwise it would repeat operations that they
// have forgotten.
//
// Invariants:
//
//  1. idle has exactly the sessions in all, without the mark. There is at most one mark.
//  2. bytes is the total size of all, and usage the sum of their usages. The replies that may be dropped have at most MaxReplies.
type Table struct {
	all    ordered.Tree[Session]
	idle   ordered.Tree[idleSession] // in the order of eviction
	mark   ID                        // takes the place of the forgotten sessions; zero: none
	closed int64                     // ms: sessions born up to then take no new operation
	offset int64                     // ms: session time minus log time
	bytes  int64
	usage  usage
	// recent is the session that was stored last. It is zero after any removal. The later operations of a round change only this
	// copy, and set isAhead. So whoever may need that session takes the tree from [Table.sessions].
	recent  Session
	isAhead bool
}

// NewTable returns an empty table.
func NewTable() Table { return Table{all: newTree(), idle: ordered.New(keyspace.Degree, idleLess)} }

// Len returns the number of remembered sessions.
func (t *Table) Len() int { return ordered.Of(t.idle).Len() }

// Empty reports whether the table has neither a session nor a mark.
func (t *Table) Empty() bool { return ordered.Of(t.all).Len() == 0 }

// Bytes returns the size of the sessions in an image.
func (t *Table) Bytes() int64 { return t.bytes }

// Overhead returns the logical memory of the sessions besides [Table.Bytes].
func (t *Table) Overhead() int64 { return sessionMemory * int64(ordered.Of(t.all).Len()) }

// Offset returns session time minus log time, in ms.
func (t *Table) Offset() int64 { return t.offset }

// SetOffset changes the session time, and with it [Table.NextEnd].
func (t *Table) SetOffset(ms int64) { t.offset = ms }

// NextEnd returns the ms of log time at which the next session expires.
func (t *Table) NextEnd() int64 {
	if oldest, ok := ordered.Of(t.all).Min(); ok {
		return oldest.ID.end() - t.offset
	}
	return math.MaxInt64
}

// ExpireOldest removes the session that ends at [Table.NextEnd].
func (t *Table) ExpireOldest() (grown, due int64) {
	before := t.bytes
	oldest, _ := ordered.Of(t.all).Min()
	t.forget(oldest.ID)
	return t.change(before)
}

func (t *Table) change(before int64) (grown, due int64) { return t.bytes - before, t.NextEnd() }

// Operation is a command of a session that [Table.Admit] has let through.
type Operation struct {
	Kept Effect // of a repeated operation whose reply is kept

	id       ID
	seq      uint64
	owner    string
	known    bool  // the table has the session
	replaced usage // that ends with this operation

	inRound bool
	list    []byte     // the entries of its round so far
	held    roundBytes // of these
}

// Admit decides about operation seq of a session. It returns a refusal, or the kept reply of a repeated
// operation, or else a new operation, which the caller executes. owner is empty for none.
//
// The order of the checks is part of the guarantee:
//
//  1. An expired session is refused, because the group may have forgotten it.
//  2. A session of another owner is refused, and reveals nothing.
//  3. A remembered operation gets its reply. No later check may refuse it now, if none did when it
//     was executed.
func (t *Table) Admit(id ID, seq uint64, owner string, now int64) (op Operation, kept []byte, refusal string) {
	return t.admit(id, seq, owner, now, false)
}

// AdmitToRound is [Table.Admit] for an operation that shares its session with the others of its round.
func (t *Table) AdmitToRound(id ID, seq uint64, owner string, now int64) (op Operation, kept []byte, refusal string) {
	return t.admit(id, seq, owner, now, true)
}

func (t *Table) admit(id ID, seq uint64, owner string, now int64, inRound bool) (op Operation, kept []byte, refusal string) {
	now += t.offset
	if id.expired(now) {
		return op, nil, fmt.Sprintf("%s session %s is older than %s: start a new session", CodeExpired, id, Lifetime)
	}
	if int64(id.birth) > now+maxAhead.Milliseconds() {
		return op, nil, fmt.Sprintf("%s session %s was created more than %s ahead of the group's time", CodeInvalid, id, maxAhead)
	}
	last, known := &t.recent, true
	if last.ID != id {
		var stored Session
		stored, known = ordered.Of(t.all).Get(Session{ID: id})
		last = &stored
	}
	owner = cmp.Or(owner, last.Owner)
	switch {
	case !known:
		refusal = t.refuseSession(id, now)
	case last.Owner != "" && last.Owner != owner:
		refusal = errForeign
	case seq <= last.Seq && last.hasRound(seq):
		kept, refusal = last.recall(seq)
	case seq < last.Seq:
		refusal = fmt.Sprintf("%s operation %d is older than the last of session %s, %d", CodeStaleSeq, seq, id, last.Seq)
	case seq == last.Seq && last.Reply == nil:
		refusal = notKept(id, seq)
	case seq == last.Seq:
		kept, op.Kept = last.Reply, last.Effect
	case int64(id.birth) <= t.closed:
		refusal = fmt.Sprintf("%s session %s: another group has evicted it; start a new session", CodeExpired, id)
	}
	op.id, op.seq = id, seq
	op.owner = owner
	op.known = known
	if inRound {
		op.join(last)
	} else {
		op.replaced = last.usage()
	}
	return op, kept, refusal
}

func notKept(id ID, seq uint64) string {
	return fmt.Sprintf("%s operation %d of session %s was executed; its reply was not kept", CodeReplyNotKept, seq, id)
}

// Record remembers an executed operation on the keys of a shard, with a copy of its reply unless that is nil.
func (t *Table) Record(op Operation, in shard.ID, effect Effect, reply []byte, now int64) (grown, due int64) {
	before := t.bytes
	if !op.known {
		t.makeRoom()
	}
	e := Session{ID: op.id, Seq: op.seq, Shard: in, Used: max(now+t.offset, int64(op.id.birth)), Owner: op.owner, Effect: effect}
	if op.inRound {
		e.extend(&op, reply)
	} else if reply != nil {
		e.Reply = append(make([]byte, 0, len(reply)), reply...)
	}
	if t.recent.isContinuedBy(&e) {
		t.continueRound(&e)
	} else {
		t.remember(e)
	}
	return t.change(before)
}

// Merge adds a session of another group, unless it has expired. It copies the reply.
func (t *Table) Merge(e Session, now int64) (grown, due int64) {
	before := t.bytes
	now += t.offset
	if !e.ID.expired(now) {
		t.merge(e, now)
	}
	return t.change(before)
}

// remember stores a session and replaces its previous state.
func (t *Table) remember(e Session) {
	old, replaced := ordered.Of(t.sessions()).ReplaceOrInsert(e)
	t.recent = e
	if replaced {
		t.uncount(&old)
	}
	t.bytes += e.size()
	if e.ID.isMark() {
		t.mark, t.closed = e.ID, e.Used
		return
	}
	if !replaced {
		ordered.Of(t.idle).ReplaceOrInsert(e.idle())
	} else if from, to := old.idle(), e.idle(); from != to { // the operations of a round have one time
		ordered.Of(t.idle).Delete(from)
		ordered.Of(t.idle).ReplaceOrInsert(to)
	}
	t.usage.add(e.usage(), 1)
	for t.usage.droppable > MaxReplies {
		t.dropReply()
	}
}

func (t *Table) forget(id ID) {
	if id == t.mark {
		t.mark, t.closed = ID{}, 0
	}
	if old, known := ordered.Of(t.sessions()).Delete(Session{ID: id}); known {
		t.uncount(&old)
		ordered.Of(t.idle).Delete(old.idle())
	}
	t.recent = Session{}
}

// sessions returns the tree of all sessions, with the last changes.
func (t *Table) sessions() ordered.Tree[Session] {
	if t.isAhead {
		ordered.Of(t.all).ReplaceOrInsert(t.recent)
		t.isAhead = false
	}
	return t.all
}

func (t *Table) uncount(old *Session) {
	t.bytes -= old.size()
	if !old.ID.isMark() {
		t.usage.add(old.usage(), -1)
	}
}

// merge lets the later operation win. If both groups remember the same operation, a kept reply wins.
// now is in session time.
func (t *Table) merge(e Session, now int64) {
	if e.ID.isMark() {
		t.markForgotten(e.ID, int64(e.ID.birth))
		return
	}
	own, known := ordered.Of(t.sessions()).Get(e)
	if known && (own.Seq > e.Seq || own.Seq == e.Seq && (own.Reply != nil || e.Reply == nil)) {
		return
	}
	if !known && e.ID.birth <= t.mark.birth {
		return
	}
	if !known {
		t.makeRoom()
	}
	e.Reply, e.Owner = bytes.Clone(e.Reply), cmp.Or(e.Owner, own.Owner)
	e.Used = max(now, int64(e.ID.birth))
	t.remember(e)
}

// Verify checks the invariants. It reads all sessions.
func (t *Table) Verify() error {
	var bytes int64
	var replies usage
	idle, valid := 0, true
	ordered.Of(t.sessions()).Ascend(func(e Session) bool {
		bytes += e.size()
		if e.ID.isMark() {
			valid = e.ID == t.mark
			return valid
		}
		idle++
		replies.add(e.usage(), 1)
		valid = ordered.Of(t.idle).Has(e.idle())
		if valid && e.Effect.Kind == Round {
			held, sound := e.measureRound()
			valid = sound && held == e.held
		}
		return valid
	})
	switch {
	case !valid || idle != t.Len():
		return errors.New("the order of eviction, the mark or a round disagrees with the sessions")
	case bytes != t.bytes || replies != t.usage || replies.droppable > MaxReplies:
		return fmt.Errorf("sessions have %d bytes and %+v in replies, counted as %d and %+v", bytes, replies, t.bytes, t.usage)
	}
	return nil
}
