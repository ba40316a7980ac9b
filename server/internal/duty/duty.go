// Package duty does the work of the event loop that no command has asked for: eviction,
// expiry, the statistics of inner commands, the log of scripts, and reports of refused commands.
package duty

import (
	"strconv"
	"time"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/settings"
	"diskv/server/internal/stats"
	"diskv/server/monitor"
	"diskv/server/node"
)

// Duties holds the state of this work. Only the event loop uses it.
type Duties struct {
	node     *node.Node
	settings *settings.Values
	paused   func(uptime time.Duration) bool
	tally    tally

	eviction  eviction
	scans     scanGuard
	stepper   stepper
	expired   time.Duration // uptime at the last search for expired keys
	expiresAt time.Duration // uptime at which that search expects the next one; 0: never
	warnAt    time.Duration // earliest uptime of the next warning about an overrun
}

// New returns the duties of a member. While paused returns true, they remove no key.
func New(n *node.Node, values *settings.Values, metrics *monitor.Metrics, traffic *stats.Traffic, paused func(uptime time.Duration) bool) *Duties {
	return &Duties{node: n, settings: values, paused: paused, tally: tally{metrics: metrics, traffic: traffic, node: n}}
}

// BeginRound runs before the loop takes new batches.
func (d *Duties) BeginRound(r *replica.Replica) {
	if d.node.Options().Shardmaster() || r.Paused() {
		return
	}
	d.countInner(r)
	d.evict(r)
	d.logMemoryCap(r)
}

// EndRound runs after the loop has finished requests.
func (d *Duties) EndRound(r *replica.Replica, now time.Duration) {
	if d.node.Options().Shardmaster() {
		return
	}
	if !r.Paused() {
		dropping := d.scans.check(d.node, r, now)
		if dropping { // to the operator, it is an FT.CREATE that was refused late
			d.tally.metrics.CountOverrun()
		}
		d.expire(r, now)
		if !d.paused(now) {
			d.stepper.run(d.node, r, now)
		}
		if d.eviction.ended { // writes may wait for the next one
			d.node.TickBy(now)
		}
	}
	d.logScripts(r)
	d.reportOverruns(r, now)
}

// logMemoryCap moves maxmemory from the process into the state, when the level has risen.
func (d *Duties) logMemoryCap(r *replica.Replica) {
	if d.settings.UnloggedMemory.Load() == 0 || r.Level() < release.SharedMaxMemory {
		return
	}
	bytes := d.settings.UnloggedMemory.Swap(0)
	r.CapMemory(0)
	cmd := kv.Command{User: kv.Member, Args: [][]byte{[]byte("diskv.settings"), []byte(settings.MaxMemory), strconv.AppendInt(nil, bytes, 10)}}
	r.Propose(struct{}{}, cmd.Append(nil)) // only the leader's proposal has an effect
}
