package undo

import (
	"errors"
	"fmt"
	"slices"

	"diskv/cmd/diskvctl/internal/undo/internal/jobs"
	"diskv/cmd/diskvctl/internal/undo/internal/needs"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/kv"
)

// ErrMixesJobs is the refusal for a counter of job ids that has begun anew. A repeated undo does not help.
var ErrMixesJobs = errors.New("the undo would mix old and new jobs")

// jobQueues joins what package jobs knows to the keys of a plan.
type jobQueues struct {
	jobs.Queues
	counters   map[*jobs.Queue]*entry // the deleted ones; none for Into
	away       []*jobs.Queue          // reported as such that only a copy can return
	severalDBs bool                   // the plan has keys in several databases
}

// Find returns a key of the plan.
func (p *plan) Find(db int, name string) (jobs.Key, bool) {
	if e := p.keys[db][p.prefix+name]; e != nil {
		return e.asJobKey(), true
	}
	return jobs.Key{}, false
}

// All yields the keys of the plan.
func (p *plan) All(yield func(jobs.Key) bool) {
	for e := range p.each {
		if !yield(e.asJobKey()) {
			return
		}
	}
}

func (e *entry) asJobKey() jobs.Key {
	return jobs.Key{DB: int(e.db), Name: e.key[e.prefix:], Before: e.before, Deleted: !e.after.Exists(), Write: e.first.Position, Time: e.first.Time}
}

// findQueues gives each key of the plan its queue.
func (p *plan) findQueues() (qs jobQueues, err error) {
	qs.Queues, err = jobs.Find(p)
	qs.counters = map[*jobs.Queue]*entry{}
	for e := range p.each {
		e.queue = qs.Of(int(e.db), e.key)
		if e.countsIDs() {
			qs.counters[e.queue] = e
		}
	}
	databases := 0
	for _, entries := range &p.keys {
		databases += min(len(entries), 1)
	}
	qs.severalDBs = databases > 1
	return qs, err
}

// isCounter reports whether the key is the counter of a queue, or its copy.
func (e *entry) isCounter() bool { return e.queue != nil && e.key[e.prefix:] == e.queue.Counter.Name }

// countsIDs reports whether the key is the deleted counter of a queue, which returns in place.
func (e *entry) countsIDs() bool { return e.isCounter() && e.queue.Counter.Deleted && !e.copies }

// flags returns the flags that copy a queue, and no other key.
func (qs *jobQueues) flags(q *jobs.Queue) string {
	flags := "--prefix " + history.ShellWord(q.Prefix())
	if qs.severalDBs {
		flags += fmt.Sprint(" --db ", q.Counter.DB)
	}
	return flags + " --into old:"
}

// adviceForQueue returns the next step for a queue whose counter stays.
func (u *Undo) adviceForQueue(q *jobs.Queue) remark {
	if r := u.returnedQueues()[q]; r != nil {
		return say("another undo has already returned its queue, with the counter %v", r)
	}
	return say("%s restores this queue under another name", u.queues.flags(q))
}

// adviseOnQueue replaces the advice for a conflict in a queue that no undo in place returns.
func (u *Undo) adviseOnQueue(e *entry) {
	counter := u.queues.counters[e.queue]
	if counter == nil || counter.outcome != conflicts || e.changedIn == nil || u.Merge && u.Force {
		return
	}
	e.ruling = ruling{outcome: conflicts, why: u.adviceForQueue(e.queue), changedIn: e.changedIn}
}

// requireQueues lets the keys of a queue return only once, only with their counter, and only with the queues that flows connect.
// A counter that has begun anew has yet to reach the ids of old jobs, and a new job with such an id would run twice.
func (u *Undo) requireQueues(g *graph, entries []*entry) {
	conditions := map[*jobs.Queue][]condition{}
	returned := u.returnedQueues()
	for _, q := range u.queues.All {
		if r := returned[q]; r != nil {
			once := g.condition(needs.Returned, 0, because(say(
				"another undo has already returned its queue, with the counter %v, so its jobs would run twice; --force returns it anyway", r)))
			once.fail()
			conditions[q] = append(conditions[q], once)
		}
		counter := u.queues.counters[q]
		if counter == nil || counter.outcome == isDone || counter.settled && !counter.stays {
			continue
		}
		advice := u.adviceForQueue(q)
		ids := g.condition(needs.Counter, needs.ForcedMerge, because(say("held back by %v, because old and new jobs would share ids", counter).and(advice)))
		ids.needsKey(counter)
		flows := g.condition(needs.Flow, needs.ForcedMerge, func(partner *entry) remark {
			return say("held back by %v, because flows connect their queues", partner).and(advice)
		})
		for _, other := range q.Connected {
			if partner := u.queues.counters[other]; other != q && (partner.outcome != isDone || returned[other] != nil) {
				flows.needs(g.counterOrCopy(partner, returned[other] != nil))
			}
		}
		conditions[q] = append(conditions[q], ids, flows)
	}
	for _, e := range entries {
		if !e.isPending() {
			continue
		}
		for _, c := range conditions[e.queue] {
			c.guard(e)
		}
	}
}

// counterOrCopy returns a node that stays if a counter does not return in place.
func (g *graph) counterOrCopy(counter *entry, copied bool) needs.Node {
	if copied {
		return g.add(needs.Stays, node{key: counter})
	}
	return g.key(counter)
}

// noteAwayQueues reports the queues that have come to need a copy since its last call. It returns the counters that have begun anew.
func (u *Undo) noteAwayQueues() (restarted []*entry, _ error) {
	qs, returned := &u.queues, u.returnedQueues()
	for _, q := range qs.All {
		counter := qs.counters[q]
		if counter == nil || !counter.stays || returned[q] != nil || slices.Contains(qs.away, q) {
			continue
		}
		qs.away = append(qs.away, q)
		why := "flows connect this queue with one that stays away, and their jobs find each other only under one prefix: restore this queue with %s too"
		if counter.heldBy != needs.Flow {
			restarted = append(restarted, counter)
			why = "this counter of job ids has begun anew, as in BullMQ, so new jobs take the names of old ones, and no undo in place " +
				"can finish them all: restore only this queue with %s in place of any other --key or --prefix, and put old: before the prefix of a worker"
		}
		u.tally.find(counter.finding(Note, why, qs.flags(q)).risking(SharedIDs, 1).alone())
		u.noteJobs(nil, q.NoteOnFlows())
		n, err := q.NoteOnActiveJobsInCopy(u.plan)
		if err != nil {
			return nil, err
		}
		u.noteJobs(nil, n)
	}
	return restarted, nil
}

// checkCounters reports the queues that stay away, and returns an error for those with new ids if refuse is set.
// With limited, it also does so for a counter that has begun anew after the preview.
func (u *Undo) checkCounters(refuse, limited bool) error {
	restarted, err := u.noteAwayQueues()
	if err != nil {
		return err
	}
	restartedAfterPreview := slices.ContainsFunc(restarted, func(e *entry) bool { return e.late != nil && !e.previewed })
	if limited && restartedAfterPreview {
		refuse = true
	}
	if len(restarted) == 0 || !refuse {
		return nil
	}
	q := restarted[0].queue
	return fmt.Errorf("%w of %s, such as %.100q: copy each one as with %s, select other keys with --prefix, or accept that with --merge --force",
		ErrMixesJobs, cli.Count(len(restarted), "queue"), q.Name, u.queues.flags(q))
}

// noteJobs reports a note of package jobs. The key and the note may be nil.
func (u *Undo) noteJobs(e *entry, n *jobs.Note) {
	if n == nil {
		return
	}
	f := Finding{Kind: Note, Text: n.Text, Risk: NeverRun, Count: n.Jobs}
	if n.Again {
		f.Risk = RunAgain
	}
	if e != nil {
		f.DB = int(e.db)
		f.Key = []byte(e.key)
	}
	u.tally.find(f)
}

// noteReturningJobs tells of the jobs that run again, or not at all, once a key is back.
func (u *Undo) noteReturningJobs(e *entry) error {
	switch {
	case e.deletes() || !e.before.Exists():
	case e.queue != nil:
		n, err := e.queue.NoteOnReturn(e.asJobKey(), e.copies)
		u.noteJobs(e, n)
		return err
	case !e.copies && e.shrank && e.lostType == kv.TypeHash && jobs.HasReservedTasks(u.plan, int(e.db), e.key):
		tasks := 0
		err := e.visitReturning(func(uint64) { tasks++ })
		u.noteJobs(e, jobs.NoteOnReservedTasks(tasks))
		return err
	}
	return nil
}

// notesOnCopies returns what the copies of the queues cannot finish.
func (u *Undo) notesOnCopies() ([]*jobs.Note, error) {
	copied := slices.DeleteFunc(slices.Clone(u.queues.All), func(q *jobs.Queue) bool {
		return u.plan.keys[q.Counter.DB][u.Into+q.Counter.Name].stays
	})
	notes, err := u.queues.NotesOnCopies(u.plan, copied, u.Into)
	for _, q := range copied {
		notes = append(notes, q.NoteOnFlows())
	}
	return notes, err
}

// observeStub records a client's write that creates a deleted job again, without its data.
func (e *entry) observeStub(c *history.Change) (err error) {
	if recreates := !c.Before.Exists() && c.After.Exists(); recreates && !e.stubbed && !e.after.Exists() {
		e.stubbed, err = jobs.IsStub(e.before, c.After)
	}
	return err
}

// noteStubs tells of the jobs that a client has written while they were deleted, unless an earlier undo has returned them.
func (u *Undo) noteStubs() error {
	var keys []string
	for e := range u.plan.each {
		if !e.stubbed {
			continue
		}
		st, err := e.standing()
		if err != nil {
			return err
		}
		if st.outstanding(st.merged()) != nil {
			keys = append(keys, e.key)
		}
	}
	if len(keys) > 0 {
		u.noteJobs(nil, jobs.NoteOnStubs(keys))
	}
	return nil
}
