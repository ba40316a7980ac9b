package search

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/search/schema"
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
