package scripting

import "diskv/internal/redis/script"

// The compiled forms of scripts are a cache of one member. Beyond a small share they borrow memory that is free, and
// return it when the data or the clients need it. No reply, price or digest depends on them.

// Lend sets the free memory in bytes that the compiled forms may take beyond their own share, and returns how much of it they have.
func (s *Scripts) Lend(bytes int64) (borrowed int64) {
	s.lent = bytes
	s.hasLender = true
	s.Compiled.Trim(s)
	return max(s.Compiled.Bytes()-s.Store.CompiledShare(), 0)
}

// CompiledLimit implements [program.Owner]. Nobody lends memory during the replay of a log, so that takes a part of what the data may still have.
func (s *Scripts) CompiledLimit() int64 {
	const unusedShare = 4
	lent := s.lent
	if !s.hasLender {
		lent = s.Store.Unused() / unusedShare
	}
	return s.Store.CompiledShare() + lent
}

// Has implements [program.Owner].
func (s *Scripts) Has(stored *script.Script) bool {
	return s.programs().Script(stored.SHA) == stored || s.read.Get(s.programs(), stored.SHA) == stored
}
