package kv

import (
	"cmp"
	"time"

	"diskv/internal/redis/indexdef"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search"
	"diskv/kv/internal/shortage"
	"diskv/shard"
)

// IndexStatus describes an index of FT.CREATE.
type IndexStatus = search.Status

// Indexes describes the indexes, by database and name.
func (s *Store) Indexes() []IndexStatus { return s.indexes.Present().Status() }

// Indexes returns the definitions of the indexes, by database and name.
func (m *Image) Indexes() []indexdef.Definition { return m.indexes.Definitions() }

// GraphTask is some work on the HNSW graphs of this process, for another goroutine.
type GraphTask = search.GraphTask

// GraphTask returns nil if there is no such work. The owner calls it between two commands, and only after the last task has finished.
func (s *Store) GraphTask() *GraphTask { return s.indexes.GraphTask() }

// IndexStepDue reports whether the next batch would continue the scan or the drop of an index. The steps are short, so a
// leader should propose that batch at once.
func (s *Store) IndexStepDue() bool { return s.dropsKeys() || s.indexes.Hurries() }

// DroppingSince reports whether the FT.DROPINDEX DD of a slot has keys left to delete.
func (s *Store) DroppingSince(slot uint64) bool {
	return s.space.Slot < slot || s.indexes.DroppingSince(slot)
}

// dropsKeys reports whether a drop takes steps. Like expiry, it rests while the group is read-only.
func (s *Store) dropsKeys() bool { return s.indexes.Dropping() && !s.replicaOf.ReadOnly() }

// stepIndexes continues a drop, which frees memory, or else a scan. elapsed is the log time since the last slot.
func (s *Store) stepIndexes(elapsed time.Duration) {
	allowance := s.indexes.StepWork(elapsed)
	if !s.dropsKeys() {
		if s.indexes.Step(allowance) {
			s.work += int64(s.indexes.Commit())
		}
		return
	}
	dropSlot := s.indexes.NextDrop()
	s.indexes.StepDrop(allowance, func(db *keyspace.Database, id shard.ID, key []byte) {
		s.space.Remove(db, id, key)
		s.exec.Publisher.Notify(s.setup.Settings.Events, db.Number, command.GenericEvents, "del", key)
	})
	s.traceRemovals(ByIndexDrop, dropSlot)
	s.watchDeletions(nil, nil)
	s.commitRemovals()
}

var (
	_ search.Owner  = storeEnv{}
	_ search.Reader = storeEnv{}
	_ search.Reader = (*viewEnv)(nil)
)

func (e storeEnv) IndexSet() *search.Set    { return &e.indexes }
func (e storeEnv) InTransaction() bool      { return e.admitted.Transaction != nil }
func (e storeEnv) Indexes() search.Snapshot { return e.indexes.Present() }
func (e *viewEnv) Indexes() search.Snapshot { return e.indexes }

// indexLimits says where the limits of indexes come from. Only a batch has limits that all members share. In another slot,
// such as one that a new leader fills, a member that has just loaded a snapshot lacks those of the last batch.
type indexLimits struct {
	logged  bool           // the next slot is a batch
	unknown bool           // Begin runs for a slot that is none
	group   search.Limiter // of a staged copy; nil for the live keys
}

// The numbers belong to the log format.
const (
	// A document may take about the working memory that a full member has: some bytes, plus a share of the limit.
	documentMemory, documentShare = 64 << 20, 32
	// minDeletionWork keeps a low command-time-limit from restarting indexes.
	minDeletionWork = 1 << 30
)

func (e storeEnv) IndexLimits() search.Limits {
	s := e.Store
	if group := s.indexLimits.group; group != nil {
		return group.IndexLimits()
	}
	l := search.Limits{Reserve: documentMemory, Document: documentMemory, Work: max(s.timeLimit(), minDeletionWork)}
	if s.indexLimits.unknown {
		return l
	}
	l.Free = s.memory().Free(0)
	l.Reserve = s.memory().FreeForGrowth()
	l.Evicting = s.LeaderEvicts()
	if limit := s.capacity(); l.Evicting && limit > 0 { // a busy cache stays near its limit, and must not starve the scan
		l.Free = limit - s.Memory() + min(limit/headroomShare, shortage.MinExcess)
	}
	l.Document = int(documentMemory + cmp.Or(s.memoryLimit, shortage.Unlimited)/documentShare)
	if s.workingMemory > 0 {
		l.Document = min(l.Document, int(s.workingMemory))
	}
	return l
}
