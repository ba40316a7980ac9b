package replica

import (
	"math"
	"slices"
	"time"

	"diskv/internal/state/cold"
	"diskv/paxos"
	"diskv/replica/internal/fetch"
)

// coldReads is the stage of the queries that wait for the disk. A query that misses a value ends without an effect, and runs
// again when the value is there. It then sees a later state, which is as linearizable as the first. The later queries of its
// connection wait behind it, and their values are read together with its own.
//
// An entry that waits for the disk must not stop the reads of other keys. So while it waits, confirmed queries get their turn
// early, before their read index is applied. They run if no chosen slot up to that index touches their keys, and otherwise wait here.
// That needs neither a lease nor a clock, so it also holds without local reads.
type coldReads struct {
	fetcher *fetch.Fetcher
	runner  *runner
	waiting []*heldQueries
	due     []*heldQueries // go before all other queries, which may be later ones of their connections

	running  *Allowance    // of the query at the machine; nil: none
	begunAt  time.Duration // start of its run
	giveUpAt time.Duration // end of its brief pauses; 0: it has had none
	awaited  *fetch.Claim  // of its brief pause; nil: it is in none

	overtaking bool       // the next entry waits, so queries get their turn early
	chosen     footprints // of the slots that they overtake
}

// heldQueries has the waiting queries of one allowance, in order.
type heldQueries struct {
	allow   *Allowance
	queries []query
	resumed bool // the first query is taken out for its turn

	claim fetch.Claim
	needs []*cold.Fetch // gather for the claim

	// Of the first query.
	slot   paxos.Slot // must be applied first
	misses int
	since  time.Duration
}

// A script finds one undeclared key in each run, so its work would grow with their square. After some runs it therefore pauses for
// its values. A pause stops all other commands, so the run still ends if the disk takes long. The next run has the values so far.
const (
	// maxMisses is the number of runs after which a query pauses.
	maxMisses = 32
	// briefPause is the time for all pauses of a run. One that has computed for longer gets as much again, which bounds the repeated work.
	briefPause = 5 * time.Millisecond
	// maxKept bounds the bytes of those values. Beyond it, a query pauses for any time like a logged command, and keeps no further ones.
	maxKept = 4 * fetch.Window
)

// beginRun notes that the machine gets a query of an allowance.
func (c *coldReads) beginRun(a *Allowance) {
	c.running = a
	c.begunAt = c.fetcher.Now
	c.giveUpAt = 0
}

// heldFor returns the waiting queries of an allowance, which may be none so far.
func (c *coldReads) heldFor(a *Allowance) *heldQueries {
	if a.cold == nil {
		a.cold = &heldQueries{allow: a, since: c.fetcher.Now}
		c.waiting = append(c.waiting, a.cold)
	}
	return a.cold
}

// mustPause reports whether the running query has kept so many values that it waits for the next one like a logged command.
func (c *coldReads) mustPause(first *cold.Fetch) bool {
	h := c.running.cold
	if h == nil {
		return false
	}
	_, failed := h.claim.Failure(first.Ref)
	return !failed && h.misses >= maxMisses && h.claim.Bytes() >= maxKept
}

// miss takes the values that the running query lacks. It implements [cold.Await].
func (c *coldReads) miss(fetches []*cold.Fetch) error {
	h, first := c.heldFor(c.running), fetches[0]
	if failure, failed := h.claim.Failure(first.Ref); failed {
		if !failure.Lost {
			h.claim.Forget(first.Ref)
		}
		return c.fail(failure)
	}
	if h.misses >= maxMisses {
		return c.pauseBriefly(h, fetches)
	}
	if h.misses == 0 {
		c.fetcher.Release(&h.claim) // the values of earlier queries
	}
	h.misses++
	h.needs = append(h.needs, fetch.First(fetches, fetch.Portion)...)
	return cold.ErrLater
}

// pauseBriefly waits for values within the running query, and ends its run if they come late or fail.
func (c *coldReads) pauseBriefly(h *heldQueries, fetches []*cold.Fetch) error {
	now := c.fetcher.Now
	if c.giveUpAt == 0 {
		c.giveUpAt = now + max(briefPause, now-c.begunAt)
	}
	h.since = now // the timeout is for one value
	c.fetcher.Queue(&h.claim, fetches)
	c.awaited = &h.claim
	for c.pausesBriefly() && !c.runner.dropped {
		c.runner.pause()
	}
	c.awaited = nil
	switch _, failed := h.claim.Failure(fetches[0].Ref); {
	case c.runner.dropped:
		return cold.ErrDropped
	case failed || !h.claim.Ready():
		return cold.ErrLater
	}
	return nil
}

// pausesBriefly reports whether the running query is in a brief pause that goes on.
func (c *coldReads) pausesBriefly() bool {
	return c.awaited != nil && !c.awaited.Ready() && c.fetcher.Now < c.giveUpAt
}

// fail ends the running query for a damaged value. Unless that is lost, the query runs again, on the state that the peers have.
func (c *coldReads) fail(failure fetch.Failure) error {
	if failure.Lost {
		return failure.Err
	}
	c.heldFor(c.running).slot = failure.Newer
	return cold.ErrLater
}

// hold puts a query back that has had its turn. It gets the next one when its values are there, and a slot is applied.
func (c *coldReads) hold(q query, slot paxos.Slot) {
	h := c.heldFor(q.allow)
	h.queries = slices.Insert(h.queries, 0, q)
	h.slot = max(h.slot, slot)
	if h.resumed {
		h.resumed = false
		c.due = slices.Delete(c.due, 0, 1)
		c.waiting = append(c.waiting, h)
	}
}

// overtake raises the time of an early query to that of the slots which it overtakes. It returns false if one of these may touch the query.
func (c *coldReads) overtake(q *query, log heldLog, m *machine, offset int64) bool {
	if !q.allow.Local || q.allow.AllKeys || m.leasing == nil || upkeepTouches(m, q.bytes) {
		return false
	}
	path := c.chosen.path(paxos.ReadLease{Certain: c.fetcher.Applied, Last: q.after}, log, m.leasing, offset, q.bytes)
	q.at = max(q.at, c.chosen.latest)
	return path == ReadLocal
}

// upkeepTouches reports whether a slot may delete a key of a query, although none of its commands names that key.
func upkeepTouches(m *machine, query []byte) (touches bool) {
	m.leasing.Footprint(query, func(key []byte) { touches = touches || m.values.UpkeepDeletes(key) })
	return touches
}

// wake asks for the values that queries have missed, and gives a turn to those whose wait has ended.
func (c *coldReads) wake(m cold.Machine) {
	c.waiting = slices.DeleteFunc(c.waiting, func(h *heldQueries) bool {
		if len(h.queries) == 0 {
			return false // its query has paused on its way out of the machine
		}
		if len(h.needs) > 0 {
			c.fetcher.Queue(&h.claim, h.withDeclared(m))
			h.needs = nil
		}
		ready := h.claim.Ready() && h.slot <= c.fetcher.Applied
		if ready {
			c.due = append(c.due, h)
		}
		return ready
	})
}

// withDeclared returns the missed values, and those that the next queries declare. After a second miss the claim grows
// only for the first query.
func (h *heldQueries) withDeclared(m cold.Machine) []*cold.Fetch {
	all, room := h.needs, fetch.Portion
	for i := 0; i < len(h.queries) && room > 0 && (i == 0 || h.misses == 1); i++ {
		known := len(all)
		all = m.Needs(all, h.queries[i].bytes, room)
		for _, v := range all[known:] {
			room -= fetch.Cost(v)
		}
	}
	return all
}

// resume takes out the first query that is due. endTurn must follow its turn.
func (c *coldReads) resume() query {
	h := c.due[0]
	q := h.queries[0]
	h.queries = h.queries[1:]
	h.resumed = true
	return q
}

func (c *coldReads) endTurn() {
	if len(c.due) == 0 || !c.due[0].resumed {
		return // it is held again
	}
	h := c.due[0]
	h.resumed = false
	h.misses = 0
	h.since = c.fetcher.Now
	if len(h.queries) == 0 {
		c.due = slices.Delete(c.due, 0, 1)
		c.end(h)
	}
}

func (c *coldReads) end(h *heldQueries) {
	c.fetcher.Release(&h.claim)
	h.allow.cold = nil
}

// takeOlder removes the queries whose wait began before a time.
func (c *coldReads) takeOlder(limit time.Duration) (queries []query) {
	c.waiting = slices.DeleteFunc(c.waiting, func(h *heldQueries) bool {
		if h.since >= limit || h.allow == c.running {
			return false
		}
		queries = append(queries, h.queries...)
		c.end(h)
		return true
	})
	return queries
}

// takeAll removes all queries. None may be running.
func (c *coldReads) takeAll() []query {
	c.waiting = append(c.due, c.waiting...)
	c.due = nil
	return c.takeOlder(math.MaxInt64)
}

// refuseReady ends the queries that wait for a machine which is gone for long.
func (rs *reads) refuseReady() {
	for len(rs.parked) > 0 {
		rs.refuse(rs.unpark())
	}
	rs.refuse(rs.ready.queue)
	rs.ready = readyReads{}
}
