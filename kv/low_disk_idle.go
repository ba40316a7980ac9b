package kv

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/lowdisk"
	"diskv/shard"
)

// A producer that retries the pipeline LREM, RPUSH on MISCONF sends removals that remove nothing. If the log took them, they would use
// up a low disk, and so stop the workers. No rule on keys tells such an *idle* write from a worker's, so the client's member runs it:
//
//  1. It runs each write on its own state, and undoes it. One that has an effect goes to the log, with the others of its pipeline.
//  2. An idle one gets a trial, which is a linearizable query with the stamp [Command.LowDisk]. A change is undone, and ends it.
//  3. Some idle writes need the log all the same, such as an operation of a session. They are waste, which package lowdisk bounds.
//
// A write that only puts off deadlines can be repeated for ever too, such as the EXPIRE of a sliding session. It is waste as well.
//
// Only changes of keys are undone outside the log. Any other write counts as idle, unless it flushes keys or is one of diskv's own.

// undoableWrites change only keys.
var undoableWrites = func() map[*Spec]bool {
	specs := make(map[*Spec]bool)
	for _, named := range keyCommands {
		for _, s := range append([]*Spec{named}, named.Subcommands...) {
			takesKeys := s.FirstKey != 0 || s.Flags&MovableKeys != 0
			if s.IsWrite() && takesKeys && !s.RunsScript() && !isOwn(s) {
				specs[s] = true
			}
		}
	}
	return specs
}()

// isOwn reports whether a command is one that Redis lacks. Members and tools send those.
func isOwn(s *Spec) bool { return strings.HasPrefix(s.Name, "diskv.") }

// isUndoable reports whether a trial can undo a plain write or a transaction.
func (a *admission) isUndoable() bool {
	if a.transaction == nil {
		return undoableWrites[a.spec]
	}
	return !slices.ContainsFunc(a.transaction.commands, func(c admitted) bool { return c.write && !undoableWrites[c.spec] && !c.spec.RunsScript() })
}

// dropMessages removes PUBLISH and SPUBLISH from a transaction that is only examined. They need the log, but change nothing.
func (a *admission) dropMessages() {
	if t := a.transaction; t != nil {
		t.commands = slices.DeleteFunc(t.commands, func(c admitted) bool { return c.write && c.spec.Flags&PubSub != 0 })
	}
}

var deadlineWrites = specsOf("expire", "pexpire", "expireat", "pexpireat", "getex", "persist",
	"hexpire", "hpexpire", "hexpireat", "hpexpireat", "hgetex", "hpersist")

// onlyPostpones reports whether the running write has changed deadlines, and none of them lets a key end sooner.
func (s *Store) onlyPostpones(cmd *Command, a *admission) bool {
	other := func(part admitted) bool { return part.write && !deadlineWrites[part.spec] }
	if s.space.Journal.Len() == 0 || slices.ContainsFunc(partsOf(cmd, a), other) {
		return false
	}
	end := func(it keyspace.Item) int64 { return cmp.Or(it.Expiry(), math.MaxInt64) }
	for change := range s.space.Journal.All() {
		if change.Undo != nil || change.Vacated != nil {
			continue
		}
		key := change.Before.Key()
		if after, present := change.DB.Get(shard.Of(key), key); !present || end(after) < end(change.Before) {
			return false
		}
	}
	return true
}

// foresee runs the decoded write dry, as on a low disk. It must be undoable.
func (s *Store) foresee(now int64, a *admission) dryEffect {
	s.decoded.LowDisk = true
	return s.runDry(nil, now, a, forEffect).effect
}

// MayBeIdle reports whether an encoded write may change nothing, so that a low disk should not take it unchecked. That is false
// for a single script. As with [Store.RefuseOnLowDisk], now is the log time in ns, and no other command may be under way.
func (s *Store) MayBeIdle(encoded []byte, now int64) bool {
	from, inDoubt := s.wasteOf(encoded, now)
	return from.Effect != lowdisk.None || inDoubt
}

// AdmitIdle charges such a write that is about to enter the log. It returns the error for one whose source is spent, or "".
// A write that no trial can foresee always passes, because it may delete.
func (s *Store) AdmitIdle(encoded []byte, now int64) (refusal string) {
	from, _ := s.wasteOf(encoded, now)
	if from.Effect == lowdisk.None {
		return ""
	}
	if admitted := s.lowDisk.allowance.Admit(from, len(encoded), lowdisk.Space{}); !admitted {
		return errSpent(from.Effect)
	}
	return ""
}

// wasteOf examines an encoded write, and returns the source to which its bytes count. inDoubt means that its dry run has not ended.
func (s *Store) wasteOf(encoded []byte, now int64) (from lowdisk.Source, inDoubt bool) {
	s.examineWrite(encoded, func(cmd *Command, a *admission) {
		if !s.isJudgedAsIdle(cmd, a) {
			return
		}
		a.dropMessages()
		if untried := s.untriedPart(cmd, a); untried != nil {
			from = lowdisk.Source{Name: untried.Name, Effect: lowdisk.Untried}
			if loadsProgram(untried) { // a low disk takes only those that the group has, and a worker's short ones
				from.Effect = lowdisk.Idle
			}
			return
		}
		if !a.isUndoable() {
			return
		}
		switch foreseen := s.foresee(now, a); foreseen {
		case dryUnchanged:
			from = lowdisk.Source{Name: a.spec.Name, Effect: lowdisk.Idle}
		case dryPostpones:
			from = lowdisk.Source{Name: a.spec.Name, Effect: lowdisk.Postpones}
		default:
			inDoubt = foreseen != dryChanges
		}
	})
	return from, inDoubt
}

// isJudgedAsIdle reports whether the rules of this file apply to a command. Those that a low disk refuses anyway waste nothing.
func (s *Store) isJudgedAsIdle(cmd *Command, a *admission) bool {
	if !s.has(release.StampedLowDisk) || !a.write || cmd.Purpose != 0 || s.replicaOf.withholds(a) {
		return false
	}
	return !s.shortages(cmd, a).lowDisk || s.mayFindPresent(a)
}

// untriedPart returns the first command of a write that counts as idle because no trial can undo it, or nil.
func (s *Store) untriedPart(cmd *Command, a *admission) *Spec {
	var first *Spec
	for _, c := range partsOf(cmd, a) {
		switch {
		case !c.write || undoableWrites[c.spec] || c.spec.RunsScript():
		case isOwn(c.spec) || c.spec.MayPublish() || s.flushesKeys(cmd.DB, &c.admission):
			return nil
		case first == nil:
			first = c.spec
		}
	}
	return first
}
