package pipeline

import (
	"bytes"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/barrier"
	"diskv/server/internal/command"
	"diskv/server/node"
)

// refundPause is the time between two tries of a refund.
const refundPause = 100 * time.Millisecond

// refund puts back the elements of a reply that has no client any more. The call may have ended.
func (b *blockingCall) refund(reply []byte) {
	if !b.keptForProxy() {
		b.putBack(b.db, refundOf(&b.wait, reply))
	}
}

// putBack executes the result of refundOf, unless that is nil. It tries until the group has answered, or this member stops.
func (c *client) putBack(db uint8, args [][]byte) {
	if args == nil {
		return
	}
	p, answer := kv.Prepare(args)
	p.Command.DB = db
	p.Command.Databases = uint8(c.member.Node.Shared().Databases)
	p.Command.User = kv.Member
	if c.member.Router.View().Level >= release.StampedRights {
		p.Command.Purpose = kv.ForRefund
	}
	for answer == nil {
		answer = c.member.tryRefund(&p)
		if answer != nil {
			break
		}
		select {
		case <-time.After(refundPause):
		case <-c.member.Node.Done():
			answer = resp.AppendError(nil, node.ErrStopped.Error())
		}
	}
	if command.IsError(answer) {
		c.member.Node.Logger().Warn("cannot put back the elements of a blocked client that has gone", "client", c.session.Addr, "error", command.ErrorText(answer))
	}
}

// refundOf is [kv.Wait.Refund] for an encoded reply of any size.
func refundOf(w *kv.Wait, reply []byte) [][]byte {
	whole := resp.ReplyOptions{MaxReply: int64(len(reply)), MaxElems: len(reply)}
	popped, _ := resp.NewReplyReader(bytes.NewReader(reply), whole).ReadReply() // the store wrote it
	return w.Refund(popped)
}

// tryRefund returns the reply to a refund, or nil if it was not executed and may be tried again.
func (m *Member) tryRefund(p *kv.Prepared) (answer []byte) {
	if d := m.Router.View().Locate(p); !d.Here && !d.Own {
		m.Router.Forward([]*kv.Prepared{p}, func(_ int, v resp.Value) {
			if verdict.Of(v) != verdict.Again {
				answer = resp.AppendValue(nil, v)
			}
		})
		return answer
	}
	done := make(barrier.Outcome, 1)
	m.Node.Post(func(r *replica.Replica) { r.SubmitForGood(done, p.Command.Append(nil)) })
	select {
	case reply := <-done:
		if reply.Outcome == replica.Unknown {
			return replyUnknown
		}
		if wrongShard(reply.Data) || invitesRetry(reply.Data) {
			return nil
		}
		return reply.Data
	case <-m.Node.Done():
		return replyUnknown
	}
}
