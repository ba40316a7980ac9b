package loop

import "diskv/replica"

// eviction keeps a cache below its memory limit. Members see different reads, and would choose different victims.
// So the leader chooses, and names them in the log. It has one proposal at a time, because a second would name the same keys.
type eviction struct {
	pending bool
	ended   bool // since the last search for victims
}

// Finish takes the outcome of the proposal. The next round repeats a failed eviction.
func (e *eviction) Finish(replica.Reply) {
	e.pending = false
	e.ended = true
}

// run proposes victims while the state is close to its memory limit.
func (e *eviction) run(rd *round) {
	e.ended = false
	if e.pending || !rd.store.CanEvict() || rd.facts.ClientsPaused {
		return
	}
	clock, leading := rd.replica.LeaderTime()
	if !leading {
		return
	}
	_, limit := rd.replica.Memory()
	command, freed := rd.store.SizedEviction(limit, clock)
	if command != nil {
		e.pending = true
		rd.replica.ProposeEviction(e, command, freed)
	}
}

// hurry asks for a round after an eviction, because writes may wait for the next one.
func (e *eviction) hurry(rd *round) {
	if e.ended {
		rd.tickBy(rd.now)
	}
}
