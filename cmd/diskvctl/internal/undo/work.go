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

// workFilter keeps the work of workers out of a selection.
type workFilter struct {
	skips   bool
	fed     map[feed]history.Position     // the first work of each
	popped  map[groupKey]history.Position // the first pop from each key
	skipped int
	first   *Write // of the skipped ones
}

type groupKey struct {
	group shard.GroupID
	keyName
}

// feed says that work has put jobs into a key, from which a later write may acknowledge them.
type feed struct {
	groupKey
	// mover is the only connection that acknowledges, because it may have moved the jobs there to wait. It is empty for popped jobs.
	mover string
}

func newWorkFilter(o *Options) workFilter {
	s := o.Selection
	return workFilter{
		skips:  (o.Merge || s.SeeksRemovals()) && !namesWrites(s),
		fed:    map[feed]history.Position{},
		popped: map[groupKey]history.Position{},
	}
}

// namesWrites reports whether a selection asks for certain writes or their author, and so is no search.
func namesWrites(s *history.Selection) bool { return len(s.Slots)+len(s.Clients)+len(s.By) > 0 }

// skipWork takes a selected write out of the selection if it is work. Only the first reading counts it.
func (p *plan) skipWork(v *visit, selecting bool) error {
	f := &p.work
	if !f.skips || !v.selected || !v.byClient() {
		return nil
	}
	h, err := f.handlingOf(v)
	if err != nil {
		return err
	}
	isWork := h.isWork()
	if !isWork && p.selection.SeeksRemovals() { // any other selection also has the write that took the lock
		isWork, err = releasesLock(v)
	}
	if !isWork {
		return err
	}
	v.selected = false
	if !selecting {
		return nil
	}
	f.learn(h, v.Position)
	for range v.Selected(p.selection) {
		f.skipped++
		if f.first == nil {
			f.first = v.described()
		}
		break
	}
	return nil
}

// learn records the keys that work has fed or popped for the first time.
func (f *workFilter) learn(h *handling, at history.Position) {
	for _, fed := range h.feeds {
		if _, known := f.fed[fed]; !known {
			f.fed[fed] = at
		}
	}
	for _, key := range h.popped {
		if _, known := f.popped[key]; !known {
			f.popped[key] = at
		}
	}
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
	if !c.Before.Exists() || c.Before.Type() == kv.TypeStream {
		return nil
	}
	if mayBeWork := c.Taken || c.Named || c.Discarded && isQueueType(c.Before.Type()); !mayBeWork {
		return nil
	}
	if !c.Taken {
		h, err := p.work.handlingOf(v)
		if err != nil || !h.takesFrom[keyName{c.DB, string(c.Key)}] {
			return err
		}
	}
	taken, err := contentOnlyIn(c.Before, c.After, c.DB, c.Key)
	if len(taken) < manyJobs || !c.Taken || !slices.ContainsFunc(v.commands(), isScript) { // a script may empty a queue with pops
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

// noteReserved tells of the jobs in progress that return. An acknowledgement of an absent job leaves no trace, so they may be finished.
// The queues of BullMQ and Celery have notes of their own.
func (u *Undo) noteReserved(e *entry) error {
	if !e.shrank || e.deletes() || e.copies || len(e.popped) > 0 || e.queue != nil {
		return nil
	}
	_, fed := u.plan.work.fed[feed{groupKey: groupKey{e.first.Group, keyName{int(e.db), e.key}}}]
	if !fed && !jobs.IsReservedSet(e.key, e.before) {
		return nil
	}
	returning, err := e.returningContent()
	if len(returning) > 0 {
		u.tally.find(e.risk(RunAgain, len(returning), "it gets back %s that workers had taken; jobs that were in progress will run again, "+
			"also those that a worker has finished since", cli.Count(len(returning), "job")))
	}
	return err
}
