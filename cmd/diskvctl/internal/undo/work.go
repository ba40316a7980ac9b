package undo

import (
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
	skips          bool
	skipsExchanges bool
	skip, include  []string                  // the shapes on which the operator has decided
	fed            map[feed]history.Position // the first work of each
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
		skips:          (o.Merge || s.SeeksRemovals()) && !namesWrites(s),
		skipsExchanges: o.Merge && s.SeeksRemovals(),
		skip:           o.Skip,
		include:        o.Include,
		fed:            map[feed]history.Position{},
	}
}

// namesWrites reports whether a selection asks for certain writes or their author, and so is no search.
func namesWrites(s *history.Selection) bool { return len(s.Slots)+len(s.Clients)+len(s.By) > 0 }

// isWork reports whether the selection skips a write.
func (p *plan) isWork(v *visit) (bool, error) {
	f := &p.work
	if v.hasShape(f.skip) {
		return true, nil
	}
	if !f.skips || v.hasShape(f.include) {
		return false, nil
	}
	h, err := f.handlingOf(v)
	if err != nil {
		return false, err
	}
	if h.isWork {
		return true, nil
	}
	releases, err := releasesLock(v)
	if releases && !p.hasAcquisition(v) {
		return true, nil
	}
	if err != nil || !f.skipsExchanges {
		return false, err
	}
	return isExchange(v, p.selection)
}

// skipWork takes a selected write out of the selection if it is work. Only the first reading counts it.
func (p *plan) skipWork(v *visit, selecting bool) error {
	f := &p.work
	if !v.selected || !v.byClient() {
		return nil
	}
	isWork, err := p.isWork(v)
	if !isWork {
		return err
	}
	v.selected = false
	if !selecting {
		return nil
	}
	if v.handling != nil && v.handling.isWork {
		f.learn(v.handling, v.Position)
	}
	for range v.Selected(p.selection) {
		v.skipped = true
		break
	}
	return nil
}

// learn records the keys that work has fed for the first time.
func (f *workFilter) learn(h *handling, at history.Position) {
	for _, fed := range h.feeds {
		if _, known := f.fed[fed]; !known {
			f.fed[fed] = at
		}
	}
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
	slices.Sort(e.popped)
	again := 0
	err := e.visitReturning(func(hash uint64) {
		if hasHash(e.popped, hash) {
			again++
		}
	})
	if again > 0 {
		u.tally.find(e.risk(RunAgain, again, "workers have taken %s that it gets back, so those jobs will run again", cli.Count(again, "element")))
	}
	return err
}

func hasHash(sorted []uint64, hash uint64) bool {
	_, found := slices.BinarySearch(sorted, hash)
	return found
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
	returning := 0
	err := e.visitReturning(func(uint64) { returning++ })
	if returning > 0 {
		u.tally.find(e.risk(RunAgain, returning, "it gets back %s that workers had taken; jobs that were in progress will run again, "+
			"also those that a worker has finished since", cli.Count(returning, "job")))
	}
	return err
}
