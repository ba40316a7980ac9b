// Package duty reports what the store has done in a round of the event loop: the statistics of inner commands,
// the log of scripts, their uses outside the log, and refused commands. It decides nothing.
package duty

import (
	"time"

	"diskv/replica"
	"diskv/server/internal/stats"
	"diskv/server/monitor"
	"diskv/server/node"
)

// Duties holds the state of this work. Only the event loop uses it.
type Duties struct {
	node   *node.Node
	tally  tally
	warnAt time.Duration // earliest uptime of the next warning about an overrun
	usesAt time.Duration // the same for the next report of the uses of scripts
}

// New returns the duties of a member.
func New(n *node.Node, metrics *monitor.Metrics, traffic *stats.Traffic) *Duties {
	return &Duties{node: n, tally: tally{metrics: metrics, traffic: traffic, node: n}}
}

// BeginRound runs before the loop takes new batches.
func (d *Duties) BeginRound(r *replica.Replica) {
	if d.node.Options().Shardmaster() || r.Paused() {
		return
	}
	d.countInner(r)
}

// EndRound runs after the loop has finished requests.
func (d *Duties) EndRound(r *replica.Replica, now time.Duration) {
	if d.node.Options().Shardmaster() {
		return
	}
	d.logScripts(r)
	d.reportScriptUses(r, now)
	d.reportOverruns(r, now)
}
