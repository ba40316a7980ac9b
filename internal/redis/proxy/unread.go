package proxy

import (
	"slices"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/settle"
	"diskv/internal/redis/verdict"
)

// After a read has failed, no later write of its pipeline may change its keys. The member keeps that rule within a round. But
// it sees a pause between two rounds, and a new member has seen no failure at all. So the proxy keeps the rule for its later rounds.
//
// An application sends its whole pipeline before it reads a reply. So the rule covers the commands that had begun to arrive at the failure.

// unread has the keys that the application's pipeline has failed to read.
type unread struct {
	keys    settle.Unread
	covered int  // the first commands of the queue, which belong to that pipeline
	growing bool // more of it is arriving
}

var errUnread = resp.AppendError(nil, verdict.Unread)

// footprint is the [settle.Footprint] of a command. That of an EXEC is any key.
type footprint struct {
	catalog relay.Catalog
	args    [][]byte
}

// Footprint implements [settle.Footprint].
func (f footprint) Footprint(visit func(key []byte)) (named bool) {
	return f.catalog.Footprint(f.args, visit)
}

// noteRead takes the reply that a command of the queue gets.
func (c *Conn) noteRead(cmd *command, reply []byte) {
	isRead := cmd.traits.Read || cmd.traits.Query || cmd.verb == exec && !cmd.write && !cmd.aborts
	if lost := isRead && verdict.LosesRead.HasReply(reply) || verdict.FailsLikeARead.HasReply(reply); !lost {
		return
	}
	if cmd.traits.Script {
		c.unread.keys.Add(settle.DeclaredKeys(cmd.args))
	} else {
		c.unread.keys.Add(footprint{c.Catalog, cmd.args})
	}
	c.unread.growing = true
	c.followInput()
}

// followInput extends the pipeline of a failed read to the commands that have arrived since.
func (c *Conn) followInput() {
	u := &c.unread
	if !u.growing || c.closing {
		return
	}
	u.covered = len(c.queue)
	u.growing = c.backlog.bytes > 0 || c.reader.Partial()
}

// dequeue follows the removal of the first command.
func (u *unread) dequeue() {
	u.covered = max(u.covered-1, 0)
	if u.covered == 0 && !u.growing {
		*u = unread{}
	}
}

// changesUnread reports whether a new command at a place in the queue may change a key that its pipeline has failed to read.
// That is known of an EXEC only when all earlier commands have their replies. A command that may have run is not new.
func (c *Conn) changesUnread(place int) bool {
	if place >= c.unread.covered || c.queue[place].session != nil || c.queue[place].risky {
		return false
	}
	changes := func(cmd *command) bool {
		return cmd.mayChangeData() && c.unread.keys.MayChange(footprint{c.Catalog, cmd.args})
	}
	if cmd := c.queue[place]; cmd.verb != exec {
		return changes(cmd)
	}
	return place > 0 || slices.ContainsFunc(c.state.queued, changes)
}

// refuseUnread gives the first command its error if that holds for it. The member must end a transaction, so an EXEC gets its own later.
func (c *Conn) refuseUnread() {
	if c.unread.covered == 0 || c.sent > 0 || len(c.queue) == 0 || c.queue[0].answer != nil {
		return
	}
	first := c.queue[0]
	if c.state.tx.open && first.verb != exec || !c.changesUnread(0) {
		return
	}
	if first.verb == exec {
		first.unread = true
	} else {
		first.answer = errUnread
	}
}
