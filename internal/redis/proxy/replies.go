package proxy

import (
	"bytes"
	"slices"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
	"diskv/internal/redis/settle"
	"diskv/internal/redis/verdict"
)

// takeReply takes a whole reply or message from the link.
func (c *Conn) takeReply(reply []byte) {
	switch {
	case resume.IsFrame(reply):
		c.takeFrame(reply)
	case c.pinned:
		c.send(reply)
	case c.isPush(reply):
		c.takePush(reply)
	case c.link.phase != serving:
		c.takeSetupReply(reply)
	case c.sent == 0:
		c.breakLink("the member has sent a reply without a command: " + string(reply[:min(len(reply), 80)]))
	case c.link.resumption.skipped > 0:
		c.skip(reply)
	default:
		c.takeAnswer(c.queue[0], reply)
	}
	c.answerKnown()
}

// isPush reports whether the member has sent something that answers no command, or confirms a subscription. In RESP2 that is an
// array, but a subscriber can get only one other array, that of PING.
func (c *Conn) isPush(reply []byte) bool {
	kind := resp.Kind(reply[0])
	if kind != resp.KindArray || c.state.resp3 {
		return kind == resp.KindPush
	}
	listens := c.state.subscriptions() > 0 && c.link.phase >= subscribing || c.sent > 0 && c.queue[0].verb == subscription
	if !listens {
		return false
	}
	word, _ := cutFrame(body(reply))
	return string(stringOf(word)) != "pong"
}

func (c *Conn) takePush(push []byte) {
	c.state.admitted = true
	first, rest := cutFrame(body(push))
	if len(first) > 0 && resp.Kind(first[0]) == resp.KindInt {
		c.takeTicket(first, rest)
		return
	}
	if string(stringOf(first)) == "invalidate" && !bytes.Equal(push, invalidateAll) {
		c.invalidate(push)
		return
	}
	if isMessage(stringOf(first), rest) {
		c.takeMessage(push, stringOf(first), rest)
		return
	}
	kind, begins := confirmation(stringOf(first))
	if kind >= 0 && c.link.phase == subscribing {
		c.takeSetupReply(push)
		return
	}
	name, _ := cutFrame(rest)
	if begins && !c.state.isSubscribed(kind, stringOf(name)) && !c.maySubscribe(stringOf(name)) {
		c.giveUp("ERR", "the names of all subscriptions would exceed half of the proxy's --max-buffers: raise it, or subscribe to fewer channels")
		return
	}
	c.send(push)
	if kind < 0 {
		return
	}
	c.link.following.dropHeld() // RESET may have discarded a mark
	if c.sent == 0 || c.queue[0].verb != subscription {
		c.state.noteSubscription(kind, begins, stringOf(name), 0)
		return
	}
	cmd := c.queue[0]
	c.state.noteSubscription(kind, begins, stringOf(name), cmd.arrived)
	if begins && c.caller.delayed {
		c.closeCaller()
		return
	}
	if begins {
		c.caller.confirm(stringOf(name))
	}
	if len(cmd.args) == 2 || len(cmd.args) == 1 && len(c.state.subscribed[kind]) == 0 {
		c.dequeue()
		c.link.failures = 0
	} else if len(cmd.args) > 2 { // a repetition must not confirm this name again
		cmd.args[1] = cmd.args[0]
		cmd.args = cmd.args[1:]
	}
}

// takeTicket notes that the first command waits. An XREAD gets the IDs that its dollar signs had then.
func (c *Conn) takeTicket(ticket, ids []byte) {
	if c.sent == 0 || c.queue[0].wait == nil {
		return
	}
	cmd := c.queue[0]
	cmd.wait.ticket = valueOf(ticket).Int
	if pinned := bytes.Fields(bytes.Clone(stringOf(ids))); len(pinned) > 0 && len(pinned) < len(cmd.args) {
		cmd.args = slices.Concat(cmd.args[:len(cmd.args)-len(pinned)], pinned)
	}
	c.trouble = trouble{}
	c.link.failures = 0
}

var errOvertaken = resp.AppendError(nil, verdict.Overtaken)

var errNotFetched = resp.AppendError(nil, verdict.UnknownResult+" the command was executed, but its member failed, and the next one refuses to repeat the reply")

// takeAnswer takes the member's reply to the first command.
func (c *Conn) takeAnswer(cmd *command, reply []byte) {
	interrupts := relay.Interrupts(reply)
	lacksSpace := interrupts && bytes.Contains(reply, []byte(verdict.CannotHold))
	isLong := interrupts && bytes.Equal(reply, replyLongRead)
	if lacksSpace || isLong {
		c.hurryReceipts()
	}
	if interrupts && relay.Code(reply) != verdict.UnknownResult {
		for _, later := range c.queue[:c.sent] {
			later.risky = later.risky && !later.message // it has not been published
		}
	}
	switch {
	case isLong && c.mayResume():
		c.skip(reply)
		return
	case interrupts && (!cmd.risky || cmd.repeatable), cmd.unsettled() && refusesSession(reply):
		c.breakLink(errorText(reply))
		c.trouble.lacksSpace = lacksSpace
		c.readsLong = c.readsLong || isLong
		return
	case cmd.proven && isError(reply):
		c.breakLink(errorText(reply))
		return
	case c.inputEnded && cmd.fallsShort(reply): // the later commands may rely on it
		c.close()
		return
	case c.isRefusedByMove(reply):
		c.close()
		return
	case cmd.committed && isError(reply):
		c.giveUp("ERR", "the member refuses to repeat the reply of the transaction: "+errorText(reply))
		return
	case cmd.poisoned:
		cmd.poisoned = false
		return
	case cmd.wait != nil && isNull(reply) && cmd.wait.goesOn(c.now):
		c.release(cmd)
		cmd.risky = false
		c.sent = 0
		return
	case cmd.session != nil && resp.Kind(reply[0]) == resp.KindArray && !isNull(reply) && c.mayHaveLeft(cmd):
		c.evict(blockedPipeline)
		return
	}
	endsRelay := isError(reply) && (cmd.vital || cmd.verb == multi && !c.state.tx.open)
	if endsRelay {
		c.withdrawRest(refusesLogin(reply))
	}
	if relay.Code(reply) == "NOAUTH" {
		c.loginOptional = false
	}
	c.link.failures = 0
	c.answer(c.replyFor(cmd, reply))
	if interrupts || endsRelay { // the member executes nothing more
		c.breakLink(errorText(reply))
	}
}

// withdrawRest takes back the commands of the round behind the first one, which the member will never execute. Their numbers
// are revoked as usual, unless the connection lacks the login for that.
func (c *Conn) withdrawRest(lacksLogin bool) {
	for _, later := range c.queue[1:c.sent] {
		later.risky = false
		if lacksLogin && later.unsettled() {
			c.release(later)
		}
	}
}

// replyFor returns the reply that the application gets for that of the member.
func (c *Conn) replyFor(cmd *command, reply []byte) []byte {
	switch {
	case cmd.unread && !c.state.txFailed:
		return errUnread
	case cmd.aborts && !c.state.txFailed && c.state.resp3:
		return resp.AppendNull(nil)
	case cmd.aborts && !c.state.txFailed:
		return resp.AppendNullArray(nil)
	case cmd.outcome == revoked && string(reply) == relay.Revoked:
		c.counts.Refused++
		return errOvertaken
	case cmd.outcome == executed && isError(reply):
		c.counts.Unknown++
		return errNotFetched
	case cmd.unanswered && isError(reply):
		c.counts.Unpublished++
		return errMessageUnknown
	case c.behindWrite:
		return settle.BehindWrite(reply)
	}
	return reply
}

// refusesSession reports whether the group no longer takes the session of an operation.
func refusesSession(reply []byte) bool {
	switch relay.Code(reply) {
	case verdict.SessionExpired, verdict.SessionInvalid, verdict.SessionLimit, verdict.StaleSeq:
		return true
	}
	return false
}

// answerKnown answers the first commands as long as they need no member.
func (c *Conn) answerKnown() {
	for !c.closing && !c.pinned && len(c.queue) > 0 {
		c.refuseUnread()
		c.answerProvenSelect()
		cmd := c.queue[0]
		switch {
		case cmd.answer == nil:
			return
		case cmd.wait != nil && c.abandonsWait(cmd):
			c.close()
		case c.mayHaveLeft(cmd):
			c.evict(blockedPipeline)
		case cmd.kept == nil || c.state.resp3:
			c.answer(cmd.answer)
		case cmd.verb == exec:
			c.answer(c.Catalog.TransactionRESP2(c.state.queuedArgs(), cmd.kept))
		default:
			c.answer(c.Catalog.RESP2(cmd.args, cmd.kept))
		}
	}
}
