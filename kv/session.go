package kv

import (
	"cmp"
	"slices"
	"time"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/audience"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/session"
	"diskv/kv/internal/work"
)

// SessionID identifies a session of a client, in which the store executes each operation once. The client
// numbers its operations 1, 2, 3, ... and has one of them under way at a time. It may skip a number, but must
// never use one for two operations. The group answers a retry of the last one with the same reply. It refuses
// an older number, and every number after [SessionLifetime]. The zero SessionID is invalid.
type SessionID = session.ID

// NewSessionID returns the id of a session that is born at a session time in
// ns. random must be 64 bits that no other session has.
func NewSessionID(birth int64, random uint64) SessionID { return session.NewID(birth, random) }

// ParseSessionID is the inverse of the method String.
func ParseSessionID(s []byte) (SessionID, error) { return session.ParseID(s) }

// Error codes of sessions: the first word of the reply. Clients branch on them.
const (
	CodeSessionExpired = session.CodeExpired      // the group has forgotten the session; the operation may have been executed
	CodeStaleSeq       = session.CodeStaleSeq     // a later operation of the session was executed
	CodeSessionInvalid = session.CodeInvalid      // born far in the future, or of another owner; not executed
	CodeReplyNotKept   = session.CodeReplyNotKept // executed once, but the group does not remember the reply
)

// Limits of sessions. They belong to the log format.
const (
	SessionLifetime = session.Lifetime   // from the birth on
	MaxSessionReply = session.MaxReply   // bytes of a reply that a group remembers for a retry
	MaxReplies      = session.MaxReplies // bytes of all such replies, except small ones
)

// Sessions returns the number of remembered sessions.
func (s *Store) Sessions() int { return s.sessions.Len() }

// SessionTime converts a log time to session time, in ns. Sessions expire in session time, which continues
// when a shard moves.
func (s *Store) SessionTime(logTime int64) int64 { return logTime + s.sessions.Offset()*nanosPerMilli }

// Leap keeps session time from following a leap of log time, which the next [Store.Begin] makes. The clients of sessions count on monotonic
// clocks, and so do the other groups of a cluster. A write in flight thus keeps its session, and a retry gets its reply.
func (s *Store) Leap(by time.Duration) {
	s.sessions.SetOffset(s.sessions.Offset() - by.Milliseconds())
	s.space.ResetDue(s.sessions.NextEnd())
}

// applyOnce executes an operation of a session unless it was executed before. The group remembers it only
// if no check refused it, or if a member's session got a refusal that depends on the state.
func (s *Store) applyOnce(dst []byte, cmd *Command, a *exec.Request, refusal string) []byte {
	s.work += work.Key
	op, kept, refused := s.admitOperation(cmd)
	switch {
	case refused != "":
		s.pipeline.replies.full = s.pipeline.replies.full || a.Read.Applies // no write may overtake a failed read
		return resp.AppendError(dst, refused)
	case a.Spec != nil && a.Spec.Name == revokeName && refusal == "":
		return s.revoke(dst, cmd, op, kept)
	case kept != nil:
		s.work += work.Reply * int64(len(kept))
		return append(dst, kept...)
	}

	refusal = cmp.Or(refusal, s.sessions.RefuseEntry(&op, s.heldShare(cmd)))
	start, capacity := len(dst), s.capacityFor(cmd, a, op)
	if a.Values > 0 || a.Read.Applies { // only then can its member stop the later writes of its pipeline
		a.Hold.Capacity = capacity
	}
	dst, executed := s.execute(dst, cmd, a, refusal)
	reply := dst[start:]
	if a.Hold.Lacked != 0 {
		s.reclaimHeld(a.Hold.Lacked)
	}
	if cmd.Owner == OwnedByProxy && relay.Interrupts(reply) { // the proxy repeats it, so no later write may overtake it
		s.pipeline.replies.full = s.pipeline.replies.full || cmd.OpensCount || cmd.Counted
		return dst
	}
	// A member repeats a whole pipeline after a lost reply. A command that the state has refused
	// must then stay refused, or it would run after the later ones.
	mayBeRepeated := cmd.Owner == OwnedByMembers || cmd.Owner == OwnedByProxy
	final := executed || mayBeRepeated && refusal == ""
	if !final || audience.IsRefusal(reply) || cmd.Waiting && StillWaits(reply) || !s.mustRemember(cmd, a.Spec, reply) {
		return dst
	}
	held := capacity.Holds(len(reply))
	if !held && len(reply) > MaxSessionReply && (!s.keepsLargeReply(cmd, a) || len(reply) > min(cmd.ValueLimit()+2*MaxKey, session.MaxPoppedReply)) {
		reply = nil
	}
	if cmd.Owner == OwnedByProxy && !a.Write && !held && len(reply) > session.SmallReply && s.memory().Full(0) { // it would take the reserve for workers
		reply = nil
	}
	s.work += int64(len(reply))
	effect := s.effectOf(cmd, a, reply)
	effect.Held = held
	s.space.Account(s.sessions.Record(op, a.Shard, effect, reply, s.now()))
	return dst
}

// admitOperation asks the session of a command about it.
func (s *Store) admitOperation(cmd *Command) (op session.Operation, kept []byte, refusal string) {
	if cmd.Owner == OwnedByProxy && relay.IsShared(cmd.Seq) && s.has(release.SharedSessions) {
		return s.sessions.AdmitToRound(cmd.Session, cmd.Seq, cmd.SessionOwner(), s.now())
	}
	return s.sessions.Admit(cmd.Session, cmd.Seq, cmd.SessionOwner(), s.now())
}

// keepsLargeReply reports whether a session keeps a reply above [MaxSessionReply]. The clients of a member know nothing of sessions,
// so its own do. But a few dozen copies of one large value, as from GETEX, would take the memory of all keys in a small group.
func (s *Store) keepsLargeReply(cmd *Command, a *exec.Request) bool {
	crowded := s.has(release.BoundedMemberReplies) && s.sessions.ExceedsShare(s.limit())
	return a.MayPop() || cmd.Owner == OwnedByMembers && !crowded
}

// memberOnce is DISKV.ONCE for a session of members. Release 0.1 ignores the case, so a
// member may send it to a leader of any release.
const memberOnce = "Diskv.Once"

// proxyOnce is DISKV.ONCE for a forwarded operation of a proxy.
const proxyOnce = "Diskv.ONCE"

// mustRemember reports whether the session must remember an executed operation. The
// operations of a user who can change no key are safe to repeat. Remembering them would let
// that user fill the memory, and evict keys and sessions. Members have few sessions, so
// these still remember small replies, such as that of PUBLISH.
func (s *Store) mustRemember(cmd *Command, spec *Spec, reply []byte) bool {
	switch {
	case cmd.Owner == Unowned || cmd.User == Member || cmd.Purpose != 0:
		return true
	case cmd.Owner == OwnedByMembers && len(reply) <= session.SmallReply:
		return true
	}
	u := cmd.UserAmong(s.setup.Users)
	return u.Unrestricted() || changesFunctions(spec) || slices.ContainsFunc(writeCommands, func(w writeCommand) bool {
		s.work += work.Rule
		return s.has(w.level) && u.MayWriteWith(&w.Command, w.keyed)
	})
}

// changesFunctions reports whether a command is FUNCTION LOAD or another write of its kind.
func changesFunctions(s *Spec) bool {
	return s.Group == "scripting" && slices.Contains(s.Categories(), "@write")
}

// writeCommand is a command that changes keys.
type writeCommand struct {
	acl.Command
	keyed bool
	level release.Level
}

var writeCommands = func() (all []writeCommand) {
	add := func(c acl.Command, s *Spec) {
		c.Categories = s.Categories()
		c.FormerCategories = command.ForRules(s).FormerCategories
		if command.Runs(s) && slices.Contains(c.FormerCategories, "@write") && !changesFunctions(s) && s.Name != revokeName {
			all = append(all, writeCommand{c, s.FirstKey > 0, s.Level()})
		}
	}
	for _, s := range commands.All() {
		add(acl.Command{Name: s.Name}, s)
		for _, sub := range s.Subcommands {
			add(acl.Command{Name: s.Name, Sub: sub.Name}, sub)
		}
	}
	return all
}()
