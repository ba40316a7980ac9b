package kv

import (
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/session"
	"diskv/kv/internal/work"
)

// The store holds the reply to a proxy's operation until the proxy has it (session/hold.go). A receipt names such an operation. With it,
// the proxy acknowledges or renews the reply, or has the elements of a pop put back. Only that proxy knows the id of the session, so a receipt
// needs no permission, and works after the password of its user has changed. It reveals no reply, and begins no session.

// capacityFor returns the replies that the session can hold for an operation.
func (s *Store) capacityFor(cmd *Command, a *exec.Request, op session.Operation) session.Capacity {
	if cmd.Owner != OwnedByProxy || !a.Write && !a.Read.Applies {
		return session.Capacity{}
	}
	share := s.heldShare(cmd)
	if !a.Write {
		share /= keptForReads
	}
	return s.sessions.CapacityFor(op, share)
}

// heldShare returns the memory for held replies, as a command sees it.
func (s *Store) heldShare(cmd *Command) int64 { return session.HeldShare(s.limit(), cmd.ValueLimit()) }

// reclaimHeld lets the replies of dead proxies give way to one that has found no space.
func (s *Store) reclaimHeld(size int) {
	changed, grown := s.sessions.Reclaim(size, s.now())
	s.work += work.Key * int64(changed)
	s.space.Bytes += grown
}

// HeldReplies returns the size of the replies that the store holds for diskvd proxy, which are no part of [Store.Memory]. stuck means
// that old ones make writes wait. It is not meant for embedding.
func (s *Store) HeldReplies() (bytes int64, stuck bool) {
	return s.sessions.HeldBytes(), s.sessions.Stuck(s.heldShare(new(Command)), s.now())
}

// hasReceipts reports whether a command is DISKV.REVOKE ACK|RENEW|REFUND receipts. It may be repeated, so it ignores any session.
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
	isRound := e.Effect.Kind == session.Round
	if option == relay.Renew {
		return e, e.Effect.Held && (e.Seq == seq || isRound && relay.SameRound(e.Seq, seq))
	}
	return e, e.Seq <= seq && (e.Effect.Held || isRound)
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
		if option == relay.Renew {
			s.sessions.Renew(e.ID, s.now())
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
