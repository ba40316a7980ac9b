package proxy

import (
	"slices"
	"time"
)

// A stopping proxy ends blocked commands, but the group may have executed one whose reply is on its way. Only a numbered pop can
// return its job. Any other numbered command is revoked, as in a failover, and gets its reply if it has one. A command without
// a number gets time for its reply. No blocking command begins meanwhile.

// unnumberedGrace is that time. It outlasts a wait below level 0.6, whose end shows that it has taken nothing.
const unnumberedGrace = maxUnnumberedWait + time.Second

// refundedWaits are the blocking commands whose jobs a revocation returns.
var refundedWaits = []string{"blpop", "brpop", "blmpop", "bzpopmin", "bzpopmax", "bzmpop"}

// mayEndWait reports whether a stopping proxy may close the connection of a blocking command.
func (s *shared) mayEndWait(cmd *command) bool {
	switch {
	case !cmd.write || !cmd.mayHaveRun():
		return true
	case cmd.session != nil:
		return slices.ContainsFunc(refundedWaits, func(name string) bool { return isNamed(cmd.args, name) })
	}
	return s.now >= s.lastPop
}

// revokeWait begins the revocation of a numbered blocking command that keeps a stopping proxy.
func (c *Conn) revokeWait() {
	if c.draining && c.sent > 0 && c.queue[0].wait != nil && c.queue[0].unsettled() {
		c.breakLink("the proxy is stopping")
	}
}
