package node

import (
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/paxos"
	"diskv/replica"
)

// Observers ask for the status about once a second. They would miss a change that is taken back within that time, and
// date the others too late. So the leader records each change when it happens. A follower records none, because it may be
// replaying the past.

// maxSteps bounds the recorded steps.
const maxSteps = 20

// Step is the state of a group after an election, or after a change of its members, its feature level or its options.
type Step struct {
	Number     uint64 // counts the steps of this process from 1
	Date       time.Time
	Ballot     paxos.Ballot
	Membership *paxos.Membership
	Level      release.Level
	Shared     *Shared
}

// steps records the steps that this member has seen as the leader.
type steps struct {
	recent []Step // the oldest first; replaced and never changed, so a status may share it
	last   Step
	led    bool // in the last round
}

// follow adds a step if the round has made one.
func (s *steps) follow(r *replica.Replica, shared *Shared) {
	_, _, leads := r.Leader()
	elected := leads && !s.led
	s.led = leads
	if !leads || !elected && s.last.Membership == r.Members() && s.last.Level == r.Level() && s.last.Shared == shared {
		return
	}
	s.last = Step{Number: s.last.Number + 1, Date: time.Now(), Ballot: r.Status().Ballot, Membership: r.Members(), Level: r.Level(), Shared: shared}
	kept := s.recent[max(len(s.recent)+1-maxSteps, 0):]
	s.recent = append(slices.Clone(kept), s.last)
}

// optionEdits finds the slots that change the stored options. All members know a change by its slot.
type optionEdits struct {
	stored  groupopt.Stored
	changed groupopt.Set // by the entry that is being applied
	slots   [groupopt.Count]paxos.Slot
}

// compare takes the options after an entry.
func (e *optionEdits) compare(s *groupopt.Stored) {
	for o := range groupopt.Count {
		was, had := e.stored.Get(o)
		is, has := s.Get(o)
		if is != was || has != had {
			e.changed = e.changed.With(o)
		}
	}
	e.stored = *s
}

// applied takes the slot of that entry.
func (e *optionEdits) applied(slot paxos.Slot) {
	if e.changed == 0 {
		return
	}
	for o := range groupopt.Count {
		if e.changed.Has(o) {
			e.slots[o] = slot
		}
	}
	e.changed = 0
}
