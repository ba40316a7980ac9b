package proxy

import (
	"time"

	"diskv/internal/redis/resp"
)

// A stopping proxy ends blocked commands, but the group may have executed one whose reply is on its way. Only a pop can
// return its job. Any other command is revoked, as in a failover, and gets its reply if it has one. No blocking command begins meanwhile.
//
// The proxy also waits for a client that is behind with its replies. [Proxy.Drain] has the times, and [Proxy.Abort] ends the rest.
// If the group is down then, the jobs of their pops are lost.

// mayEndWait reports whether a stopping proxy may close the connection of a blocking command.
func (c *command) mayEndWait() bool {
	return !c.write || !c.mayHaveRun() || c.session != nil && c.isBlockingPop()
}

// isBlockingPop reports whether the command blocks, and a revocation returns its job.
func (c *command) isBlockingPop() bool { return c.traits.Blocks && c.traits.Refundable }

// hasJob reports whether the command is a blocking pop, and a reply has its elements.
func (c *command) hasJob(reply []byte) bool {
	return c.isBlockingPop() && resp.Kind(reply[0]) == resp.KindArray && !isNull(reply)
}

// recordTime is the time for which a stopping proxy keeps idle connections after it has delivered a job. Celery records each task
// through another connection, and drops the task if that fails.
const recordTime = 500 * time.Millisecond

// noteJob begins that time if a reply has a job.
func (s *shared) noteJob(cmd *command, reply []byte) {
	if cmd.hasJob(reply) {
		s.recordUntil = s.now + recordTime
	}
}

// mayEndIdle reports whether a stopping proxy may close a connection without a command.
func (s *shared) mayEndIdle() bool { return s.now >= min(s.recordUntil, s.lastRound) }

// revokeWait begins the revocation of a numbered blocking command that keeps a stopping proxy.
func (c *Conn) revokeWait() {
	if c.draining && c.sent > 0 && c.queue[0].wait != nil && c.queue[0].unsettled() {
		c.breakLink("the proxy is stopping")
	}
}
