package kv

import (
	"diskv/internal/relay"
	"diskv/internal/resp"
	"diskv/kv/internal/session"
	"diskv/kv/internal/work"
)

// The store holds the reply to a proxy's write until the proxy has it (session/hold.go). A receipt names such an operation. With it,
// the proxy acknowledges the reply, or has the elements of a pop put back. Only that proxy knows the id of the session, so a receipt
// needs no permission, and works after the password of its user has changed. It reveals no reply, and begins no session.

// largestHeld returns the size of the largest reply that the session can hold for an operation, or 0 if it holds none.
// The rule belongs to the log format.
func (s *Store) largestHeld(cmd *Command, a *admission, op session.Operation) int {
	if cmd.Owner != OwnedByProxy || !a.write {
		return 0
	}
	if limit := s.limit(); limit != 0 {
		return s.sessions.LargestHeld(op, session.ShareOf(limit))
	}
	return s.sessions.LargestHeld(op, int64(cmd.limit()))
}

// cannotHold reports whether a command with a reply of some size must be undone. It would wait in vain if no session can ever hold that.
func (a *admission) cannotHold(size int) bool {
	return a.largestHeld != 0 && size > a.largestHeld && size <= session.MaxPoppedReply
}

// hasReceipts reports whether a command is DISKV.REVOKE ACK|REFUND receipts. It may be repeated, so it ignores any session.
func hasReceipts(spec *Spec, args [][]byte) bool {
	return len(args) == 3 && spec != nil && spec.Name == revokeName && relay.TakesReceipts(args[1])
}

// EffectiveReceipts returns those receipts of diskvd proxy with which an option of DISKV.REVOKE would change something. It is not meant for embedding.
func (s *Store) EffectiveReceipts(option string, receipts []byte) (effective []byte) {
	for id, seq := range relay.Receipts(receipts) {
		if _, found := s.sessionFor(option, id, seq); found {
			effective = relay.AppendReceipt(effective, id, seq)
		}
	}
	return effective
}

// sessionFor returns the session that a receipt changes. An acknowledgement covers earlier operations too, because a session does not
// remember each one.
func (s *Store) sessionFor(option string, text []byte, seq uint64) (e session.Session, found bool) {
	id, err := session.ParseID(text)
	if err != nil {
		return e, false
	}
	e = s.sessions.Get(id)
	if option == relay.Refund {
		return e, e.Seq == seq && e.Effect.IsPop() && e.Reply != nil
	}
	return e, e.Seq <= seq && e.Effect.Held
}

// takeReceipts executes a command that [hasReceipts]. Its reply is the number of pops whose elements have returned.
func (s *Store) takeReceipts(dst []byte, option string, receipts []byte) []byte {
	var refunds int64
	for id, seq := range relay.Receipts(receipts) {
		s.work += work.Key
		e, found := s.sessionFor(option, id, seq)
		if !found {
			continue
		}
		if option == relay.Acknowledge {
			s.space.Account(s.sessions.Acknowledge(e.ID))
			continue
		}
		op, kept, _ := s.sessions.Admit(e.ID, seq, e.Owner, s.now())
		if kept == nil { // the session has expired
			continue
		}
		if refusal := s.refundOnce(op, kept); refusal == nil {
			refunds++
		}
	}
	return resp.AppendInt(dst, refunds)
}
