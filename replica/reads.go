package replica

import (
	"cmp"
	"math"
	"slices"
	"time"

	"diskv/paxos"
	"diskv/replica/internal/reuse"
)

// reads holds the queries that have no answer yet.
//
// A read must see every write that was acknowledged before it arrived. A member cannot tell that from its own
// state: it may lag, or it may have been deposed without knowing. A slot in the log for each read would cost
// a sync. So a read gets a read index instead, as in Raft: a slot that a majority has confirmed, after the
// read's arrival, to cover all chosen ones. The read runs once that slot is applied.
//
//	leader    waits for a majority's confirmation ---+
//	follower  waits for the leader's read index -----+--> ready --> machine --> reply
//	a stale read needs no index ---------------------+      ^          |
//	a leased one begins at the top if in doubt ------+      +----------+  timeEntry, parked, or cold
//
// Each way to a read index is a stage of its own, which sets query.at and query.after, and passes the
// query on to ready. The stages know neither the machine nor the replica.
type reads struct {
	out       *outbox
	leader    leaderReads
	follower  followerReads
	leased    leasedReads
	ready     readyReads
	timeEntry timeEntry
	cold      coldReads
	parked    []*Allowance // whose queries wait for room in the shared allowance

	behindWrites []behindWrites // the oldest first; they precede all stages
}

// query is a read that waits.
type query struct {
	token     Token
	bytes     []byte
	since     time.Duration
	allow     *Allowance
	at        int64      // time of the answer; zero until confirmed
	after     paxos.Slot // entries up to this slot have their turn first
	stale     bool       // needs no confirmation
	leased    bool       // the lease has to confirm it at its turn
	atIsBound bool       // at is only an upper bound
	early     bool       // its read index is after, and may not be applied at its turn
	// request is the first ReadRequest of a follower that was sent after the query arrived.
	request uint64
}

// timeEntry holds the queries that have met a key whose deadline lies between log time and the present. Only
// the log may expire a key, or another member could still show it. So they wait for a slot with a later time.
type timeEntry struct {
	held   []query
	wanted bool       // the leader must propose such a slot
	slot   paxos.Slot // that held waits for; zero if none
}

// request asks for a time entry, unless one is under way.
func (t *timeEntry) request() { t.wanted = t.wanted || t.slot == 0 }

// hold keeps a query until the next time entry, and asks for one unless it is under way.
func (t *timeEntry) hold(q *query) {
	q.allow.held = true
	t.held = append(t.held, *q)
	t.wanted = t.slot == 0
}

func newReads(out *outbox) reads {
	return reads{out: out, leader: leaderReads{rounds: make(map[uint64][]query), requests: make(map[uint64]readIndexRequest)}}
}

// ask passes a query to the stage that asks other members.
func (rs *reads) ask(q query, why ReadPath, leading bool) {
	q.allow.asks = true
	if q.allow.Local {
		rs.leased.counts[why]++
	}
	q.at = 0
	q.leased = false
	q.atIsBound = false
	if leading {
		rs.leader.add(q)
	} else {
		rs.follower.add(q)
	}
}

// release gives a turn to the queries whose time entry or read index is applied. For overtaking queries it need only be chosen.
func (rs *reads) release(applied, commit paxos.Slot) {
	if t := &rs.timeEntry; t.slot != 0 && t.slot <= applied {
		for _, q := range t.held {
			q.allow.held = false
		}
		rs.ready.putBack(t.held)
		t.held, t.slot = nil, 0
	}
	f, n := &rs.follower, 0
	reached := applied
	if rs.cold.overtaking {
		reached = commit
	}
	for n < len(f.indexed) && f.indexed[n].after <= reached {
		f.indexed[n].early = rs.cold.overtaking
		n++
	}
	if n > 0 {
		rs.ready.add(f.indexed[:n]...)
		f.indexed = reuse.DropFirst(f.indexed, n)
	}
}

// runnable reports whether a query waits only for the machine.
func (rs *reads) runnable() bool {
	return len(rs.ready.queue) > 0 || len(rs.cold.due) > 0 || rs.unparks()
}

// needTicks reports whether a query waits for something that no input announces.
func (rs *reads) needTicks() bool {
	return len(rs.follower.waiting) > 0 || len(rs.parked) > 0 || len(rs.behindWrites) > 0 || rs.timeEntry.wanted || rs.cold.awaited != nil
}

// finish takes the machine's results for a query. It keeps a query that needs a time entry or room for
// its reply. used reports whether the reply has left.
func (rs *reads) finish(q *query, reply []byte, long LongRead, ok bool) (used bool) {
	switch a := q.allow; {
	case !ok:
		rs.timeEntry.hold(q)
	case long != nil && a.hasRoom(LongReadBytes):
		a.take(LongReadBytes)
		a.Bytes = 0
		a.Begun = long
		rs.out.reply(q.token, Done, nil)
		return false
	case long == nil && len(reply) == 0 && a.Tentative:
		a.Bytes = 0
		rs.out.reply(q.token, Declined, nil)
	case long == nil && a.hasRoom(len(reply)):
		a.take(len(reply))
		rs.out.reply(q.token, Done, reply[:len(reply):len(reply)])
		return true
	case a.taken: // the earlier replies must leave to make room
		a.Bytes = 0
		rs.out.reply(q.token, Deferred, nil)
	default:
		a.parked = []query{*q}
		rs.parked = append(rs.parked, a)
	}
	if long != nil { // it begins again when there is room
		long.Close()
	}
	return false
}

// unparks reports whether there is room for the reply to a parked query.
func (rs *reads) unparks() bool { return len(rs.parked) > 0 && !rs.parked[0].Shared.spent() }

// unpark returns the parked queries that are due first. Room is scarce, so their
// allowance shrinks to one reply.
func (rs *reads) unpark() []query {
	a := slices.MinFunc(rs.parked, func(a, b *Allowance) int { return cmp.Compare(a.due(), b.due()) })
	i, queries := slices.Index(rs.parked, a), a.parked
	rs.parked = slices.Delete(rs.parked, i, i+1)
	a.parked = nil
	a.Bytes = 1
	return queries
}

// timeProposed takes the slot of the wanted time entry, or the news that there is none.
func (rs *reads) timeProposed(slot paxos.Slot, ok bool) {
	rs.timeEntry.wanted = false
	if ok {
		rs.timeEntry.slot = slot
	} else {
		rs.refuseHeld()
	}
}

// refuseHeld ends the queries that wait for a time entry.
func (rs *reads) refuseHeld() {
	rs.refuse(rs.timeEntry.held)
	rs.timeEntry.held = nil
}

// refuse ends queries without an answer. Later ones no longer wait for them.
func (rs *reads) refuse(qs []query) {
	for _, q := range qs {
		q.allow.held = false
		rs.out.reply(q.token, NotLeader, nil)
	}
}

// lead lets a new leader confirm the reads that it took as a follower. It wants a time entry
// if one of these needs it, or if the caller does.
func (rs *reads) lead(wantTime bool) {
	f, t := &rs.follower, &rs.timeEntry
	rs.leader.next = slices.Concat(rs.leader.next, f.indexed, f.waiting)
	f.waiting, f.indexed = nil, nil
	rs.leased.settled = 0
	t.slot, t.wanted = 0, wantTime || len(t.held) > 0
}

// stepDown refuses the linearizable queries, because this replica no longer leads.
// The outcome of a confirmation under way refuses its own queries.
func (rs *reads) stepDown() {
	rs.refuse(rs.cold.takeOlder(math.MaxInt64))
	rs.refuse(rs.leader.next)
	rs.refuse(rs.timeEntry.held)
	refused := func(q query) bool {
		if !q.stale {
			rs.out.reply(q.token, NotLeader, nil)
		}
		return !q.stale
	}
	rs.parked = slices.DeleteFunc(rs.parked, func(a *Allowance) bool {
		a.parked = slices.DeleteFunc(a.parked, refused)
		return len(a.parked) == 0
	})
	rs.ready.queue = slices.DeleteFunc(rs.ready.queue, refused)
	rs.leader.next = nil
	rs.leader.confirmed = nil
	rs.timeEntry = timeEntry{}
}

// readyReads is the queue of the queries that wait for their turn at the machine.
type readyReads struct {
	queue    []query
	backing  []query  // array of queue, reused when that is empty
	loaded   int      // the machine has prefetched for so many of the next queries
	upcoming [][]byte // memory for the argument of Prefetch
}

func (rr *readyReads) add(qs ...query) { rr.queue = append(rr.queue, qs...) }

// putBack gives the next turn to queries that have had one before.
func (rr *readyReads) putBack(qs []query) { rr.queue = slices.Insert(rr.queue, 0, qs...) }

// precedes reports whether there is a query that goes before the entry of slot next; 0 means no entry.
func (rr *readyReads) precedes(next paxos.Slot) bool {
	return len(rr.queue) > 0 && (next == 0 || next > rr.queue[0].after)
}

// take removes the first query.
func (rr *readyReads) take() query {
	if !reuse.SameArray(rr.queue, rr.backing) {
		rr.backing = rr.queue[:0]
	}
	q := rr.queue[0]
	rr.queue[0] = query{}
	rr.queue = rr.queue[1:]
	if len(rr.queue) == 0 {
		rr.backing = reuse.Emptied(rr.backing)
		rr.queue, rr.loaded = rr.backing, 0
	}
	return q
}

// prefetch precedes each take. It announces the queries to the machine in groups. p may be nil.
func (rr *readyReads) prefetch(p Prefetcher) {
	if rr.loaded > 0 {
		rr.loaded--
		return
	}
	if p == nil || len(rr.queue) < 2 {
		return
	}
	for i := range min(prefetched, len(rr.queue)) {
		rr.upcoming = append(rr.upcoming, rr.queue[i].bytes)
	}
	p.Prefetch(rr.upcoming)
	rr.loaded, rr.upcoming = len(rr.upcoming)-1, reuse.Emptied(rr.upcoming)
}
