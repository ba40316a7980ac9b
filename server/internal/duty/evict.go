package duty

import (
	"diskv/replica"
	"diskv/server/node"
)

// eviction is the leader's proposal of victims.
type eviction struct {
	pending bool
	ended   bool // since the last search for victims
}

// Finish implements [node.Request]. The next round repeats a failed eviction.
func (e *eviction) Finish(replica.Reply) { e.pending, e.ended = false, true }

// evict proposes victims while the state is close to its memory limit.
func (d *Duties) evict(r *replica.Replica) {
	d.eviction.ended = false
	if d.eviction.pending || !node.StoreOf(r).CanEvict() || d.paused(d.node.Uptime()) {
		return
	}
	now, leading := r.LeaderTime()
	if !leading {
		return
	}
	_, limit := r.Memory()
	if command, freed := node.StoreOf(r).SizedEviction(limit, now); command != nil {
		d.eviction.pending = true
		r.ProposeEviction(&d.eviction, command, freed)
	}
}
