package search

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
)

// At level 0.3 no cursor stays open: the first reply has all rows and the cursor 0.

func readThirdCursor(w *schema.Words) {
	if w.Take("MAXIDLE") {
		w.Count()
	}
	if w.Take("COUNT") {
		w.Failf("diskv does not support the COUNT of a cursor; leave it out to get all rows at once, or use SORTBY and LIMIT")
	}
}

// useThirdCursor implements FT.CURSOR READ and DEL, with the errors by which clients know an exhausted cursor.
func useThirdCursor(c *command.Call) {
	const reason = ": the reply of FT.AGGREGATE has had all rows"
	switch {
	case !begin(c):
	case command.Is(c.Args[1], "READ"):
		c.Fail("Cursor not found" + reason)
	case command.Is(c.Args[1], "DEL"):
		c.Fail("Cursor does not exist" + reason)
	default:
		c.Fail("ERR FT.CURSOR takes READ or DEL")
	}
}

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
