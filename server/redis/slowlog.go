package redis

import (
	"time"

	"diskv/internal/resp"
	"diskv/server/monitor"
)

// This file feeds the logs of SLOWLOG and COMMANDLOG.

// noteLatency adds a command to the latency spikes. It reports whether the command belongs
// in the slow log.
func (c *client) noteLatency(took time.Duration) (slow bool) {
	c.server.latency.Note(took)
	return c.server.metrics.SlowLog.Wants(took) && !c.migrating
}

func (c *client) logSlow(args [][]byte, ended time.Duration, stages monitor.Stages) {
	c.server.metrics.SlowLog.AddOf(c.id, c.server.node.TimeOf(ended), args, stages, c.addr, c.state.name)
}

// noReply is the size of a reply that is still to come.
const noReply = -1

// logSizes adds a command to the logs of large requests and replies, if it belongs there. shown
// returns the arguments without secrets.
func (c *client) logSizes(args [][]byte, replyBytes int, shown func() [][]byte) {
	m := c.server.metrics
	if size := resp.CommandSize(args); m.LargeRequests.WantsSize(size) {
		m.LargeRequests.AddSized(shown(), size, c.addr, c.state.name)
	}
	if m.LargeReplies.WantsSize(replyBytes) {
		m.LargeReplies.AddSized(shown(), replyBytes, c.addr, c.state.name)
	}
}

// stages divides the time of a request that has its reply.
func (req *request) stages(now time.Duration) monitor.Stages {
	switch {
	case req.away:
		return monitor.Stages{monitor.StageForward: now - req.begun}
	case req.timing != nil:
		return monitor.StagesOf(req.begun, *req.timing, now)
	default:
		return monitor.Stages{monitor.StageExecute: now - req.begun}
	}
}
