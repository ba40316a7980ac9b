package audit

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"diskv/internal/state/undomark"
	"diskv/kv/internal/deletions"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

// Deletions watches for mass deletions. It follows the size of the data (decline.go), and passes the writes of clients to
// package deletions, which finds the culprits. The zero value is ready.
//
// It sees every write, and most of them remove nothing. So it first takes an outline of the journal, which reads no name of a
// key. Only a write that may matter gets a full [deletions.Effect].
type Deletions struct {
	decline  decline
	culprits deletions.Watch
	effect   deletions.Effect // scratch
	drop     deletions.Write  // the last FT.DROPINDEX DD, whose keys go in later slots
	undone   []undomark.Mark  // the last ones that have ended an announcement
	undos    undomark.Runs
}

// Facts is what [Deletions] needs to know about the store, besides the keys.
type Facts struct {
	Moment
	SessionBytes int64 // the part of the bytes of the space that the sessions take
	Dropping     bool  // an FT.DROPINDEX DD of the present slot has keys to remove
	ReadOnly     bool  // the group follows a source, or is frozen for a switchover
}

// maxUndone exceeds the number of the deletions that a watch lists.
const maxUndone = 16

// Commit follows a logged command before its commit. cmd and a are nil for a later step of FT.DROPINDEX DD.
// Keys that leave by MIGRATE or at the source of the group have no culprit here.
func (d *Deletions) Commit(space *keyspace.Space, cmd *request.Command, a *request.Admission, f *Facts) {
	outline := d.followSize(space, f)
	if cmd == nil {
		d.recordDropStep(space, f)
		return
	}
	undoes := false
	if a.Transaction != nil {
		undoes = d.followUndo(space.Slot, cmd.Args, a.Transaction, f)
	}
	now := time.Duration(f.LogTime)
	if !f.Dropping && !d.culprits.MayNeed(outline, now) {
		return
	}
	if cmd.FromSource || f.ReadOnly || cmd.Purpose == request.ForMigrate {
		return
	}
	w := deletions.Write{
		Position: deletions.Position{Slot: space.Slot, N: f.N}, Time: now, Date: f.date(),
		User: cmd.User, Client: cmd.Client, Command: a.Spec.Name,
	}
	if outline.OnlyTakes() && !undoes && !f.Dropping {
		d.culprits.RecordTaking(&w, outline.Taken)
		return
	}
	d.countEffect(space, f)
	if undoes {
		d.discountUndo()
	}
	if !f.Dropping && !d.culprits.Needs(&d.effect, now) {
		return
	}
	if a.Transaction != nil && d.effect.Flushed > 0 {
		w.Command = a.Transaction.SoleWrite(a.Spec).Name
	}
	d.record(&w, space, f)
	if f.Dropping {
		d.drop = w
		d.drop.Client = bytes.Clone(w.Client)
	}
}

// recordDropStep records a step of FT.DROPINDEX DD, unless that command precedes the snapshot of the store.
func (d *Deletions) recordDropStep(space *keyspace.Space, f *Facts) {
	if d.drop.Slot == 0 {
		return
	}
	d.countEffect(space, f)
	d.drop.Time = time.Duration(f.LogTime)
	d.record(&d.drop, space, f)
}

// meetsExpired reports whether a change has removed or replaced a key that was gone already for clients. It counts for nothing.
func meetsExpired(c *keyspace.Change, f *Facts) bool {
	at := c.Before.Expiry()
	return c.Existed && at != 0 && at <= f.now()
}

// followSize counts the losses and gains in the journal, and returns its outline. It may pause.
func (d *Deletions) followSize(space *keyspace.Space, f *Facts) deletions.Outline {
	j := &space.Journal
	outline := deletions.Outline{Removes: j.LostRange, Taken: int64(j.Taken - j.Unlisted)}
	for c := range j.All() {
		space.Budget.Pass(work.Visit)
		if meetsExpired(c, f) {
			continue
		}
		d.decline.add(c.Loss)
		if c.Loss.Bytes > 0 {
			d.decline.check(c, space, f)
		}
		// The journal may move a loss to another record, so neither the flags nor the loss suffice.
		if c.Gone || c.Loss.Keys > 0 || c.Loss.Bytes > 0 {
			outline.Removes = true
		}
		if !c.Existed || c.Loss.Keys < 0 {
			outline.Creates = true
		}
	}
	return outline
}

// countEffect sets the effect to that of the journal. It may pause.
//
// A cleanup also removes its keys from the set that lists them, so SREM takes no job. ZREM and LREM may take one.
func (d *Deletions) countEffect(space *keyspace.Space, f *Facts) {
	j, e := &space.Journal, &d.effect
	e.Reset()
	e.Taken = int64(j.Taken - j.Unlisted)
	e.Named = int64(j.Named)
	e.Trimmed = j.Trimmed
	e.Bytes = -j.Renamed // so a rename loses only what its target has shrunk by
	e.Removal = j.Acts&keyspace.Deleted == 0
	for c := range j.All() {
		if !meetsExpired(c, f) {
			d.countChange(c, j)
		}
		space.Budget.Pass(work.Visit + len(c.Before.Key()))
	}
}

// countChange adds a change to the effect.
func (d *Deletions) countChange(change *keyspace.Change, j *keyspace.Journal) {
	if change.Vacated != nil {
		d.effect.Flushed += change.Loss.Keys
		return
	}
	if change.Undo == nil {
		d.effect.CountDB(int(change.DB.Number))
	}
	switch {
	case change.Undo != nil:
	case change.Existed && change.Gone:
		d.effect.CountKey(change.Before.Key(), 1)
		d.effect.CountGoneKey(int(change.DB.Number), change.Before.Key())
	case !change.Existed && !change.Gone:
		d.effect.CountKey(change.Before.Key(), -1)
	}
	if (j.Named > 0 || j.LostRange) && change.Undo == nil {
		d.effect.CountChangedKey(change.Before.Key(), change.Gone)
		if change.Existed && change.Loss.Bytes > 0 {
			d.effect.CountShrunkKey(change.Before.Key())
		}
	}
	losesRange := j.LostRange && j.Gained < 0 // a range that moves to a list frees bytes too
	if losesRange && change.Existed && change.Loss.Bytes >= keyspace.FewBytes {
		d.effect.CountTrim(change.Before.Key(), change.Before.Size(), change.Loss.Bytes)
	}
	d.effect.Freed += change.Loss.Bytes
	d.effect.Keys += change.Loss.Keys
	if change.Loss.Keys > 0 && !deletions.CollectsResults(change.Before.Key(), j.Named > 0) {
		d.effect.Bytes += change.Loss.Bytes
		if change.Loss.Bytes >= keyspace.FewBytes {
			d.effect.CountLargeKey(int(change.DB.Number), change.Before.Key())
		}
		if change.Before.IsSealed() {
			d.effect.Elements += int64(change.Before.Count())
		} else if tree := change.Before.Piece.Tree(); tree != nil {
			d.effect.Elements += int64(tree.Len())
		}
	}
}

// record records the effect as that of a write. The member keeps its files for whatever is announced, even if the data has grown.
func (d *Deletions) record(w *deletions.Write, space *keyspace.Space, f *Facts) {
	verdict := d.culprits.Record(w, &d.effect, deletions.Size{Keys: int64(space.Keys), Bytes: space.Bytes})
	switch verdict {
	case deletions.Mass:
		d.decline.recordMass(space.Slot, f.LogTime)
	case deletions.Beginning:
		d.decline.shrinkingAt = f.LogTime
	case deletions.Routine:
	}
}

// followUndo notes a transaction if it is part of an undo, and ends the announcement of a deletion that it has taken back. For the
// latter it must write its own mark, so that a user without the permission for that key cannot hide a deletion.
func (d *Deletions) followUndo(slot uint64, args [][]byte, t *request.Transaction, f *Facts) (undoes bool) {
	mark := undomark.Read(args)
	if mark.Kind == "" {
		return false
	}
	d.undos.Add(mark, undomark.Beginning{Slot: slot, Date: f.date()}, time.Duration(f.LogTime))
	if mark.Kind == undomark.Undone && beginsBySetting(t, args[1]) {
		d.culprits.Forget(func(first deletions.Position) bool { return endsAnnouncement(mark, first) })
		d.undone = append(d.undone[max(len(d.undone)+1-maxUndone, 0):], mark)
	}
	return true
}

// discountUndo removes from the effect what an undo does by its nature.
func (d *Deletions) discountUndo() {
	d.effect.Bytes = 0 // a draft is no loss
	if d.effect.Keys <= 0 {
		d.effect.Reset() // the restored keys make up for no further deletion
	}
}

// beginsBySetting reports whether the first command of a transaction is a SET of a key.
func beginsBySetting(t *request.Transaction, key []byte) bool {
	if len(t.Commands) == 0 {
		return false
	}
	args := t.Commands[0].Args
	return len(args) > 1 && string(args[0]) == "SET" && bytes.Equal(args[1], key)
}

// endsAnnouncement reports whether a mark lists the first write of a deletion as undone.
func endsAnnouncement(mark undomark.Mark, first deletions.Position) bool {
	return mark.Lists(undomark.Undone, fmt.Sprint(first.Slot, ".", first.N))
}

// Last returns the slot and the log time, in ns, of the last mass deletion. The slot is 0 if there was none.
func (d *Deletions) Last() (slot uint64, logTime int64) { return d.decline.slot, d.decline.at }

// Shrinking returns the log time, in ns, of the last deletion that may be the beginning of a mass deletion, or 0.
func (d *Deletions) Shrinking() (logTime int64) { return d.decline.shrinkingAt }

// SetFilesHeld sets whether the member holds the files of a mass deletion. While it does, and from a further
// mass deletion until the next call, a trial declines each write in which DEL or UNLINK finds no key. After a flush, a logout
// finds no session. If a trial answered it, no undo could know of it, and the session would return.
func (d *Deletions) SetFilesHeld(held bool) {
	d.decline.watched = true
	d.decline.held = held
}

// Held reports whether an undo has to see a deletion without effect.
func (d *Deletions) Held() bool { return d.decline.held }

// Announced returns the last few mass deletions by clients, the oldest first. Unlike [Deletions.Last], it passes over
// the work of a queue.
func (d *Deletions) Announced() []deletions.Deletion { return d.culprits.Found() }

// Past returns the last mass deletions that have left [Deletions.Announced], because they were undone or others took
// their place. The caller must not change them.
func (d *Deletions) Past() []deletions.Deletion { return d.culprits.Past() }

// Undos returns the beginnings of the last few undos, the oldest first.
func (d *Deletions) Undos() []undomark.Beginning { return d.undos.Beginnings() }

// Recall adds an earlier result of [Deletions.Announced] after a restart, because a snapshot has none. It leaves
// out those that are undone, or begin after a slot.
func (d *Deletions) Recall(earlier []deletions.Deletion, slot uint64) {
	d.culprits.Recall(slices.DeleteFunc(slices.Clone(earlier), func(old deletions.Deletion) bool {
		return old.First.Slot > slot || slices.ContainsFunc(d.undone, func(m undomark.Mark) bool { return endsAnnouncement(m, old.First) })
	}))
}
