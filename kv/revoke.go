package kv

import (
	"bytes"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/session"
	"diskv/kv/internal/work"
)

// A proxy that has lost its member cannot simply repeat the unanswered commands. The member may still propose them, in any
// order with the repetitions, and a blocking pop may still wait there. So the proxy first sends DISKV.REVOKE under the number
// of each command. The log then decides: the command has been executed and this is its reply, or the number is used up.
//
// A late copy gets an error and no null, which would tell the leader that a queue is empty.

const revokeName = "diskv.revoke"

const errRevokeAlone = "ERR DISKV.REVOKE must be an operation of a session: diskvd proxy sends it"

// revokeAlone implements DISKV.REVOKE outside a session, and checks its syntax.
func revokeAlone(c *command.Call) {
	switch {
	case len(c.Args) == 3 && relay.TakesReceipts(c.Args[1]): // see receipts.go
	case len(c.Args) > 2 || len(c.Args) == 2 && string(c.Args[1]) != relay.Refund:
		c.Fail(command.ErrSyntax)
	case !c.Checking():
		c.Fail(errRevokeAlone)
	}
}

// revoke implements DISKV.REVOKE [REFUND] for an operation that its session has admitted. kept is its reply, or nil
// if it is new.
func (s *Store) revoke(dst []byte, cmd *Command, op session.Operation, kept []byte) []byte {
	refunds := len(cmd.Args) == 2 && string(cmd.Args[1]) == relay.Refund && op.Kept.IsPop()
	switch {
	case string(kept) == relay.Revoked:
		return resp.AppendInt(dst, 0)
	case kept == nil:
		if s.mustRemember(cmd, s.admitted.Spec, nil) {
			s.recordRevoked(op)
		}
		return resp.AppendInt(dst, 0)
	case !refunds:
		s.work += work.Reply * int64(len(kept))
		return resp.AppendBulk(dst, kept)
	}
	if refusal := s.refundOnce(op, kept); refusal != nil {
		return append(dst, refusal...)
	}
	return resp.AppendInt(dst, 1)
}

// refundOnce puts back the elements of a pop and revokes it, or returns an error reply.
func (s *Store) refundOnce(op session.Operation, kept []byte) (refusal []byte) {
	if answer := s.refund(op.Kept, kept); answer[0] == byte(resp.KindError) {
		return answer
	}
	s.recordRevoked(op) // so the elements return once
	return nil
}

func (s *Store) recordRevoked(op session.Operation) {
	s.space.Account(s.sessions.Record(op, 0, session.Effect{Kind: session.Revoked}, []byte(relay.Revoked), s.now()))
}

// refund puts back the elements of a kept reply, and returns the reply to that push. The session says where they came from, so a
// user can return only what it has taken.
func (s *Store) refund(from session.Effect, kept []byte) (answer []byte) {
	s.work += work.Reply * int64(len(kept))
	whole := resp.ReplyOptions{MaxReply: int64(len(kept)), MaxElems: len(kept)}
	popped, _ := resp.NewReplyReader(bytes.NewReader(kept), whole).ReadReply() // the store wrote it
	push := &Command{Args: refundOfPop(from, popped), DB: from.DB, Databases: MaxDatabases, User: Member, Purpose: ForRefund}
	if push.Args == nil {
		return resp.AppendError(nil, "ERR the kept reply has no elements")
	}
	a, refusal := s.admit(push)
	if a.Keyed && !s.shards.Serves(a.Shard) {
		refusal = s.shards.WrongShard(a.Shard)
	}
	answer, _ = s.execute(nil, push, a, refusal)
	return answer
}

// effectOf describes an executed operation for its session.
func (s *Store) effectOf(cmd *Command, a *exec.Request, reply []byte) session.Effect {
	if !s.has(release.Revocations) || cmd.Owner != OwnedByUser && cmd.Owner != OwnedByProxy || a.Spec == nil {
		return session.Effect{}
	}
	if !a.Write {
		return session.Effect{Kind: session.Read}
	}
	if refund := command.RefundOf(a.Spec); refund != nil && cmd.Owner == OwnedByProxy {
		return effectOfPlainPop(refund, cmd, reply)
	}
	p := Prepared{spec: a.Spec, Command: Command{Args: cmd.Args}}
	if len(reply) == 0 || reply[0] != byte(resp.KindArray) || !p.Blocks() {
		return session.Effect{}
	}
	wait := p.Wait()
	if !wait.Refundable() {
		return session.Effect{}
	}
	return session.Effect{Kind: kindOfPop(command.Source{Type: wait.wants.kind, AtTail: wait.atLast}), DB: cmd.DB}
}
