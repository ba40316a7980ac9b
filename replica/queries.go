package replica

import (
	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica/internal/reuse"
)

// This file connects the type reads with the driver, the core and the machine.

// Read requests a linearizable answer to a query. The caller must not change
// the query afterwards.
func (r *Replica) Read(t Token, q []byte) { r.ReadWithin(t, q, &Allowance{Bytes: 1}) }

// ReadWithin is Read with a limit on the memory for replies, which several
// queries may share. The reply that exceeds the limit is still given. All
// queries after it are Deferred, so the deferred queries are always the last.
func (r *Replica) ReadWithin(t Token, q []byte, allow *Allowance) {
	if r.values.groupDown {
		r.out.reply(t, NoLeader, nil)
		return
	}
	if !r.leading || r.suspect() {
		r.out.reply(t, NotLeader, nil)
		return
	}
	r.admitRead(query{token: t, bytes: q, since: r.now.Mono, allow: allow})
}

// admitRead chooses the stage of a linearizable read. The lease is checked at the read's turn, after
// the chosen slots that this member can apply.
func (r *Replica) admitRead(q query) {
	a := q.allow
	if a.Refusals && !a.inTurn {
		if held := r.holdBehindWrites(q); held {
			return
		}
	}
	switch {
	case a.leased:
	case r.core.SoleVoter():
		r.reads.ask(q, ReadLocal, r.leading) // it is its own quorum
		return
	case !a.Local || !r.machine.localReads() || r.levels.belowFloor():
		r.reads.ask(q, ReadLeasesOff, r.leading)
		return
	default:
		r.core.WantLease()
		if _, ok := r.core.ReadLease(); !ok || a.asks {
			r.reads.ask(q, ReadNoLease, r.leading)
			return
		}
	}
	a.leased = true
	q.leased = true
	q.after = r.core.Commit()
	r.reads.ready.add(q)
}

// confirmByLease gives a query its time, if the member's lease covers it. The driver has read the clock after
// the query's arrival.
func (r *Replica) confirmByLease(q *query) ReadPath {
	l, ok := r.core.ReadLease()
	if !ok || !r.machine.localReads() || !r.Serves() || r.suspect() || r.values.groupDown {
		return ReadNoLease
	}
	q.at, q.atIsBound = l.LatestTime, !r.leading
	if r.leading {
		q.at = r.time()
	}
	if q.allow.AllKeys && l.Certain < l.Last {
		return ReadUnnamedKeys
	}
	return r.reads.leased.pending.path(l, r.core, r.machine.leasing, r.clock.Offset(), q.bytes)
}

// lending returns the facts of a leader about leases.
func (r *Replica) lending() paxos.Lending {
	settled := r.reads.leased.settle(r.intake.dispatcher, r.core.Applied(), r.core.Held(r.id.Index))
	return paxos.Lending{On: r.machine.localReads() && !r.suspect() && !r.clock.Doubts(), Settled: settled, Time: r.time(), EarlyReads: r.reads.cold.overtaking}
}

// RetireLease prepares the end of the process: it gives up its read lease for good, so that no write waits for it.
func (r *Replica) RetireLease() {
	if r.core != nil {
		r.core.RetireLease()
	}
}

// Suspended reports that the monotonic clock may have stood still, as during a suspend of the machine. The
// driver must call it before the next Output.
func (r *Replica) Suspended() {
	if r.core != nil {
		r.core.Suspended()
	}
}

// ReadStale is ReadWithin for the applied state of this replica, which may lag
// behind the leader's. Expiry follows the log time of the last applied slot.
//
// The outcome is NotLeader if this replica follows no leader, has not recovered
// from the loss of its disk, is replacing a wrong state, or is below the floor.
func (r *Replica) ReadStale(t Token, q []byte, allow *Allowance) {
	if r.core == nil || r.HasLostDisk() || !r.hasLeader || r.suspect() || r.levels.belowFloor() {
		r.out.reply(t, NotLeader, nil)
		return
	}
	r.reads.ready.add(query{token: t, bytes: q, allow: allow, after: r.core.Commit(), stale: true})
}

// ReadHere is [Replica.ReadWithin] for any member that [Replica.Serves]. After NotLeader the
// caller may try again.
func (r *Replica) ReadHere(t Token, q []byte, allow *Allowance) {
	if r.leading || r.values.groupDown || !r.Serves() {
		r.ReadWithin(t, q, allow)
		return
	}
	r.admitRead(query{token: t, bytes: q, since: r.now.Mono, allow: allow})
}

// onReadRequest confirms the leadership for a follower's reads.
func (r *Replica) onReadRequest(e paxos.Envelope, m paxos.ReadRequest) {
	if !r.leading || m.Ballot != r.core.Promised() {
		return
	}
	index, confirmed := r.core.ConfirmedRead(e, m)
	q := readIndexRequest{ReadRequest: m, from: e.From, index: index}
	r.updateRole() // the sender's vector may end the leadership
	switch l := &r.reads.leader; {
	case confirmed:
		l.confirmed = append(l.confirmed, q)
	case r.leading:
		r.core.Read(l.confirmRequest(q))
	}
}

// answerReadIndexRequests sends the indexes of confirmed requests. It runs before the turn's work, when
// the dispatcher has seen all applied slots.
//
// A read must not show an element that belongs to a blocked client. So while attempts are due,
// the index is a mark that follows them in the log. A mark also advances log time.
func (r *Replica) answerReadIndexRequests() {
	if r.clock.Doubts() {
		return
	}
	l := &r.reads.leader
	var waiters, due bool
	if d := r.intake.dispatcher; d != nil && len(l.confirmed) > 0 {
		waiters, due = d.Waiting()
	}
	n := 0
	for ; n < len(l.confirmed) && (!waiters || l.confirmed[n].index <= r.core.Applied()); n++ {
		if q := l.confirmed[n]; q.Settle || due {
			r.Propose(q, origin.Head{Kind: origin.Mark}.Append(nil, nil))
		} else {
			r.sendReadIndex(q, q.index)
		}
	}
	l.confirmed = reuse.DropFirst(l.confirmed, n)
}

func (r *Replica) sendReadIndex(q readIndexRequest, index paxos.Slot) {
	r.core.Announce(q.from, index)
	r.core.Serving(q.from)
	r.out.send(q.from, paxos.ReadIndex{ReadRequest: q.ReadRequest, Slot: index, Time: r.time()})
}

// tickReads ends the reads that this follower cannot answer any more, or not in time.
func (r *Replica) tickReads() {
	switch limit, impatient := r.patienceEnd(); {
	case !r.Serves():
		r.reads.refuseHeld()
		r.reads.refuse(r.reads.cold.takeOlder(r.now.Mono - r.opts.electionTimeout()))
		r.reads.expireAtFollower(r.now.Mono+1, NotLeader)
	case impatient:
		r.reads.expireAtFollower(limit, NoLeader)
	}
}

// answerNext gives the next queries their turn, unless they have to wait for the entry of
// slot next; 0 means no entry. It reports whether there was such a query.
func (r *Replica) answerNext(next paxos.Slot) bool {
	rs := &r.reads
	if len(rs.cold.due) > 0 {
		r.answer(rs.cold.resume())
		rs.cold.endTurn()
		return true
	}
	if rs.cold.overtaking {
		next = 0
	}
	if rs.unparks() {
		for _, q := range rs.unpark() {
			r.answer(q)
		}
		return true
	}
	answered := false
	for r.exec.left > 0 && rs.ready.precedes(next) { // a pause ends the turn
		rs.ready.prefetch(r.machine.prefetcher)
		r.answer(rs.ready.take())
		answered = true
	}
	return answered
}

// answer gives a query its turn. The query gets its reply, or goes to where its first obstacle is removed.
func (r *Replica) answer(q query) {
	q.since = r.now.Mono // the wait for a turn does not count toward the timeout
	found := r.checkQuery(&q)
	if found.kind == noObstacle {
		found = r.runQuery(&q)
	}
	switch found.kind {
	case noObstacle:
	case machineDropped:
		r.runner.unasked = append(r.runner.unasked, q)
	default:
		r.reads.divert(&q, found, r.leading)
	}
}

// checkQuery sets the time of a leased or an early query, and returns the first obstacle to its run.
func (r *Replica) checkQuery(q *query) obstacle {
	if r.runner.dropped {
		return obstacle{kind: machineDropped}
	}
	if q.leased && q.allow.asks {
		return obstacle{needsReadIndex, ReadBehindAnother}
	}
	if kind := q.allow.queueObstacle(); kind != noObstacle {
		return obstacle{kind: kind}
	}
	if q.leased {
		if path := r.confirmByLease(q); path != ReadLocal {
			return obstacle{needsReadIndex, path}
		}
	}
	if q.early && q.after > r.core.Applied() {
		if untouched := r.reads.cold.overtake(q, r.core, &r.machine, r.clock.Offset()); !untouched {
			return obstacle{kind: needsSlots}
		}
	}
	return obstacle{}
}

// runQuery runs a query on the machine, and passes the results on, unless the run meets an obstacle.
func (r *Replica) runQuery(q *query) obstacle {
	room, before := r.arena.roomFor(q.allow), r.machine.Work()
	dst := (*room)[len(*room):]
	reply, long, ok := r.askMachine(dst, q)
	if goOn := r.runner.returned(); !goOn {
		return obstacle{kind: machineDropped}
	}
	work := r.machine.Work() - before
	r.exec.charge(work)
	if work >= leastMetered {
		reportWork(q.token, work)
	}
	if !ok && r.values.postponed() {
		return obstacle{kind: needsValue}
	}
	if q.atIsBound && !ok {
		return obstacle{needsReadIndex, ReadTimeInDoubt}
	}
	if q.leased {
		q.leased = false
		r.reads.leased.counts[ReadLocal]++
	}
	used := r.reads.finish(q, reply, long, ok)
	if used && cap(reply) == cap(dst) { // otherwise the reply has its own memory
		*room = reply[len(reply):]
	}
	return obstacle{}
}

// askMachine calls the machine. Meanwhile the query is on record as running, because the call may pause or miss a value.
func (r *Replica) askMachine(dst []byte, q *query) (reply []byte, long LongRead, ok bool) {
	r.reads.cold.beginRun(q.allow)
	if tracer := r.machine.tracer; tracer != nil {
		tracer.Executing(driverToken(q.token))
	}
	r.runner.asking = q.token
	reply, long, ok = r.queryMachine(dst, q)
	r.runner.asking = nil
	r.reads.cold.running = nil
	return reply, long, ok
}

// proposeTime proposes an empty batch if one is needed, so that log time
// catches up with the leader's clock. It reports whether it proposed one.
func (r *Replica) proposeTime() bool {
	if !r.reads.timeEntry.wanted || !r.leading || r.awaitsLevel() || r.clock.Doubts() {
		return false
	}
	slot, ok := r.proposeBatch(nil)
	r.reads.timeProposed(slot, ok)
	return ok
}

// queryMachine appends the reply of a query to dst, or begins a long read if that is allowed.
func (r *Replica) queryMachine(dst []byte, q *query) (reply []byte, long LongRead, ok bool) {
	now := max(q.at, r.clock.Applied())
	if r.machine.querying == nil {
		reply, ok = r.machine.Query(dst, now, q.bytes)
		return reply, nil, ok
	}
	terms := QueryTerms{Long: q.allow.Long, TimeIsBound: q.atIsBound, AtReplica: q.allow.Redirects && !r.leading, MayRefuse: q.allow.Refusals}
	if terms.MayRefuse {
		terms.NextLimit = r.memory.nextBatchLimit(r.Members())
	}
	return r.machine.querying.QueryOn(terms, dst, now, q.bytes)
}
