package sim

import (
	"strconv"
	"time"

	"diskv/internal/release"
	"diskv/replica"
)

// Each write of a client takes a step of an index and removes expired keys, and so hides a leader that would not do
// that by itself. These ambushes hush the clients. checkRest judges the leaders meanwhile.

// ambushRound runs an ambush on a decision of package loop.
func (s *scene) ambushRound() {
	switch {
	case s.newBuild == release.Third && s.level == release.Third:
		s.scanOutgrowsMembers()
	case s.dice.chance(0.5):
		s.leaderDiesInIdleGroup()
	default:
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
	if s.level < release.BoundedIndexes {
		return nil
	}
	indexed := s.run(s.leader, s.literal(keyFiller, "EVAL", s.crowdScript(), "0"), s.literal(keyFiller, "EVAL", recreateIndex, "0"))
	if !indexed {
		return nil
	}
	return s.beginSteps(func() { s.mark("members: new leader of an idle group ends a scan") }, "EVAL", alterIndex, "0", "u")
}

func (s *scene) beginDrop() *upkeep {
	if s.level < release.BoundedIndexes {
		return nil
	}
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

const (
	// addBlanks adds hashes whose scan takes several steps at level 0.3. Spaces have a high price, and take little CPU time.
	addBlanks    = "#!lua flags=allow-oom\nfor i = 1, 80 do redis.call('HSET', 'blank:' .. i, 't', (' '):rep(2000)) end"
	deleteBlanks = "#!lua flags=allow-oom\nredis.call('FT._DROPINDEXIFX', 'blanks') for i = 1, 80 do redis.call('DEL', 'blank:' .. i) end"
	indexBlanks  = "#!lua flags=allow-oom\nredis.pcall('FT.CREATE', 'blanks', 'PREFIX', 1, 'blank:', 'SCHEMA', unpack(ARGV))"
)

// scanOutgrowsMembers begins a scan at level 0.3 in a group whose members are full. The leader may die before it drops the index.
func (s *scene) scanOutgrowsMembers() {
	s.hushed = true
	if s.run(s.leader, s.literal(keyFiller, "EVAL", addBlanks, "0")) {
		for _, n := range s.nodes {
			n.resources = replica.Resources{MemoryLimit: 128 << 10}
		}
		s.sleep(2 * time.Second) // the members report once a second
		s.scanBlanks()
		for _, n := range s.nodes {
			n.resources = replica.Resources{}
		}
	}
	s.runUntil(6*s.timeout, s.cast)
	s.send(s.anyMember(), s.literal(keyFiller, "EVAL", deleteBlanks, "0"))
}

func (s *scene) scanBlanks() {
	create := []string{"EVAL", indexBlanks, "0"}
	for i := range 32 {
		create = append(create, "t", "AS", "t"+strconv.Itoa(i), "TEXT")
	}
	s.run(s.leader, s.literal(keyFiller, create...))
	if s.dice.chance(0.3) {
		s.kill(s.leader)
	}
	s.sleep(3 * s.timeout)
}

// handlesBlanks reports whether an operation runs one of these scripts, which may pass the memory limit.
func (o *operation) handlesBlanks() bool {
	return len(o.words) > 1 && (o.words[1] == addBlanks || o.words[1] == deleteBlanks || o.words[1] == indexBlanks)
}
