package proxy

import (
	"slices"

	"diskv/internal/redis/relay"
)

// A job returns to its queue if its reply will never reach the application: the worker of a blocking pop has left, or the
// proxy or the group has ended the connection of any pop. An application that leaves behind a plain pop does not end
// the [Conn], which awaits the reply as usual. So that pop stays executed, as in Redis.
//
// A refund pushes the job at the end from which it was taken, so a connection returns its last job first. There is no order among
// connections: the proxy does not know which of their pops ran first, and a member ignores the receipt of a pop that it has yet to apply.

// returnPlainPops lets the unanswered pops of a closing connection return their jobs, as if they had blocked. A pop
// before another change of the data keeps its effect, because that change may have been made, and may rely on it.
func (c *Conn) returnPlainPops() {
	for _, cmd := range slices.Backward(c.queue) {
		if !cmd.mayHaveRun() || !cmd.mayChangeData() {
			continue
		}
		if cmd.session == nil || !cmd.traits.IsPlainPop() {
			return
		}
		cmd.wait = new(wait)
		c.sessions.exempt(cmd.session)
	}
}

// mayChangeData reports whether the command, or the transaction that it executes, can change the data.
func (c *command) mayChangeData() bool {
	if c.verb == exec {
		return c.changes
	}
	return c.traits.Write && !relay.KeepsData(c.args)
}
