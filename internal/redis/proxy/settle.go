package proxy

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// A failed member may still propose the operations of its round, at any later time. So the proxy revokes each of them through the
// log, which either has the reply or uses up the number. It revokes the last one first: a late round can then only run up
// to some command, and never skips one.

// maxSettling is the time after its end for which a connection still tries to revoke its operations.
const maxSettling = 20 * time.Minute

var errNotKept = resp.AppendError(nil, verdict.ReplyNotKept+" the command was executed once, but its member failed, and the group no longer has the reply: "+
	"it keeps a reply for at least a minute")

// sendRevocations appends the revocations to the requests, and returns their number.
func (c *Conn) sendRevocations() (replies int) {
	for _, cmd := range slices.Backward(c.queue) {
		if !cmd.unsettled() {
			continue
		}
		args := [][]byte{[]byte(relay.Revoke)}
		if c.closing && cmd.wait != nil {
			args = append(args, []byte(relay.Refund))
		}
		prefix := relay.Prefix{Session: cmd.session.id, Seq: cmd.seq}
		c.link.requests = prefix.Append(c.link.requests, args)
		replies++
	}
	return replies
}

// takeRevocation takes the outcome of the last operation that has none.
func (c *Conn) takeRevocation(reply []byte) {
	i := len(c.queue) - 1
	for !c.queue[i].unsettled() {
		i--
	}
	cmd := c.queue[i]
	switch kept := stringOf(reply); {
	case relay.Code(reply) == verdict.ReplyNotKept:
		cmd.outcome, cmd.kept = executed, errNotKept
	case relay.Code(reply) == verdict.StaleSeq && c.closing && cmd.session.shared: // behind the receipt of [Proxy.Abort]
		cmd.outcome = revoked
	case relay.Code(reply) == verdict.Misconf: // a full disk
		c.breakLink(errorText(reply))
	case isError(reply):
		if refusesSession(reply) {
			c.sessions.forget()
		}
		c.fail(verdict.ClusterDown, "the group cannot tell the outcome: "+errorText(reply))
	case len(kept) == 0 || cmd.wait != nil && isNull(kept): // a pop that has found nothing waits on
		cmd.outcome = revoked
		c.counts.Revoked++
		if string(reply) == ":1\r\n" {
			c.counts.Refunds++
		}
	default:
		cmd.outcome, cmd.kept = executed, bytes.Clone(kept)
		cmd.replyBytes = len(kept)
	}
}

// settle decides about each operation when all have their outcome.
//
// Those behind the last executed write run again, under new numbers. An earlier one keeps its outcome. If it has been revoked, the member had
// refused it: it is sent under its old number, and so gets the same refusal or the error of a revoked operation. Only that reply tells
// whether a read is lost, so the new writes wait for it ([Conn.roleOf]).
func (c *Conn) settle() {
	overtaken := false
	for i, cmd := range slices.Backward(c.queue) {
		overtaken = overtaken || cmd.outcome == executed && cmd.write
		cmd.proven = cmd.proven || overtaken && cmd.vital
		switch {
		case !overtaken || c.closing:
			c.release(cmd)
		case cmd.outcome == executed && cmd.answer == nil:
			c.noteRead(cmd, cmd.kept)
			c.fetch(i)
		}
	}
	if c.trouble.lacksSpace { // a shared session gets its receipt only now
		c.repeatReceipts()
		c.hurryReceipts()
	}
	if c.closing {
		c.queue = nil
		c.dropLink()
	}
	c.answerKnown()
}

// fetch lets the executed command at a place in the queue get its kept reply. That needs no member, whose checks could refuse the
// command now. Two kinds are sent again under their old number, because the member completes their reply: a transaction with commands
// outside the log, and an FT.DROPINDEX that deletes its keys in steps.
func (c *Conn) fetch(place int) {
	cmd := c.queue[place]
	if cmd.write {
		c.counts.Fetched++
	}
	_, dropping := indexdef.ParseDropping(cmd.kept)
	repeats := dropping || cmd.verb == exec && cmd.mixed && !isError(cmd.kept)
	if !repeats {
		cmd.answer = cmd.kept
	}
	for i := place - 1; cmd.verb == exec && i >= 0; i-- {
		part := c.queue[i]
		switch {
		case repeats:
			part.committed = true
		case part.verb == multi:
			part.answer = []byte("+OK\r\n")
		default:
			part.answer = []byte("+QUEUED\r\n")
		}
		if part.verb == multi {
			break
		}
	}
}

// trouble measures how long the commands of a connection have waited for a working member.
type trouble struct {
	active      bool
	since, last time.Duration
	// lacksSpace means that the last link has ended with [verdict.CannotHold]. The commands are then given up between their
	// revocation and their next round, when it is certain that they have not run.
	lacksSpace bool
}

// revocationTime is the time beyond the patience that such commands get for their revocation.
const revocationTime = 2 * time.Second

// calmAfter is the time without trouble that ends it. A member answers a command that it cannot execute sooner.
const calmAfter = 12 * time.Second

func (t *trouble) note(now time.Duration) {
	if !t.active || now-t.last > calmAfter {
		t.since = now
	}
	t.active, t.last = true, now
}

// watchTrouble gives up commands that have waited too long, and returns whether it has. A long command at a sound member may take any time.
func (c *Conn) watchTrouble() bool {
	switch {
	case len(c.queue) == 0 || c.queue[0].answer != nil: // the next step passes that answer on
		return false
	case c.closing:
		if c.now-c.closedAt < maxSettling {
			return false
		}
		c.abandon()
		return true
	case c.link.works() && c.members.Ready():
		return false
	}
	c.trouble.note(c.now)
	patience := c.Patience
	if c.trouble.lacksSpace && c.members.Ready() {
		patience += revocationTime
	}
	if c.now-c.trouble.since < patience {
		return false
	}
	cause := cmp.Or(c.link.cause, cmp.Or(c.link.address, c.members.Current())+" does not answer a new connection")
	if !c.members.Ready() {
		cause = c.members.Trouble()
	}
	c.giveUp(verdict.ClusterDown, "the proxy has found no working member for "+c.Patience.String()+" ("+cause+")")
	return true
}

// giveUp answers all commands with an error, and closes the connection. Later commands must not run without these, which may be a SELECT
// or a MULTI. code is that of the errors if no command may have run.
//
// A library may report only the first error of a transaction or a pipeline. So no command before one that may have run is called unexecuted.
func (c *Conn) giveUp(code, cause string) {
	c.answerKnown()
	doubtful := len(c.queue)
	for doubtful > 0 && !c.queue[doubtful-1].mayHaveRun() {
		doubtful--
	}
	if doubtful > 0 || c.behindWrite && verdict.InvitesRetry(code) {
		code = "ERR" // a library would repeat the whole pipeline after CLUSTERDOWN
	}
	unknown := resp.AppendError(nil, verdict.UnknownResult+" the command may have been executed: "+cause)
	refusal := resp.AppendError(nil, code+" the command was not executed: "+cause)
	for i := range c.queue {
		switch {
		case c.closing:
		case i < doubtful:
			c.counts.Unknown++
			c.send(unknown)
		default:
			c.counts.Refused++
			c.send(refusal)
		}
	}
	c.close()
	if doubtful > 0 && len(c.queue) > 0 { // the application goes on, with another connection
		c.precedeInFailure()
	}
}

// fail is giveUp where no later link could revoke anything.
func (c *Conn) fail(code, cause string) {
	c.giveUp(code, cause)
	c.abandon()
}

// abandon forgets the operations of a closed connection.
func (c *Conn) abandon() {
	c.dropLink()
	for _, cmd := range slices.Backward(c.queue) { // the last job returns first
		c.forget(cmd)
	}
	c.queue = nil
}

// forget ends an operation with an open outcome, and the use of its session.
func (c *Conn) forget(cmd *command) {
	if cmd.wait == nil {
		c.acknowledge(cmd.session, 0)
	} else {
		c.refund(cmd)
	}
	cmd.session.lost = true
	c.sessions.end(cmd.session)
}
