// Package undo takes writes back in a running group or cluster.
//
// An undo is an ordinary write of the former value, so it can be undone in turn. It must not overwrite a later write of a
// client. The log tells which keys a client has changed, but only up to its last slot. The guard of a transaction covers
// the rest, because it watches the keys since that slot.
//
// A guard also fails for harmless reasons: expiry, eviction, a shard move, or many removals of other keys. So a failed guard
// decides nothing. The undo reads on in the log, which tells the cause, and tries the remaining keys in another round.
//
// The plan learns facts from the log (plan.go), decides on them (decide.go), and the writer carries that out (write.go).
// Each key gets a ruling from its own history (ruling.go), and each rule states which keys need which others (graph.go). needs.Decide
// then spreads the conflicts. The marks of the writer's transactions tell a later undo which writes still hold (trail.go).
// Each rule has a story in cmd/diskvctl/testdata/undo.
//
// Invariants:
//  1. Only the log makes a key a conflict.
//  2. Each write that replaces or deletes watches its keys since a slot up to which the plan has seen all their changes.
//  3. The first reading of the log fixes the selected writes.
//  4. Without Partial, a unit returns in one transaction, and only while none of its keys is a conflict. Only 6 divides it.
//  5. Whatever a write removes from a key, the plan has counted it: as a restored key, a deleted key or field, or a discarded write.
//     Without Partial, it discards no write in part, except on a counter of job ids. See splits.go and discarded.go.
//  6. A key with a moved value stays until the log shows that the merge of its former key has returned all elements.
//  7. A key that clients consume gets no elements while an independent plain key is still to write.
//  8. No other key of a job queue returns before its counter of ids.
//  9. Without Force, a cache gets no write for which its last measurement has shown too little memory.
//  10. No element returns to a key that another undo has written since the plan last read the log. See fence.go.
//  11. A selection has only undos, or none. See undos.go.
//  12. Without Partial, a queue gets no elements while the data that one script has removed with them stays away. See sweeps.go.
//  13. A key keeps a value that is derived from the lost value of a key that stays. See derived.go, orphans.go and moves.go.
//  14. A search for losses selects no work of a worker. See work.go.
//  15. The plan counts each write in its range, and says whether it is selected. See kinds.go.
//  16. No printed command selects a write that the plan has not selected, except for the copy of a whole queue. See offers.go.
package undo

import (
	"context"
	"fmt"
	"iter"
	"math"
	"time"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/redis/ingest"
	"diskv/kv"
	"diskv/shard"
)

// Options are the settings of an undo.
type Options struct {
	Selection *history.Selection
	Skip      []string      // shapes of writes that the selection leaves out
	Include   []string      // shapes of writes that it keeps, although they look like work
	Overwrite bool          // take the former value in a conflict that the plan lists
	Partial   bool          // also undo the keys that a conflict or a later write holds back, a part of a write, and the units that exceed a transaction
	Merge     bool          // return the lost elements to a collection that is a conflict
	Fields    bool          // return the replaced fields and scores to a hash or sorted set that is a conflict
	End       string        // of a list, for Merge: Left, Right, or empty for the one that the log tells
	Into      string        // a prefix for the names of the former values; empty: their own names
	Force     bool          // let the group evict other keys, and merge despite a counter of job ids
	Preview   Preview       // limits Overwrite and Force to what an earlier plan has seen
	Timeout   time.Duration // of a request, and of a wait without progress
	Command   []string      // the words with which each command in a finding or an offer begins
	// OpenMember opens the log of a running member, for a group that the location lacks. It may be nil.
	OpenMember func(ctx context.Context, addr string) (*history.Source, error)

	// Found gets each finding, and Progress the number of keys that are dealt with. One goroutine at a time calls them.
	Found    func(Finding)
	Progress func(done, total int64)
}

// Undo is one undo. Its methods are for one goroutine, in the order Select, Plan, Apply.
type Undo struct {
	Options
	target *target
	limits ingest.Options
	plan   *plan
	logs   *logs
	tally  *tally
	writer *writer

	view      *view    // the last reading
	pending   []*entry // the keys that are still to write
	discarded int64    // later writes, each once for every key that loses it
	joints    []*jointWrite
	unlisted  []overwrite
	review    review
	queues    jobQueues

	offers []Offer

	leavesLoss bool // a conflict is absent, or a further undo would solve it
}

// Select reads the log of a location up to the present, and finds the selected writes. It changes nothing.
func Select(ctx context.Context, c *client.Client, from *history.Source, o Options) (*Undo, error) {
	u := &Undo{Options: o, target: &target{client: c, timeout: o.Timeout}, plan: newPlan(&o), tally: &tally{found: o.Found}}
	u.logs = &logs{source: from, target: u.target, plan: u.plan, options: &u.Options, owners: owners{}, copyReaders: map[shard.GroupID]*history.Reader{}}
	var err error
	u.limits.MaxValue, err = u.target.setting(ctx, "max-value-bytes")
	if err != nil {
		return nil, err
	}
	u.writer = newWriter(u.target, u.limits, u.tally, &o, u.plan.drafts)
	u.writer.listSpillBytes, err = u.target.setting(ctx, "list-spill-bytes")
	if err != nil {
		return nil, err
	}
	u.view, err = u.logs.selectWrites(ctx)
	if err == nil {
		u.queues, err = u.plan.findQueues()
		u.plan.boundLifetimes()
	}
	if err == nil && o.Into != "" {
		clear(u.queues.counters)
		err = u.plan.rename(o.Into, u.view.sharded())
	}
	if err == nil && o.Into != "" {
		u.view, err = u.logs.findCopies(ctx)
	}
	if err != nil {
		return nil, err
	}
	return u, nil
}

// Writes returns the number of the selected writes, and the first few of them.
func (u *Undo) Writes() (count int, first []*Write) { return u.plan.writes.count, u.plan.writes.first }

// Commands returns the number of the selected writes for each command.
func (u *Undo) Commands() map[string]int { return u.plan.writes.commands }

// Exact returns a selection of exactly the selected writes, which later writes do not join.
func (u *Undo) Exact() *history.Selection {
	return u.plan.writes.exact(u.plan.lifetimes != nil || len(u.plan.work.fed) > 0) // these have learned from earlier writes
}

// Kinds returns the kinds of the writes in the range, at most some for each choice.
func (u *Undo) Kinds(most int) []WriteKind { return u.plan.inRange.list(most) }

// Skipped returns the number of the writes of workers that the selection leaves out.
func (u *Undo) Skipped() int { return u.plan.inRange.skipped.writes }

// Plan passes on the findings, and returns what Apply would do now. It fails if the data does not fit.
func (u *Undo) Plan(ctx context.Context) (planned Report, err error) {
	if err := u.noteSelection(); err != nil {
		return planned, err
	}
	if u.Into != "" {
		err = u.planCopies(ctx)
	} else {
		err = u.planInPlace()
	}
	if err != nil {
		return planned, err
	}
	u.plan.definitions.decide(u.view.survey, u.Overwrite, u.tally)
	u.plan.shown = true
	planned = u.tally.report
	for _, e := range u.pending {
		planned.count(e)
		e.promised = !e.merges
		e.announced = math.MaxInt
		if e.merges {
			e.announced = e.lost.leftOut
		}
	}
	for _, d := range u.plan.definitions.pending {
		*d.counter(&planned)++
	}
	if err := u.checkCounters(u.Merge && !u.Force && planned.Merged == 0, u.Merge); err != nil {
		return planned, err
	}
	if err := u.writer.checkUnits(u.view, u.pending); err != nil {
		return planned, err
	}
	if err := checkSizes(u.pending, u.limits); err != nil {
		return planned, err
	}
	return planned, u.checkMemory(u.view.survey)
}

// noteSelection tells what the selection leaves out.
func (u *Undo) noteSelection() error {
	u.plan.noteKept()
	if u.Partial || u.Into != "" {
		u.plan.noteCut()
	}
	for _, f := range u.plan.notes {
		u.tally.find(f)
	}
	return u.noteStubs()
}

// planInPlace finds the pending keys, and puts them into units.
func (u *Undo) planInPlace() error {
	if err := u.tieDerived(); err != nil {
		return err
	}
	if err := u.takeJoints(); err != nil {
		return err
	}
	pending, err := u.decide(u.plan.sorted())
	u.pending = u.tieDiscarded(pending)
	u.listOverwrites()
	if err != nil {
		return err
	}
	return u.noteRisks()
}

// planCopies finds the pending keys for Into.
func (u *Undo) planCopies(ctx context.Context) error {
	pending, err := u.decide(u.plan.sorted())
	if err != nil {
		return err
	}
	notes, err := u.notesOnCopies() // before dropTaken forgets the hashes that an earlier run has copied
	if err != nil {
		return err
	}
	u.pending, err = u.dropTaken(ctx, pending)
	if err == nil {
		err = u.noteRisks()
	}
	for _, n := range notes {
		u.noteJobs(nil, n)
	}
	return err
}

// Step is a key that an undo writes.
type Step struct {
	DB     int
	Key    []byte
	Action string
}

// Steps yields the keys that Apply would write.
func (u *Undo) Steps() iter.Seq[Step] {
	return func(yield func(Step) bool) {
		for _, e := range u.pending {
			if !e.transient && !yield(Step{DB: int(e.db), Key: []byte(e.key), Action: e.action()}) {
				return
			}
		}
	}
}

func (e *entry) action() string {
	switch {
	case e.deletes():
		return "delete"
	case !e.merges:
		return "restore"
	case e.replaces > 0:
		return "return " + cli.Count(len(e.lost.elements), "former field")
	case e.lostType == kv.TypeList:
		return fmt.Sprintf("merge %s at the %s end", cli.Count(e.lost.length(), "element"), e.lost.side)
	}
	return "merge " + cli.Count(len(e.lost.elements), "element")
}

// Apply carries the plan out. After an error, the report counts the work so far.
func (u *Undo) Apply(ctx context.Context) (Report, error) {
	if err := checkPermissions(ctx, u.target, u.view.sharded(), u.pending, u.plan.definitions.pending, u.limits); err != nil {
		return u.tally.report, err
	}
	before, err := u.recheckMemory(ctx)
	if err != nil {
		return u.tally.report, err
	}
	err = u.plan.definitions.restore(ctx, u.target, u.tally) // first, so that the indexes take each key as it comes
	if err == nil {
		err = u.restoreKeys(ctx)
	}
	if err == nil {
		u.listOverwrites()
		u.tally.report.Evicted = evictedSince(ctx, u.target, before)
		u.endAnnouncements(ctx)
		u.endOwnAnnouncements(ctx)
	}
	return u.tally.report, err
}

// restoreKeys writes the pending keys, in as many rounds as their guards need.
func (u *Undo) restoreKeys(ctx context.Context) error {
	total := int64(len(u.pending))
	w := u.writer
	defer w.drafts.discard(ctx)
	advanced := time.Now()
	for len(u.pending) > 0 {
		left := len(u.pending)
		err := w.round(ctx, u.view, u.pending, func(written int64) { u.Progress(total-int64(left)+written, total) })
		u.review.collect(u.pending)
		for _, e := range u.pending {
			if e.refused {
				e.spare()
				u.countDiscarded(e)
			}
		}
		if err != nil || w.written == int64(left) && len(u.review.waiting) == 0 {
			return err
		}
		u.pending = u.plan.dropSettled(u.pending)
		err = u.reconsider(ctx)
		if err != nil && len(u.pending) == 0 && ctx.Err() == nil {
			u.tally.find(Finding{Kind: Note, Text: fmt.Sprint("all keys are written, but the log cannot show what clients did to them during the undo: ", err)})
			return nil
		}
		if err != nil {
			return err
		}
		if err := u.checkCounters(!u.Force, true); err != nil {
			return err
		}
		if len(u.pending) < left {
			advanced = time.Now()
		} else if time.Since(advanced) > u.Timeout {
			return u.starvation(u.pending[0])
		} else if err := pause(ctx); err != nil {
			return err
		}
	}
	return nil
}

// starvation returns the error for a key whose guard has failed for too long.
func (u *Undo) starvation(e *entry) error {
	cause := "the group removes keys or moves shards"
	if e.replaces > 0 {
		cause = "clients write it"
	}
	return fmt.Errorf("%s stays unsafe to write after %v (--timeout): %s faster than %s shows it; "+
		"repeat the undo at a quieter time, or with --into PREFIX", e, u.Timeout, cause, u.logs.source.Location)
}

// reconsider reads on in the log, and decides anew on the pending keys. After an error, the last view still holds, and no key counts as written.
func (u *Undo) reconsider(ctx context.Context) (err error) {
	if u.Into != "" {
		return u.reconsiderCopies(ctx)
	}
	present, err := u.logs.catchUp(ctx)
	if err != nil {
		return err
	}
	u.view = present
	if err := u.finishReview(); err != nil {
		return err
	}
	pending, err := u.decide(u.pending)
	if err != nil {
		return err
	}
	u.pending = pending
	return nil
}

// reconsiderCopies is reconsider for Into.
func (u *Undo) reconsiderCopies(ctx context.Context) error {
	present, err := u.logs.findCopies(ctx)
	if err != nil {
		return err
	}
	u.view = present
	pending, err := u.decide(u.pending)
	if err != nil {
		return err
	}
	u.pending, err = u.dropTaken(ctx, pending)
	return err
}

// Date formats a time as the tools print it.
func Date(t time.Time) string { return t.UTC().Format(history.TimeLayout) }
