package stream

import (
	"bytes"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// Diff implements [value.Type]. Commands cannot reach every stream, so any but the simplest new one goes as a payload.
func (Type) Diff(to *effect.Change) bool {
	c := change{to}
	if !c.Creates() {
		c.PayComparison()
		return c.editStream()
	}
	const firstRows = 2 // the head, and one entry or one group
	rows, produced := stream.WindowAt(new(c.Next.Entries()))
	if rows == firstRows && c.editStream() {
		return true
	}
	c.PayRestore()
	dialect := rdb.Redis62
	withProducers := false
	if produced {
		withProducers = c.Offer(rdb.Producers, c.Describe)
	}
	if withProducers {
		dialect = rdb.Redis86
	} else if c.Offer(rdb.StreamCounters, c.Describe) {
		dialect = rdb.Redis70
	}
	switch {
	case !rdb.HasDisputedSize(new(c.Next.Entries()), c.Going):
		c.Restore(dialect)
	case !c.Has(release.ShortBackSizes):
		c.restoreDisputed(dialect)
	default:
		c.restoreAndAdd(dialect)
	}
	return true
}

// restoreAndAdd creates a stream whose listpacks would suit only some replicas. The payload has all but the entries.
func (c change) restoreAndAdd(dialect rdb.Dialect) {
	rows := c.Next.Entries()
	length, _, _ := rows.Search(stream.HeadKey)
	rest := stream.ReadRows(rows.Forward(length, rows.Len()))
	head := rest.Head
	rest.MaxDeleted = stream.ID{} // XSETID refuses a last ID below it
	kind := dialect.StreamKind(rest)
	c.RestoreAs(kind, func(w *rdb.Writer) { w.Stream(kind, slices.Values(rest.Entries), rest, c.Going) })
	c.Command("XSETID", c.Key, idText(stream.ID{}))
	for _, row := range rows.Forward(0, length) {
		if !c.addEntry(stream.ReadEntry(row)) {
			return
		}
	}
	if head.Last.Less(head.MaxDeleted) {
		head.MaxDeleted = head.Last
	}
	c.setHead(head, stream.Head{})
}

// change records the change of a stream.
type change struct{ *effect.Change }

// editStream records the edits of a stream, which may be absent. It returns false if no commands make them.
func (c change) editStream() bool {
	old, next := value.EntriesOf(c.Old), c.Next.Entries()
	e := stream.Compare(&old, &next, c.Going)
	if c.Has(release.ReplicaDialects) {
		dropReleased(e, &next)
	}
	reached := headAfter(e)
	if !reachable(e, reached, &next) {
		return false
	}
	c.editEntries(e)
	for _, g := range e.Destroyed {
		c.Command("XGROUP", []byte("DESTROY"), c.Key, g.Name)
	}
	for _, g := range e.Created {
		c.place(g, "CREATE", []byte("MKSTREAM"))
	}
	c.setHead(e.Head, reached)
	c.editGroups(e)
	c.editProducers(e, &next)
	return true
}

// setHead records the way from the head that a replica has reached to another one.
func (c change) setHead(h, reached stream.Head) {
	if h == reached {
		return
	}
	if c.Offer(rdb.StreamCounters, c.Describe) {
		c.Command("XSETID", c.Key, idText(h.Last), []byte("ENTRIESADDED"), effect.Decimal(h.Added), []byte("MAXDELETEDID"), idText(h.MaxDeleted))
	} else if h.Last != reached.Last {
		c.Command("XSETID", c.Key, idText(h.Last))
	}
}

// place creates or moves a group. Without a dialect a replica may be a Redis 6.2, which refuses the counter of
// a group. So a command without it comes first.
func (c change) place(g stream.Group, subcommand string, options ...[]byte) {
	send := func(counter ...[]byte) {
		c.Command("XGROUP", slices.Concat([][]byte{[]byte(subcommand), c.Key, g.Name, idText(g.Last)}, options, counter)...)
	}
	revised := c.Has(release.ReplicaDialects)
	if revised && g.Read == stream.Unknown {
		send()
		return
	}
	if !c.Offer(rdb.StreamCounters, c.Describe) {
		send()
		return
	}
	if revised && c.Dialect() == rdb.AnyDialect {
		send()
		subcommand, options = "SETID", nil
	}
	send([]byte("ENTRIESREAD"), effect.Decimal(g.Read))
}

// dropReleased turns the release of a pending entry whose entry is deleted into its acknowledgement, because XCLAIM
// needs the entry. Nobody owns it or can receive it, and the next claim would remove it.
func dropReleased(e *stream.Edits, next *seq.Seq) {
	e.Delivered = slices.DeleteFunc(e.Delivered, func(p stream.InGroup[stream.Pending]) bool {
		dead := p.Row.Released() && !hasEntry(next, p.Row.ID)
		if dead {
			e.Acknowledged = append(e.Acknowledged, p)
		}
		return dead
	})
}

func hasEntry(rows *seq.Seq, id stream.ID) bool {
	_, _, found := rows.Search(stream.Entries.Key(id))
	return found
}

// editProducers records the window and the new messages. The replica forgets old ones by itself.
func (c change) editProducers(e *stream.Edits, next *seq.Seq) {
	old, w := e.OldWindow, e.Window
	resized := w != stream.Window{} && (w.Duration != old.Duration || w.Messages != old.Messages)
	if !resized && len(e.Produced) == 0 {
		return
	}
	if !c.Offer(rdb.Producers, c.Describe) {
		return
	}
	if resized {
		c.Command("XCFGSET", c.Key, []byte("IDMP-DURATION"), effect.Decimal(w.Duration), []byte("IDMP-MAXSIZE"), effect.Decimal(w.Messages))
	}
	for _, m := range e.Produced {
		if c.Going(work.Seek) && hasEntry(next, m.ID) {
			c.Command("XIDMPRECORD", c.Key, m.Producer, m.IID, idText(m.ID))
		}
	}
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
	return !slices.ContainsFunc(e.Delivered, func(p stream.InGroup[stream.Pending]) bool { return !hasEntry(next, p.Row.ID) })
}

func (c change) editEntries(e *stream.Edits) {
	if e.Trimmed > 0 {
		c.Command("XTRIM", c.Key, []byte("MAXLEN"), effect.Decimal(int64(e.OldLength-e.Trimmed)))
	}
	deletions := c.Batch("XDEL")
	for _, id := range e.Deleted {
		deletions.Add(idText(id))
	}
	deletions.Flush()
	for _, entry := range e.Added {
		if !c.addEntry(entry) {
			return
		}
	}
}

// addEntry records an XADD. It returns false if further commands are useless.
func (c change) addEntry(entry stream.Entry) bool {
	c.Pay(effect.RowWork)
	if !c.Going(0) {
		return false
	}
	c.Begin("XADD", 2+entry.Fields.Len())
	c.Word(c.Key)
	c.Word(idText(entry.ID))
	for text := range entry.Fields.All() {
		c.Word(text)
	}
	return true
}

// editGroups records the changes inside the groups that remain.
func (c change) editGroups(e *stream.Edits) {
	for _, m := range e.Joined {
		c.Command("XGROUP", []byte("CREATECONSUMER"), c.Key, m.Group, m.Row.Name)
	}
	var run effect.Batch
	for i, p := range e.Acknowledged {
		if i == 0 || !bytes.Equal(p.Group, e.Acknowledged[i-1].Group) {
			run.Flush()
			run = c.Batch("XACK", p.Group)
		}
		run.Add(idText(p.Row.ID))
	}
	for i, p := range e.Delivered {
		if i == 0 || !sameDelivery(p, e.Delivered[i-1]) {
			run.Flush()
			run = c.Batch("XCLAIM", p.Group, p.Row.Consumer, []byte("0"))
			run.Tail = [][]byte{[]byte("TIME"), effect.Decimal(p.Row.Delivered), []byte("RETRYCOUNT"), effect.Decimal(p.Row.Deliveries), []byte("FORCE"), []byte("JUSTID")}
		}
		run.Add(idText(p.Row.ID))
		c.Going(work.Visit)
	}
	run.Flush()
	for _, m := range e.Left {
		c.Command("XGROUP", []byte("DELCONSUMER"), c.Key, m.Group, m.Row.Name)
	}
	for _, g := range e.Moved {
		c.place(g, "SETID")
	}
}

// sameDelivery reports whether two pending entries differ only in their IDs.
func sameDelivery(a, b stream.InGroup[stream.Pending]) bool {
	return bytes.Equal(a.Group, b.Group) && bytes.Equal(a.Row.Consumer, b.Row.Consumer) &&
		a.Row.Delivered == b.Row.Delivered && a.Row.Deliveries == b.Row.Deliveries
}
