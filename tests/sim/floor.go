package sim

import (
	"slices"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica"
)

// Some groups begin with a build from before the floor. Their log has unchosen entries and lagging members whenever the
// new build arrives, and the checks of all runs show that it loses nothing. The operator upgrades them as the manual
// says, or by mistake one member at a time.

// drawAncientBuild gives that build to all members of some groups. Shards move only from the floor on.
func (w *group) drawAncientBuild() {
	if w.moves != nil || w.service != paxos.ServicePlain || !newDice(w.seed, 17).chance(0.5) {
		return
	}
	for _, n := range w.nodes {
		n.build, n.bestBuild = ancientBuild, ancientBuild
	}
}

// metAncientBuild follows either advice of a member that has refused to run beside another.
func (n *node) metAncientBuild(refusal *replica.OldReleaseError) {
	w := n.w
	if n.build != newBuild || refusal.Release != ancientBuild || n.rep.Level() >= release.Floor {
		w.fail("member %d ends at level %v: %v", n.id, n.rep.Level(), refusal)
	}
	if n.suffers(0.5) {
		w.mark("one group: back to the ancient build")
		n.deploy(ancientBuild)
		return
	}
	n.crash()
	w.after(0, func() { w.revive(n) })
	for _, other := range w.nodes {
		other.deploy(newBuild)
	}
}

// checkFloor checks the records of a member of the new build: below the floor, it proposes no command.
func (n *node) checkFloor(records []replica.Record) {
	if n.build != newBuild || !n.led || n.rep.Level() >= release.Floor {
		return
	}
	for _, record := range records {
		if record.Kind != replica.RecordEntry {
			continue
		}
		record.Payload = slices.Concat(record.Head, record.Payload)
		entry := must(replica.ReadEntry(record))
		if entry.Kind != paxos.KindBatch {
			continue
		}
		if batch := must(replica.ReadBatch(entry.Value)); batch.Origin == n.ballot && len(batch.Commands) > 0 {
			n.w.fail("member %d proposes a command at level %v", n.id, n.rep.Level())
		}
	}
}

// oldGroupStartsAnew stops an ancient group with requests under way, and starts only a majority with the new build.
// That must serve without the others.
func (s *scene) oldGroupStartsAnew() {
	s.loadAll()
	s.sleep(s.soon())
	absent := s.followers[:min(len(s.followers), (len(s.nodes)-1)/2)]
	for _, n := range s.nodes {
		n.crash()
	}
	below := s.level < release.Floor
	for _, n := range s.nodes {
		n.build, n.bestBuild = newBuild, newBuild
		if !slices.Contains(absent, n) {
			s.revive(n)
		}
	}
	risen := s.runUntil(20*s.timeout, func() bool { return s.level >= release.Floor })
	if below && risen && len(absent) > 0 && !slices.ContainsFunc(absent, (*node).runs) {
		s.mark("members: a majority rises to the floor")
	}
	for _, n := range absent {
		s.revive(n)
	}
}
