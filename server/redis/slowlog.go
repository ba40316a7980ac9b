package redis

import (
	"time"

	"diskv/server/monitor"
)

// noteLatency adds a command to the latency spikes. It reports whether the command belongs
// in the slow log.
func (c *client) noteLatency(took time.Duration) (slow bool) {
	c.server.latency.Note(took)
	return c.server.metrics.SlowLog.Wants(took) && !c.migrating
}

func (c *client) logSlow(args [][]byte, stages monitor.Stages) {
	c.server.metrics.SlowLog.Add(args, stages, c.addr, c.state.name)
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
