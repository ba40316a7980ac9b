package undo

import (
	"hash/maphash"
	"slices"

	"diskv/cmd/internal/history"
	"diskv/kv"
)

// noteRisks tells what the return of the pending keys may damage.
func (u *Undo) noteRisks() error {
	u.noteReturned()
	u.noteReleases()
	for _, e := range u.pending {
		u.noteUndoneAdditions(e)
		u.noteEarlierValues(e)
		u.noteUnchanged(e)
		for _, note := range []func(*entry) error{u.noteReturningJobs, u.notePopped, u.noteReserved, u.noteRedelivery, u.noteLostDeadlines} {
			if err := note(e); err != nil {
				return e.unreadable(err)
			}
		}
	}
	return nil
}

// noteReleases warns of what no log shows, if any key gets a value.
func (u *Undo) noteReleases() {
	const text = "jobs, locks and sessions may return although clients have since finished, released or ended them"
	keys := 0
	for _, e := range u.pending {
		if !e.deletes() {
			keys++
		}
	}
	if keys > 0 {
		u.tally.find(Finding{Text: text}.risking(Released, keys))
	}
}

// noteEarlierValues tells of a key whose last removal hides earlier ones.
func (u *Undo) noteEarlierValues(e *entry) {
	if !e.removedAgain {
		return
	}
	advice := "--into with an earlier --until copies an earlier value"
	if isMergeable(e.before) && !u.Merge && !e.copies {
		advice = "--merge returns the elements of each removal, and " + advice
	}
	u.tally.find(e.finding(Note, "the selection removes it more than once, and only the last value returns: %s", advice).risking(Omitted, 1))
}

// visitReturning visits hashes of the elements that a pending key gets back.
func (e *entry) visitReturning(visit func(hash uint64)) error {
	if !e.merges {
		return visitContent(e.change(e.before, e.now), allContent, visit)
	}
	if e.lost.backlog != nil {
		return visitContent(e.lost.backlog.change, allContent, visit)
	}
	for _, words := range e.lost.elements {
		visit(maphash.Bytes(contentSeed, words[len(words)-1]))
	}
	return nil
}

// noteUndoneAdditions tells of a key that loses what the selected writes have added, although the operator has asked for
// losses. That happens to the other keys of a transaction, and to a collection whose later writes are all selected, such as
// the pushes in an open range. The key is then no conflict.
func (u *Undo) noteUndoneAdditions(e *entry) {
	seeksLosses := u.Merge || len(u.plan.selection.Kinds) > 0
	if !seeksLosses || e.merges || e.copies || !e.unasked || !e.now.Exists() || e.isOnlyRenamed() {
		return
	}
	if u.Merge && e.shrank && len(u.plan.selection.Kinds) == 0 {
		u.tally.find(e.finding(Note, "the selection also has writes that have added to it, and the undo removes what they have added, despite --merge: "+
			"to keep that, select only the loss, with --kind deletion or --slot").risking(Removed, 1))
		return
	}
	u.tally.find(e.risk(Removed, 1, "it loses what the selected writes have added or changed, because a write is undone whole; "+adviceCopies))
}

// isOnlyRenamed reports whether the only selected write of a key has moved a whole value, which its undo moves back.
func (e *entry) isOnlyRenamed() bool {
	return e.selected.moment == e.first.moment && slices.Contains([]string{"RENAME", "RENAMENX", "MOVE", "SWAPDB"}, e.first.name)
}

// noteSecondCopies tells of the queues that get elements back, although the key to which these have moved stays.
func (u *Undo) noteSecondCopies(unit *unit, pending []*entry) error {
	inStreams, inQueues := stranded{}, stranded{}
	arrived := func(v kv.Value) stranded { // a count in a stream of events may equal the id of a job
		if v.Type() == kv.TypeStream {
			return inStreams
		}
		return inQueues
	}
	for _, e := range unit.members {
		if !e.stays || !e.after.Exists() || !isQueueType(e.after.Type()) {
			continue
		}
		if err := arrived(e.after).add(history.Change{DB: int(e.db), Key: []byte(e.key), Before: e.after, After: e.before}); err != nil {
			return err
		}
	}
	for _, e := range pending {
		if e.warned || !e.isConsumed() {
			continue
		}
		lost, moved := 0, 0
		err := visitContent(e.change(e.before, e.after), allContent, func(hash uint64) {
			lost++
			if arrived(e.before)[hash] {
				moved++
			}
		})
		if err != nil {
			return err
		}
		e.warned = moved > 0
		if e.before.IsSealed() { // only a sample of its elements may be known to have arrived
			moved = lost
		}
		if e.warned {
			u.tally.find(e.finding(Note, "its elements have moved to a key that stays, and they all return, also those that workers have taken from there: "+
				"up to %d run again", moved).risking(RunAgain, moved))
		}
	}
	return nil
}
