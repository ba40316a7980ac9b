package stream

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"diskv/internal/seq"
)

// Content is a whole stream, for export and import.
type Content struct {
	Head
	Entries []Entry // in ascending order
	Groups  []GroupContent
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
	return rows, size + rows*6*maxNumber
}

// Rows returns the sorted rows, or an error for an impossible stream. Groups, consumers and
// pending entries may have any order.
func (c *Content) Rows() ([]seq.Entry, error) {
	n, _ := c.Size()
	rows, last := make([]seq.Entry, 0, n), ID{}
	for _, e := range c.Entries {
		if !last.Less(e.ID) {
			return nil, fmt.Errorf("entry %v follows %v", e.ID, last)
		}
		if n := e.Fields.Len(); n == 0 || n%2 != 0 {
			return nil, fmt.Errorf("entry %v has %d fields and values", e.ID, n)
		}
		rows, last = append(rows, e.Row()), e.ID
	}
	if c.Last.Less(last) || c.Added < int64(len(c.Entries)) {
		return nil, errors.New("the head does not cover all entries")
	}
	rows = append(rows, c.Row())
	for _, g := range c.Groups {
		var err error
		if rows, err = g.appendRows(rows); err != nil {
			return nil, fmt.Errorf("consumer group %.64q: %w", g.Name, err)
		}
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

func (g *GroupContent) appendRows(rows []seq.Entry) ([]seq.Entry, error) {
	if g.Read < Unknown {
		return nil, fmt.Errorf("it has read %d entries", g.Read)
	}
	consumers, pending, known := Consumers(g.Name), PendingIn(g.Name), map[string]bool{}
	for _, c := range g.Consumers {
		rows, known[string(c.Name)] = append(rows, c.Row(consumers)), true
	}
	for _, p := range g.Pending {
		if !known[string(p.Consumer)] || p.ID == (ID{}) || p.Deliveries < 0 {
			return nil, fmt.Errorf("pending entry %v has an invalid consumer, ID or count", p.ID)
		}
		rows = append(rows, p.Row(pending), seq.Entry{Key: OwnedBy(g.Name, p.Consumer).Key(p.ID)})
	}
	return append(rows, g.Row()), nil
}

// Read returns the content of valid rows, in their order.
func Read(rows *seq.Seq) *Content {
	c, groups := &Content{}, map[string]int{}
	for _, row := range rows.Forward(0, rows.Len()) {
		switch {
		case len(row.Key) == 0 || row.Key[0] < headRow:
			c.Entries = append(c.Entries, ReadEntry(row))
		case row.Key[0] == headRow:
			c.Head = ReadHead(row.Value)
		case row.Key[0] == groupRow:
			g := ReadGroup(row)
			groups[string(g.Name)] = len(c.Groups)
			c.Groups = append(c.Groups, GroupContent{Group: g})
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
