package pipeline

import (
	"bytes"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/barrier"
	"diskv/server/internal/command"
	"diskv/server/node"
)

const (
	// refundPause is the time between two tries of a refund.
	refundPause = 100 * time.Millisecond
	// refundPatience limits the time for which the end of a connection waits for its refund.
	refundPatience = time.Second
)

// refund is the result of refundOf for a pop in some database.
type refund struct {
	db   uint8
	args [][]byte // nil: nothing to put back
}

// refund puts back the elements of a reply that has no client any more. The call may have ended.
func (b *blockingCall) refund(reply []byte) {
	if !b.keptForProxy() {
		b.putBack([]refund{{b.db, refundOf(&b.wait, reply)}})
	}
}

// quitWithRefund ends the connection, and runs its refund in the background.
func (e *executor) quitWithRefund(run func()) {
	done := make(chan struct{})
	e.refunded = done
	e.member.Pool.Go(func() {
		defer close(done)
		run()
	})
	e.conn.Quit()
}

// AwaitRefund precedes the release of the connection. CLIENT KILL waits for that, so no element returns after its reply.
func (p *Pipeline) AwaitRefund() {
	if p.executor.refunded == nil {
		return
	}
	select {
	case <-p.executor.refunded:
	case <-time.After(refundPatience):
	}
}

// putBack executes refunds in their order, with one fsync. It tries until the group has answered, or this member stops.
func (c *client) putBack(all []refund) {
	var due []*kv.Prepared
	for _, r := range all {
		if r.args == nil {
			continue
		}
		p, refusal := c.member.prepareRefund(r)
		if refusal != nil {
			c.warnOfRefund(refusal)
			continue
		}
		due = append(due, p)
	}
	for len(due) > 0 {
		var again []*kv.Prepared
		for i, answer := range c.member.tryRefunds(due) {
			if answer == nil {
				again = append(again, due[i])
			} else if command.IsError(answer) {
				c.warnOfRefund(answer)
			}
		}
		if len(again) == 0 {
			return
		}
		due = again
		select {
		case <-time.After(refundPause):
		case <-c.member.Node.Done():
			c.warnOfRefund(resp.AppendError(nil, node.ErrStopped.Error()))
			return
		}
	}
}

func (c *client) warnOfRefund(refusal []byte) {
	c.member.Node.Logger().Warn("cannot put back the elements of a blocked client that has gone", "client", c.session.Addr, "error", command.ErrorText(refusal))
}

func (m *Member) prepareRefund(r refund) (_ *kv.Prepared, refusal []byte) {
	p, refusal := kv.Prepare(r.args)
	p.Command.DB = r.db
	p.Command.Databases = uint8(m.Node.Shared().Databases)
	p.Command.User = kv.Member
	p.Command.Purpose = kv.ForRefund
	return &p, refusal
}

// refundOf is [kv.Wait.Refund] for an encoded reply of any size.
func refundOf(w *kv.Wait, reply []byte) [][]byte {
	whole := resp.ReplyOptions{MaxReply: int64(len(reply)), MaxElems: len(reply)}
	popped, _ := resp.NewReplyReader(bytes.NewReader(reply), whole).ReadReply() // the store wrote it
	return w.Refund(popped)
}

// tryRefunds returns the reply to each refund, or nil for one that was not executed and may be tried again.
func (m *Member) tryRefunds(all []*kv.Prepared) (answers [][]byte) {
	answers = make([][]byte, len(all))
	outcomes := make([]barrier.Outcome, len(all)) // nil for those of other members
	var away []*kv.Prepared
	var places []int // of these in all
	view := m.Router.View()
	for i, p := range all {
		if d := view.Locate(p); d.Here || d.Own {
			outcomes[i] = make(barrier.Outcome, 1)
			continue
		}
		away = append(away, p)
		places = append(places, i)
	}
	m.Node.Post(func(r *replica.Replica) {
		for i, done := range outcomes {
			if done != nil {
				r.SubmitForGood(done, all[i].Command.Append(nil))
			}
		}
	})
	if len(away) > 0 {
		m.Router.Forward(away, func(i int, v resp.Value) {
			if verdict.Of(v) != verdict.Again {
				answers[places[i]] = resp.AppendValue(nil, v)
			}
		})
	}
	for i, done := range outcomes {
		if done != nil {
			answers[i] = m.awaitRefund(done)
		}
	}
	return answers
}

// awaitRefund returns the result of tryRefunds for one that this member has submitted.
func (m *Member) awaitRefund(done barrier.Outcome) (answer []byte) {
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
