package undo

import (
	"slices"

	"diskv/cmd/diskvctl/internal/undo/internal/jobs"
	"diskv/cmd/internal/history"
	"diskv/kv"
)

// A worker and a cleanup use the same commands: BullMQ finishes a job with LREM and DEL, and job.remove() discards one with them.
// So the commands do not tell work, but the way of the job does. A worker pops a job, passes it on, or removes it from the jobs in
// progress. A write that removes a waiting job together with its data is a loss. These are guesses, so the plan lists them.
// See kinds.go.

// manyJobs is the number of removed elements or keys from which on a write is a cleanup, and no work.
const manyJobs = 100

// handling is what a write has done to jobs.
type handling struct {
	isWork    bool
	takesFrom map[keyName]bool // the keys from which it has taken jobs as a worker
	feeds     []feed
}

// traffic has the changes of a write that may concern jobs.
type traffic struct {
	removals []history.Change // of elements
	arrivals []history.Change // see gainsJobs
	pops     bool
	discards bool // it has deleted a key that is neither a lock nor a batch
}

// trafficOf sorts the changes of a write. A flush or the deletion of many keys has no traffic.
func trafficOf(v *visit) (t traffic) {
	deleted := 0
	batches := batchFinder{visit: v}
	for c := range v.Changes() {
		batch := batches.isBatch(&c)
		c.Taken = c.Taken || batch
		if c.Deleted {
			deleted++
			t.discards = t.discards || !batch && !jobs.IsLock(string(c.Key))
		}
		if c.Flushed || deleted >= manyJobs {
			return traffic{}
		}
		t.pops = t.pops || c.Taken
		if c.Taken || c.Named || losesRange(&c) {
			t.removals = append(t.removals, c)
		}
		if gainsJobs(&c) {
			t.arrivals = append(t.arrivals, c)
		}
	}
	return t
}

// losesRange reports whether a change has removed a range of a list or a sorted set.
func losesRange(c *history.Change) bool {
	return c.Discarded && !c.Deleted && c.Before.Exists() && (c.Before.Type() == kv.TypeList || c.Before.Type() == kv.TypeZSet)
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
	arrived, err := t.arrived()
	if err != nil {
		return nil, err
	}
	h := &handling{takesFrom: map[keyName]bool{}}
	passesOn := len(t.arrivals) > 0
	if slices.ContainsFunc(v.commands(), isScript) { // it may return the jobs to its worker
		passesOn = !t.discards
	}
	waiting, named := map[keyName]bool{}, 0 // the keys that have got jobs without a pop, and the elements that are gone by name
	for _, c := range t.removals {
		name, moved := keyName{c.DB, string(c.Key)}, false
		if c.Named || !c.Taken && len(arrived) > 0 {
			removed, err := contentOnlyIn(c.Before, c.After, c.DB, c.Key)
			if err != nil {
				return nil, err
			}
			gone := arrived.follow(name, removed, waiting)
			moved = gone == 0 && len(removed) > 0 && !t.discards
			if c.Named {
				named += gone
			}
		}
		if c.Taken || moved || c.Named && (passesOn || f.acknowledges(v, &c)) {
			h.takesFrom[name] = true
			h.isWork = true
		}
	}
	if named >= manyJobs {
		return new(handling), nil
	}
	h.feeds = t.feeds(v, waiting)
	return h, nil
}

// destinations has the key in which each new element has arrived, by the hash of that element.
type destinations map[uint64]keyName

func (t *traffic) arrived() (destinations, error) {
	arrived := destinations{}
	for _, c := range t.arrivals {
		added, err := contentOnlyIn(c.After, c.Before, c.DB, c.Key)
		if err != nil {
			return nil, err
		}
		for _, hash := range added {
			arrived[hash] = keyName{c.DB, string(c.Key)}
		}
	}
	return arrived, nil
}

// follow adds the other keys in which the removed elements of a key have arrived to a set, and counts the elements that are gone.
func (d destinations) follow(from keyName, removed []uint64, reached map[keyName]bool) (gone int) {
	for _, hash := range removed {
		if to, found := d[hash]; found && to != from {
			reached[to] = true
		} else {
			gone++
		}
	}
	return gone
}

// feeds returns the keys that have got jobs. waiting has those that have got some without a pop.
func (t *traffic) feeds(v *visit, waiting map[keyName]bool) (feeds []feed) {
	for _, c := range t.arrivals {
		fed := feed{groupKey: groupKey{v.group, keyName{c.DB, string(c.Key)}}}
		if !t.pops || c.Taken || waiting[fed.keyName] {
			fed.mover = v.Client.String()
		}
		feeds = append(feeds, fed)
	}
	return feeds
}

// acknowledges reports whether an LREM or ZREM has removed jobs in progress.
func (f *workFilter) acknowledges(v *visit, c *history.Change) bool {
	if jobs.ListsReservations(string(c.Key), c.Before) {
		return true
	}
	key := groupKey{v.group, keyName{c.DB, string(c.Key)}}
	for _, mover := range []string{"", v.Client.String()} {
		if since, fed := f.fed[feed{key, mover}]; fed && since.Compare(v.Position) < 0 {
			return true
		}
	}
	return false
}
