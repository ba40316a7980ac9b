package replica

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"time"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica/internal/logclock"
)

// levels holds the feature level of the group, and decides when the leader raises it.
//
// During an upgrade, members of two releases apply the same log. If the newer one used its new behaviour at
// once, their states would differ. So new behaviour waits for a level entry in the log. Each member announces
// the highest level that it supports in its reports, and the leader proposes that entry when all have
// supported it for the upgrade delay. Until then the group can be rolled back to the older release.
// Levels below the floor have their own rule, in floor.go.
type levels struct {
	opts    *Options
	self    *Identity
	clock   *logclock.Clock
	reports *reports
	out     *outbox

	floor  release.Level // the lowest at which this member serves
	group  release.Level // in force, by the log
	all    release.Level // supported by every member
	next   release.Level // all, but at most limit
	since  time.Duration // when the members first supported next
	finish time.Duration // up to this time the operator does not want to wait
	asked  time.Duration // when the leader last proposed to raise the level
	limit  release.Level // the highest that the rest of the cluster supports; 0: none

	inherited    bool          // release 0.1 was the last to run this member's log
	givenUp      paxos.Members // see giveUp
	awaitedUntil time.Duration // up to this time a sharded group counts as waiting in BeginAt
}

const (
	// levelFresh is the age up to which a report proves that a member still supports a level.
	levelFresh = 3 * memberReportInterval
	// levelRetry is the time between two proposals to raise the level.
	levelRetry = 5 * time.Second
	// finishPatience is the lifetime of an order to finish the upgrade. It outlasts the start
	// of a member, and must not end the roll-back of a later upgrade.
	finishPatience = 20 * time.Second
)

// Levels describes the feature level of a group.
type Levels struct {
	Group     release.Level   // in force
	Supported release.Level   // by every member; 0: not known
	Next      release.Level   // the next level; equal to Group if there is none
	Wait      time.Duration   // until the leader raises the level
	Members   []release.Level // the highest that each member supports; 0: not known
}

// wait returns the rest of the upgrade delay. A sharded group has none, because its
// shardmasters have waited for the whole cluster.
func (l *levels) wait(now time.Duration) time.Duration {
	if now < l.finish || l.limit != 0 && l.self.Service != paxos.ServiceShardmaster {
		return 0
	}
	return max(l.since+l.opts.UpgradeDelay-now, 0)
}

// set adopts a level from the log or from a snapshot.
func (l *levels) set(to release.Level) error {
	if to > l.opts.Level {
		return &release.LevelError{Group: to, Supported: l.opts.Level}
	}
	if to > l.group {
		if l.group != 0 {
			l.out.event("feature level raised", "from", l.group.String(), "to", to.String())
		}
		l.group = to
	}
	return nil
}

// survey finds the highest level that every member supports, which is 0 if a
// member has not reported yet. It reports whether all reports are recent.
func (l *levels) survey(now time.Duration, others paxos.Members, leading bool) (fresh bool) {
	l.all, fresh = l.opts.Level, true
	for id := range others.All() {
		report := &l.reports.of[id]
		if !report.known && l.givenUp.Has(id) && l.beginning(now, leading) {
			continue
		}
		l.all = min(l.all, release.Level(report.Level))
		fresh = fresh && now < report.at+levelFresh
	}
	if next := min(l.all, cmp.Or(l.limit, l.all)); next != l.next {
		l.next, l.since = next, now
	}
	return fresh
}

// riseDue reports whether a leader should propose the next level.
func (l *levels) riseDue(now time.Duration) bool {
	return l.next > l.group && l.wait(now) == 0 && (l.asked == 0 || now >= l.asked+levelRetry)
}

// Level returns the feature level of the group.
func (r *Replica) Level() release.Level { return r.levels.group }

// Levels returns the feature level of the group and of its members.
func (r *Replica) Levels() Levels {
	l := Levels{Group: r.levels.group, Supported: r.levels.all, Next: max(r.levels.next, r.levels.group), Members: make([]release.Level, r.Members().All().Span())}
	if l.Next > l.Group {
		l.Wait = r.levels.wait(r.now.Mono)
	}
	for i := range l.Members {
		l.Members[i] = release.Level(r.reports.of[i].Level)
	}
	return l
}

// FinishUpgrade makes the leader raise the level without the upgrade delay, if all members
// support it within 20 seconds. It reports false if this replica does not lead.
func (r *Replica) FinishUpgrade() bool {
	if r.leading {
		r.levels.finish = r.now.Mono + finishPatience
	}
	return r.leading
}

// LimitLevel sets the highest level that the rest of a sharded cluster supports.
func (r *Replica) LimitLevel(l release.Level) { r.levels.limit = l }

// tickLevels follows the members' reports, and raises the level when that is due.
func (r *Replica) tickLevels() {
	r.adaptElectionTimeout()
	l := &r.levels
	fresh := l.survey(r.now.Mono, r.others(), r.leading)
	switch {
	case l.unwritten():
		r.tickFounding()
	case l.belowFloor():
		r.riseToFloor()
	case l.awaitsFirstCommand():
		r.tickFounding()
	case r.leading && fresh && l.riseDue(r.now.Mono):
		r.proposeRise(l.next)
	}
}

// proposeRise proposes a level behind an empty batch. The batch dates the rise, so that a restore to an
// earlier moment has the old level. It also shows the state machine that the group is not new.
func (r *Replica) proposeRise(to release.Level) {
	r.proposeAtOnce(nil)
	r.proposeLevel(to)
}

func (r *Replica) proposeLevel(l release.Level) {
	if _, ok := r.core.Propose(paxos.KindLevel, binary.LittleEndian.AppendUint16(nil, uint16(l))); ok {
		r.levels.asked = r.now.Mono
	}
}

// ReadLevel reads the value of an entry of kind [paxos.KindLevel].
func ReadLevel(value []byte) (release.Level, error) {
	if len(value) != 2 {
		return 0, fmt.Errorf("feature level of %d bytes, want 2", len(value))
	}
	return release.Level(binary.LittleEndian.Uint16(value)), nil
}

// applyLevel applies an entry of kind [paxos.KindLevel]. The digest restarts, because each
// level may compute it in another way.
func (r *Replica) applyLevel(value []byte) error {
	l, err := ReadLevel(value)
	if err != nil {
		return err
	}
	if err := r.levels.set(l); err != nil {
		return err
	}
	if m := r.machine.levelled; m != nil {
		m.RaiseLevel(l)
	}
	r.digests.chain = firstDigest
	return nil
}
