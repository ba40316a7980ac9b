package undo

import (
	"slices"

	"diskv/cmd/diskvctl/internal/undo/internal/jobs"
	"diskv/cmd/internal/history"
	"diskv/kv"
)

// A worker and a cleanup use the same commands: BullMQ finishes a job with LREM and DEL, and job.remove() discards one with them.
// So the commands do not tell work, but the way of the job does. A worker pops a job, passes it on, or removes it from the jobs in
// progress. A write that removes a waiting job together with its data is a loss. In doubt a write is no work, because the plan
// shows a selected write, and only counts a skipped one.

// manyJobs is the number of removed elements or keys from which on a write is a cleanup, and no work.
const manyJobs = 100

// handling is what a write has done to jobs.
type handling struct {
	takesFrom map[keyName]bool // the keys from which it has taken jobs as a worker
	feeds     []feed
}

func (h *handling) isWork() bool { return len(h.takesFrom) > 0 }

// traffic has the changes of a write that may concern jobs.
type traffic struct {
	removals []history.Change // of elements
	arrivals []history.Change // see gainsJobs
	pops     bool
	discards bool // it has deleted a key that is no lock
}

// trafficOf sorts the changes of a write. A flush or the deletion of many keys has no traffic.
func trafficOf(v *visit) (t traffic) {
	deleted := 0
	for c := range v.Changes() {
		if c.Deleted {
			deleted++
			t.discards = t.discards || !jobs.IsLock(string(c.Key))
		}
		if c.Flushed || deleted >= manyJobs {
			return traffic{}
		}
		t.pops = t.pops || c.Taken
		if c.Taken || c.Named {
			t.removals = append(t.removals, c)
		}
		if gainsJobs(&c) {
			t.arrivals = append(t.arrivals, c)
		}
	}
	return t
}

// gainsJobs reports whether a change may have put a job into a list or a sorted set.
func gainsJobs(c *history.Change) bool {
	return c.PushedLeft || c.PushedRight || c.After.Exists() && c.After.Type() == kv.TypeZSet && !c.Taken && !c.Named
}

// handlingOf finds out what a write has done to jobs, once for each visit.
func (f *workFilter) handlingOf(v *visit) (_ *handling, err error) {
	if v.handling == nil {
		v.handling, err = f.classify(v)
	}
	return v.handling, err
}

func (f *workFilter) classify(v *visit) (*handling, error) {
	t := trafficOf(v)
	if len(t.removals) == 0 {
		return new(handling), nil
	}
	h := &handling{takesFrom: map[keyName]bool{}}
	passesOn := len(t.arrivals) > 0
	if slices.ContainsFunc(v.commands(), isScript) { // it may return the jobs to its worker
		passesOn = !t.discards
	}
	left, named := stranded{}, 0
	for _, c := range t.removals {
		if c.Taken || passesOn || f.acknowledges(v, &c) {
			h.takesFrom[keyName{c.DB, string(c.Key)}] = true
		}
		if !c.Named {
			continue
		}
		removed, err := contentOnlyIn(c.Before, c.After, c.DB, c.Key)
		if err != nil {
			return nil, err
		}
		for _, hash := range removed {
			left[hash] = true
		}
		named += len(removed)
	}
	if named >= manyJobs {
		return new(handling), nil
	}
	return h, h.addFeeds(v, &t, left)
}

// addFeeds records the keys that have got jobs. left has the elements that the write has removed without a pop.
func (h *handling) addFeeds(v *visit, t *traffic, left stranded) error {
	for _, c := range t.arrivals {
		added, err := contentOnlyIn(c.After, c.Before, c.DB, c.Key)
		if err != nil {
			return err
		}
		fed := feed{groupKey: groupKey{v.group, keyName{c.DB, string(c.Key)}}}
		if !t.pops || c.Taken || slices.ContainsFunc(added, func(hash uint64) bool { return left[hash] }) {
			fed.mover = v.Client.String()
		}
		h.feeds = append(h.feeds, fed)
	}
	return nil
}

// acknowledges reports whether an LREM or ZREM has removed jobs in progress.
func (f *workFilter) acknowledges(v *visit, c *history.Change) bool {
	key := groupKey{v.group, keyName{c.DB, string(c.Key)}}
	for _, mover := range []string{"", v.Client.String()} {
		if since, fed := f.fed[feed{key, mover}]; fed && since.Compare(v.Position) < 0 {
			return true
		}
	}
	return jobs.ListsReservations(string(c.Key), c.Before)
}
