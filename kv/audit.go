package kv

import (
	"diskv/internal/state/undomark"
	"diskv/kv/internal/audit"
	"diskv/kv/internal/command"
	"diskv/kv/internal/deletions"
	"diskv/kv/internal/eviction"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/request"
	"diskv/shard"
)

// This file gives package audit the facts of the store, and has its public names.

// Deletion is a mass deletion by a client, which an operator should hear of.
type Deletion = deletions.Deletion

// Undo is the beginning of an undo.
type Undo = undomark.Beginning

// watchDeletions shows the journal to the watch for mass deletions, before its commit. cmd and a are nil for a step of
// FT.DROPINDEX DD. Expiry and eviction need no call, because they are no loss.
func (s *Store) watchDeletions(cmd *Command, a *request.Admission) {
	var f audit.Facts // filled in place, because a copy of the moment shows in the cost of each write
	f.N = s.appliedInBatch
	f.LogTime = s.logTime
	f.WallOffset = s.wallOffset
	f.SessionBytes = s.sessions.Bytes()
	f.Dropping = s.indexes.DroppingSince(s.space.Slot)
	f.ReadOnly = s.replicaOf.ReadOnly()
	s.stats.deletions.Commit(&s.space, cmd, a, &f)
}

// MassDeletion returns the slot and the log time, in ns, of the last mass deletion that this
// store has executed. The slot is 0 if there was none.
func (s *Store) MassDeletion() (slot uint64, logTime int64) { return s.stats.deletions.Last() }

// Shrinking returns the log time, in ns, of the last deletion that may be the beginning of a
// mass deletion, or 0.
func (s *Store) Shrinking() (logTime int64) { return s.stats.deletions.Shrinking() }

// Deletions returns the watch for mass deletions. It has those that this store has executed, and their undos.
func (s *Store) Deletions() *audit.Deletions { return &s.stats.deletions }

// Misfit describes the calls of one command that a plain group has executed, and a sharded cluster would refuse.
type Misfit = audit.Misfit

// ImportPrefix begins the names of the drafts of an import, and is the first key of its transactions in a plain group.
const ImportPrefix = audit.ImportPrefix

// ClusterCheck returns the count of these calls since [Store.ResetCounts]. Every member sees all writes, but only its own reads.
func (s *Store) ClusterCheck() *audit.ClusterCheck { return &s.stats.clusterCheck }

func (e storeEnv) CountClusterRefusal(c *command.Call, reason string, arg []byte) {
	e.stats.clusterCheck.RecordCall(c, &e.exec.Held, reason, func() [][]byte { return [][]byte{arg} })
}

// The types of a [Store.Trace].
type (
	// Effect is one change of the state.
	Effect = audit.Effect
	// Cause is the reason for an [Effect].
	Cause = audit.Cause
	// Change is the result of an effect for one key.
	Change = audit.Change
	// Value is one version of a key in a [Change].
	Value = audit.Value
	// IndexChange is a change of an index's definition.
	IndexChange = audit.IndexChange
	// LibraryChange is a change of a function library.
	LibraryChange = audit.LibraryChange
)

// The causes.
const (
	ByClient    = audit.ByClient
	ByExpiry    = audit.ByExpiry
	ByEviction  = audit.ByEviction
	ByShardMove = audit.ByShardMove
	ByIndexDrop = audit.ByIndexDrop
	BySource    = audit.BySource
)

// Trace makes the store report each further effect of its log. It is for tools, and slows down writes. It changes no reply and no digest.
func (s *Store) Trace(report func(*Effect)) {
	s.tracer.Start(&s.space, s.traceFacts(), report)
	s.plan.current = false
}

// TraceUnchanged makes a store that has a [Store.Trace] also report the existing keys that a logged write was to change, and has left
// as they were, as PERSIST does without a deadline. Both values of each change are the same. Pops and blocking commands do not count.
// The absent keys that DEL or UNLINK has not found follow, in any order.
func (s *Store) TraceUnchanged(report func(*Effect)) { s.tracer.ReportUnchanged(report) }

// Value returns the present version of a key for a tool that has called [Store.Trace]. The key may have expired.
func (s *Store) Value(db int, key []byte) Value {
	it, _ := s.space.DBs[db].Get(shard.Of(key), key)
	return audit.ValueOf(&s.space, it, s.wallOffset)
}

func (s *Store) traceFacts() audit.TraceFacts {
	parts := audit.Unjournaled{Indexes: s.indexes.Present(), Programs: s.programs, Users: s.setup.Users, Settings: s.setup.Settings}
	moment := audit.Moment{N: s.appliedInBatch, LogTime: s.logTime, WallOffset: s.wallOffset}
	return audit.TraceFacts{Moment: moment, Unjournaled: parts, Shards: s.shards}
}

// traceCommand reports the changes of a command before their commit.
func (s *Store) traceCommand(a *exec.Request) {
	cmd, _ := s.exec.Running()
	switch {
	case a == nil || !s.tracer.On():
	case a.Spec.Name == eviction.CommandName && !cmd.FromSource:
		s.traceRemovals(ByEviction, 0)
	default:
		s.tracer.Command(s.traceFacts(), *cmd)
	}
}

// traceRemovals reports the removals that no client has asked for, before their commit.
func (s *Store) traceRemovals(cause Cause, dropSlot uint64) {
	if s.tracer.On() {
		s.tracer.Removals(s.traceFacts(), cause, dropSlot)
	}
}

// updateTracer gives the tracer the present facts, and lets it pass over the changes that no client of this group has made.
func (s *Store) updateTracer() {
	if s.tracer.On() {
		s.tracer.CatchUp(s.traceFacts())
	}
}
