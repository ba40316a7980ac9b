package duty

import (
	"diskv/replica"
	"diskv/server/node"
)

// eviction is the leader's proposal of victims.
type eviction struct{ pending bool }

// Finish implements [node.Request]. The next round repeats a failed eviction.
func (e *eviction) Finish(replica.Reply) { e.pending = false }

// evict proposes victims while the state is close to its memory limit.
func (d *Duties) evict(r *replica.Replica) {
	if d.eviction.pending || !node.StoreOf(r).CanEvict() || d.paused(d.node.Uptime()) {
		return
	}
	now, leading := r.LeaderTime()
	if !leading {
		return
	}
	_, limit := r.Memory()
	command := node.StoreOf(r).Eviction(limit, now)
	if command != nil {
		d.eviction.pending = true
		r.Propose(&d.eviction, command)
	}
}
