package kv

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"diskv/internal/state/undomark"
	"diskv/kv/internal/deletions"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
)

// Deletion is a mass deletion by a client, which an operator should hear of.
type Deletion = deletions.Deletion

// Undo is the beginning of an undo.
type Undo = undomark.Beginning

// culprits passes the writes of clients to package deletions. It is no part of the state, and no command reads it.
type culprits struct {
	watch   deletions.Watch
	applied int              // commands of the present slot
	effect  deletions.Effect // of the last commit
	drop    deletions.Write  // the last FT.DROPINDEX DD, whose keys go in later slots
	undone  []undomark.Mark  // the last ones that have ended an announcement
	undos   undomark.Runs
}

// maxUndone exceeds the number of the deletions that a watch lists.
const maxUndone = 16

// endsAnnouncement reports whether a mark lists the first write of a deletion as undone.
func endsAnnouncement(mark undomark.Mark, first deletions.Position) bool {
	return mark.Lists(undomark.Undone, fmt.Sprint(first.Slot, ".", first.N))
}

// begin begins the effect of a command. A cleanup also removes its keys from the set that lists them, so SREM takes no job.
// ZREM and LREM may take one.
func (c *culprits) begin(j *keyspace.Journal) {
	e := &c.effect
	e.Reset()
	e.Taken = int64(j.Taken - j.Unlisted)
	e.Named = int64(j.Named)
	e.Trimmed = j.Trimmed
	e.Bytes = -j.Renamed // so a rename loses only what its target has shrunk by
	e.Removal = j.Acts&keyspace.Deleted == 0
}

// count adds a committed change to the effect.
func (c *culprits) count(change *keyspace.Change, j *keyspace.Journal) {
	if change.Vacated != nil {
		c.effect.Flushed += change.Loss.Keys
		return
	}
	if change.Undo == nil {
		c.effect.CountDB(int(change.DB.Number))
	}
	switch {
	case change.Undo != nil:
	case change.Existed && change.Gone:
		c.effect.CountKey(change.Before.Key(), 1)
		c.effect.CountGoneKey(int(change.DB.Number), change.Before.Key())
	case !change.Existed && !change.Gone:
		c.effect.CountKey(change.Before.Key(), -1)
	}
	if (j.Named > 0 || j.LostRange) && change.Undo == nil {
		c.effect.CountChangedKey(change.Before.Key(), change.Gone)
		if change.Existed && change.Loss.Bytes > 0 {
			c.effect.CountShrunkKey(change.Before.Key())
		}
	}
	losesRange := j.LostRange && j.Gained < 0 // a range that moves to a list frees bytes too
	if losesRange && change.Existed && change.Loss.Bytes >= keyspace.FewBytes {
		c.effect.CountTrim(change.Before.Key(), change.Before.Size(), change.Loss.Bytes)
	}
	c.effect.Freed += change.Loss.Bytes
	c.effect.Keys += change.Loss.Keys
	if change.Loss.Keys > 0 && !deletions.CollectsResults(change.Before.Key(), j.Named > 0) {
		c.effect.Bytes += change.Loss.Bytes
		if change.Loss.Bytes >= keyspace.FewBytes {
			c.effect.CountLargeKey(int(change.DB.Number), change.Before.Key())
		}
		if tree := change.Before.Piece.Tree(); tree != nil {
			c.effect.Elements += int64(tree.Len())
		}
	}
}

// blame records a logged command after its commit. Keys that leave by MIGRATE or at the source of the group are no loss here.
func (s *Store) blame(cmd *Command, spec *Spec, t *request.Transaction) {
	c, now := &s.stats.culprits, time.Duration(s.logTime)
	if spec == transactionSpec {
		s.followUndo(cmd.Args)
	}
	drops := s.indexes.DroppingSince(s.space.Slot)
	if !drops && !c.watch.Needs(&c.effect, now) || cmd.FromSource || s.replicaOf.ReadOnly() || cmd.Purpose == ForMigrate {
		return
	}
	w := deletions.Write{
		Position: deletions.Position{Slot: s.space.Slot, N: c.applied}, Time: now, Date: s.now() + s.wallOffset,
		User: cmd.User, Client: cmd.Client, Command: spec.Name,
	}
	if t != nil && c.effect.Flushed > 0 {
		w.Command = t.SoleWrite(transactionSpec).Name
	}
	s.judgeWrite(&w)
	if drops {
		c.drop = w
		c.drop.Client = bytes.Clone(w.Client)
	}
}

// judgeWrite records the last commit as a write. The member keeps its files for whatever is announced, even if the data has grown.
func (s *Store) judgeWrite(w *deletions.Write) {
	c := &s.stats.culprits
	switch c.watch.Record(w, &c.effect, deletions.Size{Keys: int64(s.space.Keys), Bytes: s.space.Bytes}) {
	case deletions.Mass:
		s.stats.deletions = massDeletions{slot: s.space.Slot, at: s.logTime}
	case deletions.Beginning:
		s.stats.deletions.shrinkingAt = s.logTime
	case deletions.Routine:
	}
}

// followUndo notes an undo, and ends the announcement of a deletion that it has taken back. The latter takes a transaction
// which writes its own mark, so that a user without the permission for that key cannot hide a deletion.
func (s *Store) followUndo(args [][]byte) {
	mark := undomark.Read(args)
	if mark.Kind == "" {
		return
	}
	c := &s.stats.culprits
	c.undos.Add(mark, Undo{Slot: s.space.Slot, Date: s.now() + s.wallOffset}, time.Duration(s.logTime))
	c.effect.Bytes = 0 // a draft is no loss
	if c.effect.Keys <= 0 {
		c.effect.Reset() // the restored keys make up for no further deletion
	}
	if mark.Kind != undomark.Undone {
		return
	}
	_, commands, _ := ReadTransaction(args)
	if len(commands) > 0 && len(commands[0]) > 1 && string(commands[0][0]) == "SET" && bytes.Equal(commands[0][1], args[1]) {
		c.watch.Forget(func(first deletions.Position) bool { return endsAnnouncement(mark, first) })
		c.undone = append(c.undone[max(len(c.undone)+1-maxUndone, 0):], mark)
	}
}

// blameDrop records a step of FT.DROPINDEX DD after its commit, unless that command precedes the snapshot of this store.
func (s *Store) blameDrop() {
	if c := &s.stats.culprits; c.drop.Slot != 0 {
		c.drop.Time = time.Duration(s.logTime)
		s.judgeWrite(&c.drop)
	}
}

// Deletions returns the last few mass deletions by clients that this store has executed, the oldest first. Unlike
// [Store.MassDeletion], it passes over the work of a queue.
func (s *Store) Deletions() []Deletion { return s.stats.culprits.watch.Found() }

// PastDeletions returns the last mass deletions that have left [Store.Deletions], because they were undone or others took their
// place. The caller must not change them.
func (s *Store) PastDeletions() []Deletion { return s.stats.culprits.watch.Past() }

// Undos returns the beginnings of the last few undos that this store has executed, the oldest first.
func (s *Store) Undos() []Undo { return s.stats.culprits.undos.Beginnings() }

// RecallDeletions adds an earlier result of [Store.Deletions] after a restart, because a snapshot has none. It leaves out
// those that the replayed log has undone, or does not reach.
func (s *Store) RecallDeletions(earlier []Deletion) {
	c := &s.stats.culprits
	c.watch.Recall(slices.DeleteFunc(slices.Clone(earlier), func(d Deletion) bool {
		return d.First.Slot > s.space.Slot || slices.ContainsFunc(c.undone, func(m undomark.Mark) bool { return endsAnnouncement(m, d.First) })
	}))
}
