package stream

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/quoted"
)

// Content is a whole stream, for export and import.
type Content struct {
	Head
	Entries []Entry // in ascending order
	Groups  []GroupContent

	Window   Window
	Messages []Message // those of a producer together, the oldest first
}

// GroupContent is a whole consumer group.
type GroupContent struct {
	Group
	Consumers []Consumer
	Pending   []Pending
}

// Size bounds the result of Rows. Rows repeat names, so they may be far larger than an import.
func (c *Content) Size() (rows, size int) {
	rows = 1 + len(c.Entries)
	for _, e := range c.Entries {
		size += len(e.Fields)
	}
	for _, g := range c.Groups {
		n := 1 + len(g.Consumers) + 2*len(g.Pending)
		rows, size = rows+n, size+n*len(g.Name)
		for _, consumer := range g.Consumers {
			size += len(consumer.Name)
		}
		for _, p := range g.Pending {
			size += 2 * len(p.Consumer)
		}
	}
	if c.Window != (Window{}) {
		rows++
	}
	for _, m := range c.Messages {
		rows, size = rows+3, size+3*(len(m.Producer)+len(m.IID))
	}
	return rows, size + rows*6*maxNumber
}

// Rows returns the sorted rows, or an error for an impossible stream. Groups, consumers and
// pending entries may have any order.
func (c *Content) Rows() ([]seq.Entry, error) {
	n, _ := c.Size()
	rows, last := make([]seq.Entry, 0, n), ID{}
	for _, e := range c.Entries {
		if err := e.CheckAfter(last); err != nil {
			return nil, err
		}
		rows, last = append(rows, e.Row()), e.ID
	}
	err := c.OtherRows(last, len(c.Entries), func(row seq.Entry) bool {
		rows = append(rows, row)
		return true
	})
	if err != nil {
		return nil, err
	}
	rest := rows[len(c.Entries):]
	slices.SortFunc(rest, func(a, b seq.Entry) int { return bytes.Compare(a.Key, b.Key) })
	for i := 1; i < len(rest); i++ {
		if bytes.Equal(rest[i-1].Key, rest[i].Key) {
			return nil, errors.New("a consumer group, consumer or pending entry occurs twice")
		}
	}
	return rows, nil
}

// CheckAfter returns an error unless the entry may follow the one with an ID.
func (e Entry) CheckAfter(last ID) error {
	if !last.Less(e.ID) {
		return fmt.Errorf("entry %v follows %v", e.ID, last)
	}
	if n := e.Fields.Len(); n == 0 || n%2 != 0 {
		return fmt.Errorf("entry %v has %d fields and values", e.ID, n)
	}
	return nil
}

var errStopped = errors.New("the receiver of the rows has stopped")

// OtherRows passes the rows of the head, the groups and the producers to add, in any order. They follow
// length entries that end with an ID. It returns an error for an impossible stream, and when
// add returns false. The caller must refuse a repeated key.
func (c *Content) OtherRows(last ID, length int, add func(seq.Entry) bool) error {
	if c.Last.Less(last) || c.Added < int64(length) {
		return errors.New("the head does not cover all entries")
	}
	if !add(c.Row()) {
		return errStopped
	}
	for _, g := range c.Groups {
		if err := g.rows(add); err != nil {
			return quoted.Errorf("consumer group %.64q: %w", g.Name, err)
		}
	}
	return c.producerRows(add)
}

func (g *GroupContent) rows(add func(seq.Entry) bool) error {
	if g.Read < Unknown {
		return fmt.Errorf("it has read %d entries", g.Read)
	}
	consumers, pending, known := Consumers(g.Name), PendingIn(g.Name), map[string]bool{}
	for _, c := range g.Consumers {
		if !add(c.Row(consumers)) {
			return errStopped
		}
		known[string(c.Name)] = true
	}
	for _, p := range g.Pending {
		if !known[string(p.Consumer)] || p.ID == (ID{}) || p.Deliveries < 0 {
			return fmt.Errorf("pending entry %v has an invalid consumer, ID or count", p.ID)
		}
		if !add(p.Row(pending)) || !add(seq.Entry{Key: OwnedBy(g.Name, p.Consumer).Key(p.ID)}) {
			return errStopped
		}
	}
	if !add(g.Row()) {
		return errStopped
	}
	return nil
}

// Read returns the content of valid rows, in their order.
func Read(rows *seq.Seq) *Content { return ReadRows(rows.Forward(0, rows.Len())) }

// ReadRows is Read for the rows from any index on.
func ReadRows(rows iter.Seq2[int, seq.Entry]) *Content {
	c, groups := &Content{}, map[string]int{}
	for _, row := range rows {
		switch {
		case len(row.Key) == 0 || row.Key[0] < headRow:
			c.Entries = append(c.Entries, ReadEntry(row))
		case row.Key[0] == headRow:
			c.Head = ReadHead(row.Value)
		case row.Key[0] == groupRow:
			g := ReadGroup(row)
			groups[string(g.Name)] = len(c.Groups)
			c.Groups = append(c.Groups, GroupContent{Group: g})
		case row.Key[0] == windowRow:
			c.Window = ReadWindow(row.Value)
		case row.Key[0] == producedRow:
			c.Messages = append(c.Messages, ReadMessage(row))
		case row.Key[0] > windowRow:
		default:
			rest := reader(row.Key[1:])
			if i, known := groups[string(rest.string())]; known {
				c.Groups[i].read(row.Key[:len(row.Key)-len(rest)], row)
			}
		}
	}
	return c
}

func (g *GroupContent) read(table Prefix, row seq.Entry) {
	switch table[0] {
	case consumerRow:
		g.Consumers = append(g.Consumers, ReadConsumer(table, row))
	case pendingRow:
		g.Pending = append(g.Pending, ReadPending(table, row))
	}
}

// HeadAndGroups yields the rows that [Read] needs to understand any other ones.
func HeadAndGroups(rows *seq.Seq) iter.Seq2[int, seq.Entry] {
	from, _, _ := rows.Search([]byte{headRow})
	to, _, _ := rows.Search([]byte{consumerRow})
	return rows.Forward(from, to)
}
