package search

import (
	"diskv/internal/release"
	"diskv/kv/internal/search/index"
)

// An index can be larger than its keys, and no command pays for its scan or for the removal of an expired key. Without bounds,
// such work would kill every member at the same slot, and again at each restart. From [release.BoundedIndexes] on, three rules hold:
//
//  1. A scan pauses at the memory limit (scan.go).
//  2. A document that needs too much working memory stays out (index/weight.go).
//  3. If an index cannot follow a deletion within its limits, it drops its trees and scans again (changes.go). That takes
//     no time and frees memory, so the deletion always succeeds.

// Limits bound the work of indexes at one point of the log. They are equal on all members.
type Limits struct {
	Free     int64 // bytes that scans may still add; may be negative
	Reserve  int64 // bytes that deletions may still add; may be negative
	Evicting bool  // evictions will free memory
	Document int   // bytes of working memory for one document
	Work     int   // for the deletions of one command
}

// Limiter is the state that has the indexes.
type Limiter interface {
	// Level returns the feature level of the present slot.
	Level() release.Level
	// IndexLimits returns the present limits. They count from [release.BoundedIndexes] on.
	IndexLimits() Limits
}

func (s *Set) bounded() bool { return s.limiter.Level() >= release.BoundedIndexes }

func (s *Set) incremental() bool { return s.limiter.Level() >= release.IncrementalIndexes }

// restart drops the trees of an index, and begins its scan again.
func (s *Set) restart(i int) {
	e := s.own(i)
	e.index = index.Index{Def: e.index.Def, Born: s.space.Slot, DocumentMemory: e.index.DocumentMemory}
	e.builder = index.NewGraphBuilder(e.index.Def)
	e.scan = cursor{}
	e.setStages(nil)
}

// maxCarried is the size of the indexes that a new group takes over whole, in bytes.
const maxCarried = 16 << 20

// PrepareForNewGroup empties the large indexes, so that a group with less memory builds them within its own limits.
// No command may be running.
func (s *Set) PrepareForNewGroup() {
	if !s.bounded() {
		return
	}
	carried := int64(0)
	for i, e := range s.list {
		if e.scan.done && carried+e.index.Bytes <= maxCarried {
			carried += e.index.Bytes
			continue
		}
		s.restart(i)
		s.own(i).index.DocumentMemory = 0 // the first step sets it
	}
	s.Commit()
}
