package undo

import (
	"fmt"
	"slices"

	"diskv/cmd/diskvctl/internal/undo/internal/jobs"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/kv"
	"diskv/shard"
)

// A worker removes things too: it pops a job, and deletes its lock. A search for the losses of the last minutes would take all
// that back, and finished jobs would run again. So such a search skips work, which then counts as a later write. A selection
// that names a write or its author gets what it names, and a plain range remains a rollback.

// manyJobs is the number of removed elements or keys from which on a write is a cleanup, and no work.
const manyJobs = 100

// workFilter keeps the work of workers out of a selection.
type workFilter struct {
	skips   bool
	fed     map[groupKey]history.Position // the first work that has added to a key, such as a list of jobs in progress
	skipped int
	first   *Write // of the skipped ones
}

type groupKey struct {
	group shard.GroupID
	keyName
}

func newWorkFilter(o *Options) workFilter {
	s := o.Selection
	named := len(s.Slots)+len(s.Clients)+len(s.By) > 0
	return workFilter{skips: (o.Merge || s.SeeksRemovals()) && !named, fed: map[groupKey]history.Position{}}
}

// skipWork takes a selected write out of the selection if it is work. Only the first reading counts it.
func (p *plan) skipWork(v *visit, selecting bool) error {
	f := &p.work
	if !f.skips || !v.selected || !v.byClient() {
		return nil
	}
	work, err := f.isWork(v)
	if !work {
		return err
	}
	v.selected = false
	if !selecting {
		return nil
	}
	for c := range v.Changes() {
		key := groupKey{v.group, keyName{c.DB, string(c.Key)}}
		if _, known := f.fed[key]; !known && gainsJobs(&c) {
			f.fed[key] = v.Position
		}
	}
	for range v.Selected(p.selection) {
		f.skipped++
		if f.first == nil {
			f.first = v.described()
		}
		break
	}
	return nil
}

// gainsJobs reports whether a change may have put a job into a list or a sorted set.
func gainsJobs(c *history.Change) bool {
	return c.PushedLeft || c.PushedRight || c.After.Exists() && c.After.Type() == kv.TypeZSet && !c.Taken && !c.Named
}

// isWork reports whether a write has popped, moved or acknowledged jobs, and has removed little else.
func (f *workFilter) isWork(v *visit) (bool, error) {
	takes, moves, named, deleted := false, false, 0, 0
	for c := range v.Changes() {
		if c.Deleted {
			deleted++
		}
		if c.Flushed || deleted >= manyJobs {
			return false, nil
		}
		takes = takes || c.Taken || f.acknowledges(v, &c)
		moves = moves || gainsJobs(&c)
		if !c.Named {
			continue
		}
		removed, err := contentOnlyIn(c.Before, c.After, c.DB, c.Key)
		if err != nil {
			return false, err
		}
		named += len(removed)
	}
	return (takes || moves && named > 0) && named < manyJobs, nil
}

// acknowledges reports whether an LREM or ZREM is a worker's: it is in a script, or its key has the jobs in progress.
func (f *workFilter) acknowledges(v *visit, c *history.Change) bool {
	if !c.Named {
		return false
	}
	since, fed := f.fed[groupKey{v.group, keyName{c.DB, string(c.Key)}}]
	if fed && since.Compare(v.Position) < 0 {
		return true
	}
	return jobs.ListsReservations(string(c.Key)) || slices.ContainsFunc(v.commands(), isScript)
}

// remark tells of the skipped writes, or returns "".
func (f *workFilter) remark() string {
	if f.skipped == 0 {
		return ""
	}
	return fmt.Sprintf("the selection skips %s of workers, from slot %s on: pops, moves and acknowledgements, with their scripts; --slot, --client or --by selects them",
		cli.Count(f.skipped, "write"), f.first.Place())
}

// observeTaken records the elements that a worker has taken in a write which the undo takes back.
func (p *plan) observeTaken(v *visit, e *entry, c *history.Change) error {
	if !c.Before.Exists() || c.Before.Type() == kv.TypeStream || !c.Taken && !p.work.acknowledges(v, c) {
		return nil
	}
	taken, err := contentOnlyIn(c.Before, c.After, c.DB, c.Key)
	if len(taken) < manyJobs || c.Taken && !slices.ContainsFunc(v.commands(), isScript) { // a script may empty a queue with pops
		e.popped = append(e.popped, taken...)
	}
	return err
}

// notePopped tells of the returning elements that workers had taken.
func (u *Undo) notePopped(e *entry) error {
	if len(e.popped) == 0 || e.deletes() {
		return nil
	}
	returning, err := e.returningContent()
	slices.Sort(e.popped)
	again := slices.DeleteFunc(returning, func(hash uint64) bool {
		_, popped := slices.BinarySearch(e.popped, hash)
		return !popped
	})
	if len(again) > 0 {
		u.tally.find(e.risk(RunAgain, len(again), "workers have taken %s that it gets back, so those jobs will run again", cli.Count(len(again), "element")))
	}
	return err
}
