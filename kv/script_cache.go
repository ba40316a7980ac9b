package kv

import (
	"diskv/internal/redis/script"
	"diskv/kv/internal/program"
)

// The compiled forms of scripts are a cache of one member. Beyond a small share they borrow memory that is free, and
// return it when the data or the clients need it. No reply, price or digest depends on them.

// LendToScripts sets the free memory in bytes that the compiled forms of scripts may take beyond their own share, and returns how much of it
// they have. It is not meant for embedding.
func (s *Store) LendToScripts(bytes int64) (borrowed int64) {
	s.scripting.lent = bytes
	s.scripting.hasLender = true
	s.trimCompiled()
	return max(s.scripting.compiled.Bytes()-s.programs.CompiledShare(s.level, s.memoryLimit), 0)
}

func (s *Store) trimCompiled() { s.scripting.compiled.Trim((*scriptOwner)(s)) }

// scriptOwner is a store as the [program.Owner] of its compiled scripts.
type scriptOwner Store

var _ program.Owner = (*scriptOwner)(nil)

// CompiledLimit implements [program.Owner]. Nobody lends memory during the replay of a log, so that takes a part of what the data may still have.
func (o *scriptOwner) CompiledLimit() int64 {
	const unusedShare = 4
	s := (*Store)(o)
	lent := s.scripting.lent
	if !s.scripting.hasLender {
		lent = max(s.memoryLimit-s.resident(), 0) / unusedShare
	}
	return s.programs.CompiledShare(s.level, s.memoryLimit) + lent
}

// Has implements [program.Owner].
func (o *scriptOwner) Has(stored *script.Script) bool {
	return o.programs.Script(stored.SHA) == stored || o.scripting.read.Get(o.programs, stored.SHA) == stored
}
