package sim

import (
	"slices"
	"time"

	"diskv/replica"
)

// longScripts are the ambushes of runs with long commands.
var longScripts = []func(*scene){
	(*scene).faultMeetsLongCommand,
	(*scene).faultMeetsLongCommand,
	(*scene).snapshotEndsLongCommand,
	(*scene).snapshotEndsLongCommand,
	(*scene).snapshotCoversStall,
	(*scene).scriptOverrunsOften,
}

// longWrite draws a write whose work is a multiple of the limit.
func (w *group) longWrite(limits float64) *operation {
	for {
		op := &operation{key: w.drawKey(w.long.dice).name}
		op.drawVerb(w.long.dice)
		if op.reads() || !op.canBeLong() || op.key[0] == keyList {
			continue
		}
		w.drawValue(op, w.long.dice)
		w.record(op)
		w.lengthen(op, limits)
		return op
	}
}

// sendLong sends a pipeline with a long write in its middle, and returns that write.
func (s *scene) sendLong(n *node, limits float64) *operation {
	long := s.longWrite(limits)
	s.send(n, slices.Concat(s.writes(), []*operation{long}, s.writes())...)
	return long
}

// faultMeetsLongCommand injects a fault while a member is in the middle of a long command, and
// requests wait behind it.
func (s *scene) faultMeetsLongCommand() {
	if t := s.block(s.anyMember()); t != nil {
		s.after(s.soon(), func() { s.send(s.anyMember(), s.jobsFor(t, 0)...) })
	}
	s.sendLong(s.anyMember(), 0.6+s.dice.Float64())
	s.loadAll()
	victim := s.anyMember()
	if !s.runUntil(2*s.timeout, victim.inLongCommand) {
		return
	}
	s.loadAll()
	s.sleep(s.dice.between(0, s.timeout))
	switch s.dice.IntN(5) {
	case 0:
		s.restart(victim)
	case 1:
		s.pause(victim)
	case 2:
		s.mark("members: snapshot requested during a long command")
		victim.put(func(r *replica.Replica) { r.TakeSnapshot() })
	default:
		s.fault(sudden[s.dice.IntN(len(sudden))])
	}
	s.loadAll()
	s.runUntil(8*s.timeout, func() bool { return len(s.open) == 0 })
}

// snapshotEndsLongCommand keeps a follower in a long command, until the leader has dropped the
// following slots. The leader's snapshot then replaces a half changed state.
func (s *scene) snapshotEndsLongCommand() {
	f := s.followers[0]
	if len(s.nodes) < 3 {
		return
	}
	s.crawling = f
	s.sendLong(f, 0.6+s.dice.Float64())
	if !s.runUntil(2*s.timeout, f.inLongCommand) {
		return
	}
	s.deaf[f.id] = true
	s.runUntil(8*s.timeout, func() bool { return !s.leader.inLongCommand() })
	s.coverBySnapshot()
	s.deaf[f.id] = false
	s.runUntil(4*s.timeout, func() bool { return !f.inLongCommand() })
}

// snapshotCoversStall lets a follower hear nothing while its pipeline stalls the store. It must
// find the replies in a snapshot, and also the penalty of the script.
func (s *scene) snapshotCoversStall() {
	f := s.followers[0]
	if len(s.nodes) < 3 || !s.run(f, s.writes()...) {
		return
	}
	s.deaf[f.id] = true
	first := s.sendLong(f, 1.2)
	if !s.runUntil(2*s.timeout, s.leader.inLongCommand) {
		return
	}
	s.leader.put(func(r *replica.Replica) { r.TakeSnapshot() })
	s.runUntil(8*s.timeout, func() bool { return !s.leader.inLongCommand() })
	s.coverBySnapshot()
	s.deaf[f.id] = false
	s.runUntil(2*s.timeout, f.serves)
	s.sendLong(s.anyMember(), 0.8).script = first.script
	s.runUntil(8*s.timeout, func() bool { return len(s.open) == 0 })
}

// scriptOverrunsOften sends a script over the limit until it has its strikes and once more, and restarts a member meanwhile. All must
// agree on the penalty.
func (s *scene) scriptOverrunsOften() {
	n := s.anyMember()
	first := s.longWrite(1.2)
	calls := []*operation{first, s.longWrite(1.2), s.longWrite(1.2), s.longWrite(1.2)}
	for _, op := range calls {
		op.script = first.script
	}
	p := s.send(n, calls...)
	s.runUntil(8*s.timeout, func() bool { return first.request.slot != 0 })
	if other := s.followers[0]; other != n {
		s.restart(other)
	}
	s.runUntil(24*s.timeout, func() bool { return p.left == 0 })
}

// runLongCommandAlone sends a long command to a group that has recovered, and requests behind it to
// all members. The command may outlast the timeout of requests. Still the leader must stay, and
// each request must get its result.
func (w *group) runLongCommandAlone() {
	leader, d := w.leader(), w.long.dice
	if !w.check.limited() || w.miscomputed || slices.ContainsFunc(w.nodes, func(n *node) bool { return !n.serves() }) {
		return
	}
	ballot, began := leader.ballot, w.now
	w.long.alone, w.long.timeouts = true, 4+20*d.Float64()
	if d.chance(0.3) {
		w.congest(time.Duration(w.long.timeouts) * w.plan.replica.ElectionTimeout / 2)
	}
	write := func() *operation { return w.plainPut(w.keyOf(keyRegister)) }
	requests := w.pipeline(w.anyMember(), []*operation{write(), w.longWrite(0.6 + d.Float64()), write()}, nil).requests
	for _, pause := range []time.Duration{0, w.soon()} {
		w.sleep(pause)
		for _, n := range w.nodes {
			requests = append(requests, w.pipeline(n, []*operation{write()}, nil).requests...)
			requests = append(requests, w.pipeline(n, []*operation{w.plainRead(w.keyOf(keyRegister))}, nil).requests...)
		}
	}
	limit := maxFinal + time.Duration(w.long.timeouts)*2*w.plan.replica.ElectionTimeout
	if !w.runUntil(limit, func() bool { return len(w.open) == 0 && w.whole() }) {
		w.fail("%v after a long command without faults: %s", limit, w.world.state())
	}
	w.long.alone = false
	if now := w.leader().ballot; now != ballot {
		w.fail("a long command without faults has caused an election: ballot %v follows %v", now, ballot)
	}
	for _, q := range requests {
		// A slow follower may need a snapshot after the command. diskvd forwards while a member lags.
		lags := q.outcome == replica.NotLeader && q.at != leader && max(q.at.congested, q.at.installed) > began
		// If that snapshot does not fit on its disk, it starts anew, which closes its connections. A request may time out
		// before that, while the member waits for the group's permission.
		disconnected := (q.outcome == 0 || q.outcome == replica.Unknown) && q.at != leader && q.at.madeRoom > began
		if q.outcome != replica.Done && q.outcome != replica.Overloaded && !lags && !disconnected {
			w.fail("member %d answers %v with the outcome %d, because of a long command", q.at.id, q.op, q.outcome)
		}
	}
	for _, n := range w.nodes {
		n.congested = 0
	}
	if w.now-began > 2*w.plan.replica.RequestTimeout {
		w.mark("members: requests outlast their timeout behind a long command")
	}
}
