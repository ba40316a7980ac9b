package search

import "diskv/kv/internal/work"

// followUnbounded updates the indexes as feature level 0.3 does: a command pays also for its deletions, and expiry and
// eviction have no limits.
func (s *Set) followUnbounded(c keyChange, b *work.Budget) {
	if !b.InCommand() || s.evicting {
		b = pausingWith(b, unlimitedWork)
		defer func() { s.unpaid += b.Spent() }()
	}
	before := b.Spent()
	for i, e := range s.list {
		if e.db == c.db && b.Spend(e.matchWork()) && c.concerns(e) {
			s.update(i, c, b)
		}
	}
	b.Wrote(before - b.Spent())
}

// Evicting says whether the present command evicts. Its budget does not pay for the indexes then, or a large document would
// undo each eviction that names it.
func (s *Set) Evicting(yes bool) { s.evicting = yes }
