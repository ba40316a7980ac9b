package sim

import (
	"errors"
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
)

// The builds that members run, by the highest level that they support.
const (
	ancientBuild = release.First // see floor.go
	oldBuild     = release.Floor
	newBuild     = release.Current
)

// drawOptions returns the options of a member's next process.
func (n *node) drawOptions() replica.Options {
	common := n.w.plan.replica
	o := common
	if n.suffers(n.w.plan.ownOptions) {
		n.w.mark("member with options of its own")
		o = newPlan(n.dice).replica
		o.Heartbeat, o.MaxQueueBytes = common.Heartbeat, common.MaxQueueBytes // these must fit the others
		o.IdleHeartbeat, o.LeaseTime = common.IdleHeartbeat, common.LeaseTime
		o.ElectionTimeout = n.dice.between(common.ElectionTimeout, 2*common.ElectionTimeout)
	}
	o.Level, o.PauseWork = n.build, n.drawPauseWork()
	o.PieceBytes = n.w.pieces.drawPieceBytes()
	return o
}

// drawBuilds lets a third of all worlds begin with the new build, on nine members in ten.
// So do all worlds with long or large commands, with changes of members, or with a conversion.
// Most light worlds begin with it on all members.
func (w *group) drawBuilds() {
	mostlyNew := w.aboutValues || w.long.share > 0 || w.pieces.bytes > 0 || w.steward != nil || w.conversion != nil
	if !w.light && !mostlyNew && !newDice(w.seed, 12).chance(0.33) || w.light && !w.follows && !w.changes && newDice(w.seed, 12).chance(0.1) {
		w.drawAncientBuild()
		return
	}
	d := w.newDice(60)
	for _, n := range w.nodes {
		if w.light || w.aboutValues || d.chance(0.9) || w.converts() && n.id == 0 {
			n.build, n.bestBuild = newBuild, newBuild
		}
	}
}

// finishRollOut gives every member the new build, if any has had it. Shards would otherwise
// wait for ever for a group of the old level.
func (w *world) finishRollOut() {
	var all []*node
	for _, g := range w.groups {
		all = append(all, g.nodes...)
	}
	begun := slices.ContainsFunc(all, (*node).upgraded)
	for _, n := range all {
		if n.upgraded() || begun && w.moves != nil {
			n.deploy(newBuild)
		}
	}
}

func (w *world) allHaveSecondLevel() bool {
	return !slices.ContainsFunc(w.stores, func(g *group) bool { return g.level < release.Second })
}

// sessionOwner returns the owner for a new operation. Every group must know owners.
func (w *world) sessionOwner() kv.Owner {
	if !w.allHaveSecondLevel() {
		return kv.Unowned
	}
	w.mark("session with an owner")
	return kv.OwnedByUser
}

// RaiseLevel implements replica.Levelled.
func (m *machine) RaiseLevel(l release.Level) {
	if m.logTime == 0 {
		m.node.w.mark("group begins at the new level")
	}
	if m.store != nil {
		m.store.RaiseLevel(l)
	}
	if m.masters != nil {
		m.masters.RaiseLevel(l)
	}
}

// rollOut restarts the members one after the other with the new build. One in ten gets the
// old build instead, even if it is too late for a roll-back.
func (w *group) rollOut() {
	for i, n := range w.nodes {
		w.after(time.Duration(i)*w.plan.replica.ElectionTimeout, func() {
			if n.suffers(0.1) {
				n.deploy(oldBuild)
			} else if !w.calm {
				n.deploy(newBuild)
			}
		})
	}
}

// deploy restarts a member with a build, unless it has that build.
func (n *node) deploy(build release.Level) {
	if n.build == build {
		return
	}
	n.w.printf("member %d gets the build of level %v", n.id, build)
	n.build, n.bestBuild = build, max(build, n.bestBuild)
	n.crash()
	n.w.after(0, func() { n.w.revive(n) })
}

// upgraded reports whether a member has ever had the new build.
func (n *node) upgraded() bool { return n.bestBuild == newBuild }

// refused handles the error with which a process ends. The only valid reasons are builds that do not fit. The right
// one must then start from the same disk.
func (n *node) refused(err error) {
	if old, met := errors.AsType[*replica.OldReleaseError](err); met {
		n.metAncientBuild(old)
		return
	}
	if !errors.Is(err, release.ErrOther) || n.build == newBuild {
		n.w.fail("member %d ends: %v", n.id, err)
	}
	n.w.mark("roll-back refused")
	n.deploy(newBuild)
}

// checkLevel checks that the group has waited for the upgrade of every member, or of a majority for the floor.
func (w *group) checkLevel(level release.Level) {
	if level <= w.level {
		return
	}
	if w.level != 0 && w.check.highest > 1 && len(w.open) > 0 {
		w.mark("members: level raised with requests under way")
	}
	w.level, w.levelAt = level, w.check.through
	lacking := w.members(func(n *node) bool { return n.bestBuild < level && !n.givenUp })
	if len(lacking) > 0 && (level > release.Floor || 2*len(lacking) >= len(w.nodes)) {
		w.fail("the group has level %v, which member %d has never supported", level, lacking[0].id)
	}
}

// miscompute makes a member report other effects for its next slot, like a build with a
// bug. Its keys stay right, so all checks hold while it reloads its state.
func (w *group) miscompute(n *node) {
	if n.rep != nil && w.plan.size >= 3 && w.steward == nil && !w.miscomputed && n != w.values.keeper {
		w.printf("member %d computes another state", n.id)
		w.miscomputed, n.machine().deviation = true, 1
	}
}
