package sim

import (
	"time"
)

// Each write of a client takes a step of an index and removes expired keys, and so hides a leader that would not do
// that by itself. These ambushes hush the clients. checkRest judges the leaders meanwhile.

// ambushRound runs an ambush on a decision of package loop.
func (s *scene) ambushRound() {
	if s.dice.chance(0.5) {
		s.leaderDiesInIdleGroup()
	} else {
		s.memberRunsShort()
	}
}

// upkeep is work that has begun at the leader.
type upkeep struct {
	done  func(*node) bool
	ended func() // sets its mark
}

// leaderDiesInIdleGroup begins a scan, a drop and an expiry, and kills the leader during each. Its successor must end them.
func (s *scene) leaderDiesInIdleGroup() {
	s.hushed = true
	for _, begin := range []func() *upkeep{s.beginScan, s.beginDrop, s.beginExpiry} {
		if !s.runUntil(6*s.timeout, s.cast) {
			return
		}
		u := begin()
		if u == nil {
			continue
		}
		if s.dice.chance(0.2) {
			s.pausedUntil = s.now + s.dice.around(s.timeout)
		}
		s.kill(s.leader)
		next := s.successor(s.leader.ballot)
		if next != nil && s.runUntil(8*s.timeout, func() bool { return next.runs() && !next.rep.Paused() && u.done(next) }) {
			u.ended()
		}
	}
}

func (n *node) hasIndexSteps() bool {
	return n.runs() && !n.rep.Paused() && n.machine().store.IndexStepDue()
}

// beginSteps sends a command to some member, and returns nil unless the leader soon has steps to take.
func (s *scene) beginSteps(ended func(), words ...string) *upkeep {
	s.send(s.anyMember(), s.literal(keyFiller, words...))
	if !s.runUntil(2*s.timeout, s.leader.hasIndexSteps) {
		return nil
	}
	begun := s.leader.machine().slot
	return &upkeep{ended: ended, done: func(n *node) bool { return n.machine().slot > begun && !n.hasIndexSteps() }}
}

func (s *scene) beginScan() *upkeep {
	indexed := s.run(s.leader, s.literal(keyFiller, "EVAL", s.crowdScript(), "0"), s.literal(keyFiller, "EVAL", recreateIndex, "0"))
	if !indexed {
		return nil
	}
	return s.beginSteps(func() { s.mark("members: new leader of an idle group ends a scan") }, "EVAL", alterIndex, "0", "u")
}

func (s *scene) beginDrop() *upkeep {
	return s.beginSteps(func() { s.mark("members: new leader of an idle group ends a drop") }, "FT._DROPINDEXIFX", "i", "DD")
}

func (s *scene) beginExpiry() *upkeep {
	set := s.plainPut(s.keyOf(keyVolatile))
	set.verb = verbPutFor
	set.ttl = s.dice.between(s.timeout, 3*s.timeout).Truncate(time.Millisecond)
	if !s.run(s.anyMember(), set) {
		return nil
	}
	deadline := s.check.deadlines[set.arg]
	return &upkeep{
		done:  func(n *node) bool { return n.machine().logTime >= deadline && !n.hasUpkeep() },
		ended: func() { s.mark("members: new leader of an idle group removes an expired key") },
	}
}
