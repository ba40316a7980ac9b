package sim

import (
	"errors"
	"time"

	"diskv/internal/release"
	"diskv/replica"
)

// The feature levels of the two builds that members run.
const (
	oldBuild = release.First
	newBuild = release.First + 1
)

// drawOptions returns the options of a member's next process.
func (n *node) drawOptions() replica.Options {
	common := n.w.plan.replica
	o := common
	if n.suffers(n.w.plan.ownOptions) {
		n.w.mark("member with options of its own")
		o = newPlan(n.dice).replica
		o.Heartbeat, o.MaxQueueBytes = common.Heartbeat, common.MaxQueueBytes // these must fit the others
		o.ElectionTimeout = n.dice.between(common.ElectionTimeout, 2*common.ElectionTimeout)
	}
	o.Level = n.build
	return o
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
	n.build, n.upgraded = build, true
	n.crash()
	n.w.after(0, func() { n.w.revive(n) })
}

// refused handles the error with which a process ends. The only valid reason is an old
// build. The new one must then start from the same disk.
func (n *node) refused(err error) {
	if !errors.Is(err, release.ErrOther) || n.build != oldBuild {
		n.w.fail("member %d ends: %v", n.id, err)
	}
	n.w.mark("roll-back refused")
	n.deploy(newBuild)
}

// checkLevel checks that the group has waited for the upgrade of every member.
func (w *group) checkLevel(level release.Level) {
	for _, n := range w.nodes {
		if level != oldBuild && !n.upgraded {
			w.fail("the group has level %v, which member %d has never supported", level, n.id)
		}
	}
}

// miscompute makes a member report other effects for its next slot, like a build with a
// bug. Its keys stay right, so all checks hold while it reloads its state.
func (w *group) miscompute(n *node) {
	if n.rep != nil && w.plan.size >= 3 && !w.miscomputed {
		w.printf("member %d computes another state", n.id)
		w.miscomputed, n.machine().deviation = true, 1
	}
}
