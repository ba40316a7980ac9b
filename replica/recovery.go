package replica

import (
	"time"

	"diskv/paxos"
)

// recovery is the readmission of a replica that has lost its disk. It has forgotten its promises, so its vote
// could overrule a chosen slot. It catches up without voting, until the group has chosen its new incarnation;
// package paxos has that rule. The replica adds the order on its disk; see [Replica.readmitAfter].
type recovery struct {
	incarnation *paxos.Incarnation // incarnation with which the replica votes again
	sync        uint64             // makes the hard state with this incarnation durable
	lookAt      time.Duration
}

// waitLog paces the warnings of a replica that is not ready.
type waitLog struct {
	sayAt  time.Duration
	said   string // the last reason
	saidAt time.Duration
}

// A replica that cannot serve, or does not vote, reports the reason. It reports
// a new reason after reportInterval, and repeats the same one after
// repeatInterval.
const (
	firstReport    = 3 * time.Second // for a member that was never in a group
	reportInterval = 10 * time.Second
	repeatInterval = time.Hour
)

// due reports whether the replica should look for its reason now.
func (w *waitLog) due(now time.Duration, waits bool, phase Phase) bool {
	switch {
	case !waits:
		w.sayAt, w.said = now+reportInterval, ""
	case w.sayAt == 0 && (phase == PhaseForming || phase == PhaseRestored):
		w.sayAt = now + firstReport
	case w.sayAt == 0:
		w.sayAt = now + reportInterval
	case now >= w.sayAt:
		w.sayAt = now + reportInterval
		return true
	}
	return false
}

// say warns of a reason, unless it has done so lately.
func (w *waitLog) say(now time.Duration, why string, out *outbox) {
	if why != w.said || now >= w.saidAt+repeatInterval {
		w.said, w.saidAt = why, now
		out.Events = append(out.Events, Event{Text: why, Warn: true, Waiting: true})
	}
}

// readmitAfter stores the identity of a voter once the hard state of the
// readmission is durable. The order matters: first {promise, epoch} in the log,
// then IDENTITY, then the first vote.
func (r *Replica) readmitAfter(sync uint64) {
	if r.recovery.incarnation == nil || sync < r.recovery.sync || r.form.pending != nil {
		return
	}
	id := r.id
	id.Phase, id.Incarnation, id.Since = PhaseMember, *r.recovery.incarnation, r.Since()
	r.recovery.incarnation = nil
	r.form.store(&NewIdentity{Identity: id})
}

// tickRecovery asks the other members for their group while there is no leader.
// It also reports why this replica waits.
func (r *Replica) tickRecovery() {
	rc := &r.recovery
	if r.core != nil && r.id.Phase == PhaseRecovering && !r.hasLeader && r.now.Mono >= rc.lookAt {
		rc.lookAt = r.now.Mono + time.Second
		r.form.sayHello(r.others())
	}
	serving := r.core != nil && r.hasLeader && r.id.Phase == PhaseMember && !r.Founding() && !r.levels.mustRise()
	if r.waitLog.due(r.now.Mono, !serving && (r.shared() || r.core == nil), r.id.Phase) {
		_, why := r.Ready()
		r.waitLog.say(r.now.Mono, why, &r.out)
	}
}

// HasLostDisk reports whether this replica knows that it has lost its disk and
// is not readmitted yet.
func (r *Replica) HasLostDisk() bool { return r.form.lostDisk() }

// AcceptAll applies all accepted entries that are not known as chosen, and
// returns their number. It is for an operator's new group that begins with the
// state of one survivor. The caller uses it after the replay, instead of Start,
// and must not start the replica any more.
func (r *Replica) AcceptAll() (int, error) {
	r.core.AcceptAll()
	undecided := int(r.core.Commit() - r.core.Applied())
	return undecided, r.applyAll()
}
