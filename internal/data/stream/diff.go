package stream

import "diskv/internal/data/seq"

// Edits are the differences between two versions of a stream, each list in the order of the rows.
type Edits struct {
	OldHead, Head Head
	OldLength     int
	// Trimmed counts the removed entries at the start, unless MaxDeleted has changed. Deleted has
	// the other removed entries.
	Trimmed int
	Deleted []ID
	Added   []Entry
	// Rewritten marks an entry with other fields, or a new one that does not follow the old head.
	Rewritten bool

	Created, Moved, Destroyed []Group
	Joined, Left              []InGroup[Consumer] // a consumer's dates make no difference
	Delivered, Acknowledged   []InGroup[Pending]

	OldWindow, Window Window    // zero unless they differ
	Produced          []Message // new ones
}

// InGroup is a consumer or a pending entry with the name of its group.
type InGroup[T any] struct {
	Group []byte
	Row   T
}

// Compare returns the edits between the rows of two valid streams. old may be empty. pace is that
// of [seq.Diff].
func Compare(old, next *seq.Seq, pace func(bytes int) bool) *Edits {
	oldLength, oldHead, _ := old.Search(HeadKey)
	length, head, _ := next.Search(HeadKey)
	e := &Edits{OldHead: ReadHead(oldHead), Head: ReadHead(head), OldLength: oldLength}
	first := MaxID
	if length > 0 {
		first = Entries.ID(next.At(0).Key)
	}
	seq.Diff(old, next, pace, func(d seq.Difference) {
		if d.Key[0] < headRow {
			e.addEntry(d, first)
		} else {
			e.addRow(d)
		}
	})
	return e
}

// addEntry takes a difference between entries. first is the first ID of the next stream.
func (e *Edits) addEntry(d seq.Difference, first ID) {
	switch id := Entries.ID(d.Key); {
	case d.InNext:
		e.Rewritten = e.Rewritten || d.InOld || !e.OldHead.Last.Less(id)
		e.Added = append(e.Added, Entry{id, d.New})
	case id.Less(first) && e.OldHead.MaxDeleted == e.Head.MaxDeleted:
		e.Trimmed++
	default:
		e.Deleted = append(e.Deleted, id)
	}
}

// addRow takes a difference between the other rows.
func (e *Edits) addRow(d seq.Difference) {
	row := seq.Entry{Key: d.Key, Value: d.New}
	if !d.InNext {
		row.Value = d.Old
	}
	rest := reader(d.Key[1:])
	group := rest.string() // of a consumer or a pending entry
	table := Prefix(d.Key[:len(d.Key)-len(rest)])
	switch kind := d.Key[0]; {
	case kind == windowRow:
		e.OldWindow, e.Window = ReadWindow(d.Old), ReadWindow(d.New)
	case kind == ageRow && d.InNext:
		e.Produced = append(e.Produced, ReadMessage(row))
	case kind == groupRow && !d.InOld:
		e.Created = append(e.Created, ReadGroup(row))
	case kind == groupRow && !d.InNext:
		e.Destroyed = append(e.Destroyed, ReadGroup(row))
	case kind == groupRow:
		e.Moved = append(e.Moved, ReadGroup(row))
	case kind != consumerRow && kind != pendingRow, e.destroys(group):
	case kind == consumerRow && !d.InOld:
		e.Joined = append(e.Joined, InGroup[Consumer]{group, ReadConsumer(table, row)})
	case kind == consumerRow && !d.InNext:
		e.Left = append(e.Left, InGroup[Consumer]{group, ReadConsumer(table, row)})
	case kind == pendingRow && d.InNext:
		e.Delivered = append(e.Delivered, InGroup[Pending]{group, ReadPending(table, row)})
	case kind == pendingRow:
		e.Acknowledged = append(e.Acknowledged, InGroup[Pending]{group, ReadPending(table, row)})
	}
}

// destroys reports whether a group is the last destroyed one. No command destroys several.
func (e *Edits) destroys(group []byte) bool {
	return len(e.Destroyed) > 0 && string(e.Destroyed[len(e.Destroyed)-1].Name) == string(group)
}
