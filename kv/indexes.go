package kv

import "diskv/kv/internal/search"

// IndexStatus describes an index of FT.CREATE.
type IndexStatus = search.Status

// Indexes describes the indexes, by database and name.
func (s *Store) Indexes() []IndexStatus { return s.indexes.Present().Status() }

// GraphTask is some work on the HNSW graphs of this process, for another goroutine.
type GraphTask = search.GraphTask

// GraphTask returns nil if there is no such work. The owner calls it between two commands, and only after the last task has finished.
func (s *Store) GraphTask() *GraphTask { return s.indexes.GraphTask() }

var (
	_ search.Owner  = (*storeEnv)(nil)
	_ search.Reader = (*storeEnv)(nil)
	_ search.Reader = (*viewEnv)(nil)
)

func (e *storeEnv) IndexSet() *search.Set    { return &e.indexes }
func (e *storeEnv) Indexes() search.Snapshot { return e.indexes.Present() }
func (e *viewEnv) Indexes() search.Snapshot  { return e.indexes }
