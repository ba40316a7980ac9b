package kv

import "diskv/kv/internal/search"

// IndexStatus describes an index of FT.CREATE.
type IndexStatus = search.Status

// Indexes describes the indexes, by database and name.
func (s *Store) Indexes() []IndexStatus { return s.indexes.Present().Status() }

var (
	_ search.Owner  = (*storeEnv)(nil)
	_ search.Reader = (*storeEnv)(nil)
	_ search.Reader = (*viewEnv)(nil)
)

func (e *storeEnv) IndexSet() *search.Set    { return &e.indexes }
func (e *storeEnv) Indexes() search.Snapshot { return e.indexes.Present() }
func (e *viewEnv) Indexes() search.Snapshot  { return e.indexes }
