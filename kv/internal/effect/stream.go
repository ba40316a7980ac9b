package effect

import (
	"bytes"
	"slices"

	"diskv/internal/rdb"
	"diskv/internal/seq"
	"diskv/internal/stream"
	"diskv/kv/internal/family"
	"diskv/kv/internal/work"
)

// createStream builds a stream under an absent key. Only a payload can hold every stream.
func (c *change) createStream() {
	const firstRows = 2 // the head, and one entry or one group
	if c.next.Count() == firstRows && c.editStream() {
		return
	}
	kind, write := family.NewEncoder(rdb.Redis70, c.wallOffset, c.going).Value(c.next)
	size := rdb.Size(write)
	c.begin(c.db, "RESTORE", 4)
	c.word(c.key)
	c.text("0")
	c.beginWord(size)
	rdb.Write(kind, write, c.part)
	c.endWord()
	c.text("REPLACE")
}

// editStream is [change.edit] for a stream. The old item may be absent.
func (c *change) editStream() bool {
	old, next := seq.Seq{}, c.next.Entries()
	if !absent(c.old) {
		old = c.old.Entries()
	}
	e := stream.Compare(&old, &next, c.going)
	reached := headAfter(e)
	if !reachable(e, reached, &next) {
		return false
	}
	c.editEntries(e)
	for _, g := range e.Destroyed {
		c.command(c.db, "XGROUP", []byte("DESTROY"), c.key, g.Name)
	}
	for _, g := range e.Created {
		c.command(c.db, "XGROUP", []byte("CREATE"), c.key, g.Name, idText(g.Last), []byte("MKSTREAM"), []byte("ENTRIESREAD"), decimal(g.Read))
	}
	if h := e.Head; h != reached {
		c.command(c.db, "XSETID", c.key, idText(h.Last), []byte("ENTRIESADDED"), decimal(h.Added), []byte("MAXDELETEDID"), idText(h.MaxDeleted))
	}
	c.editGroups(e)
	return true
}

func idText(id stream.ID) []byte { return id.Append(nil) }

// headAfter returns the head of a replica that has added and deleted the entries.
func headAfter(e *stream.Edits) stream.Head {
	h := e.OldHead
	if n := len(e.Deleted); n > 0 && h.MaxDeleted.Less(e.Deleted[n-1]) {
		h.MaxDeleted = e.Deleted[n-1]
	}
	for _, entry := range e.Added {
		h.Last, h.Added = entry.ID, stream.Increment(h.Added)
	}
	return h
}

// reachable reports whether commands can make the edits. XSETID never clears the largest deleted
// ID, and newer servers refuse a last ID below it. XCLAIM needs the entry.
func reachable(e *stream.Edits, reached stream.Head, next *seq.Seq) bool {
	h := e.Head
	clears := h.MaxDeleted == stream.ID{} && reached.MaxDeleted != stream.ID{}
	if e.Rewritten || len(e.Destroyed) > 1 || h != reached && (clears || h.Last.Less(h.MaxDeleted) || h.Last.Less(reached.MaxDeleted)) {
		return false
	}
	return !slices.ContainsFunc(e.Delivered, func(p stream.InGroup[stream.Pending]) bool {
		_, _, found := next.Search(stream.Entries.Key(p.Row.ID))
		return !found
	})
}

func (c *change) editEntries(e *stream.Edits) {
	if e.Trimmed > 0 {
		c.command(c.db, "XTRIM", c.key, []byte("MAXLEN"), decimal(int64(e.OldLength-e.Trimmed)))
	}
	deletions := c.batch("XDEL")
	for _, id := range e.Deleted {
		deletions.add(idText(id))
	}
	deletions.flush()
	for _, entry := range e.Added {
		c.begin(c.db, "XADD", 2+entry.Fields.Len())
		c.word(c.key)
		c.word(idText(entry.ID))
		for text := range entry.Fields.All() {
			c.word(text)
		}
	}
}

// editGroups records the changes inside the groups that remain.
func (c *change) editGroups(e *stream.Edits) {
	for _, m := range e.Joined {
		c.command(c.db, "XGROUP", []byte("CREATECONSUMER"), c.key, m.Group, m.Row.Name)
	}
	var run batch
	for i, p := range e.Acknowledged {
		if i == 0 || !bytes.Equal(p.Group, e.Acknowledged[i-1].Group) {
			run.flush()
			run = c.batch("XACK", p.Group)
		}
		run.add(idText(p.Row.ID))
	}
	for i, p := range e.Delivered {
		if i == 0 || !sameDelivery(p, e.Delivered[i-1]) {
			run.flush()
			run = c.batch("XCLAIM", p.Group, p.Row.Consumer, []byte("0"))
			run.tail = [][]byte{[]byte("TIME"), decimal(p.Row.Delivered), []byte("RETRYCOUNT"), decimal(p.Row.Deliveries), []byte("FORCE"), []byte("JUSTID")}
		}
		run.add(idText(p.Row.ID))
		c.going(work.Visit)
	}
	run.flush()
	for _, m := range e.Left {
		c.command(c.db, "XGROUP", []byte("DELCONSUMER"), c.key, m.Group, m.Row.Name)
	}
	for _, g := range e.Moved {
		c.command(c.db, "XGROUP", []byte("SETID"), c.key, g.Name, idText(g.Last), []byte("ENTRIESREAD"), decimal(g.Read))
	}
}

// sameDelivery reports whether two pending entries differ only in their IDs.
func sameDelivery(a, b stream.InGroup[stream.Pending]) bool {
	return bytes.Equal(a.Group, b.Group) && bytes.Equal(a.Row.Consumer, b.Row.Consumer) &&
		a.Row.Delivered == b.Row.Delivered && a.Row.Deliveries == b.Row.Deliveries
}
