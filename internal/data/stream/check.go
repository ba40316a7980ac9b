package stream

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"diskv/internal/data/seq"
)

// Check returns an error unless the rows are exactly those of a possible stream.
func Check(rows *seq.Seq) error {
	if err := CheckFrom(rows, 0); err != nil {
		return err
	}
	return CheckEnd(rows)
}

// CheckFrom checks the rows from an index on, which follow checked ones. A row refers only to
// earlier rows, so a stream that arrives in parts needs each row checked once.
func CheckFrom(rows *seq.Seq, first int) error {
	var previous seq.Entry
	for i, row := range rows.Forward(max(first-1, 0), rows.Len()) {
		if i >= first && (bytes.Compare(previous.Key, row.Key) >= 0 || !fits(rows, i, previous, row)) {
			return malformed(i)
		}
		previous = row
	}
	return nil
}

func malformed(row int) error {
	return fmt.Errorf("row %d is malformed, misplaced or contradicts another one", row)
}

// CheckEnd returns an error if checked rows are only the beginning of a stream.
func CheckEnd(rows *seq.Seq) error {
	if !has(rows, HeadKey) {
		return errors.New("the head is missing")
	}
	pending, _, _ := rows.Search([]byte{pendingRow})
	owned, _, _ := rows.Search([]byte{ownedRow})
	if end, _ := WindowAt(rows); owned-pending != end-owned {
		return errors.New("a pending entry has no owner")
	}
	return checkProducersEnd(rows)
}

// fits reports whether the row at an index is well-formed, and agrees with the earlier rows.
func fits(rows *seq.Seq, i int, previous, row seq.Entry) bool {
	switch kind := row.Key[0]; {
	case kind < headRow:
		e := ReadEntry(row)
		fields := slices.Collect(e.Fields.All())
		return e.ID != ID{} && len(fields) > 0 && len(fields)%2 == 0 && equal(row, Entry{e.ID, NewFields(fields)}.Row())
	case kind == headRow:
		h := ReadHead(row.Value)
		return !h.Last.Less(Entries.ID(previous.Key)) && h.Added >= int64(i) && equal(row, h.Row())
	case kind == groupRow:
		g := ReadGroup(row)
		return g.Read >= Unknown && equal(row, g.Row())
	case kind >= windowRow:
		return fitsProducers(rows, row)
	default:
		return fitsGroup(rows, row)
	}
}

// fitsGroup is fits for the rows within a consumer group.
func fitsGroup(rows *seq.Seq, row seq.Entry) bool {
	rest := reader(row.Key[1:])
	group := rest.string()
	consumers, pending := Consumers(group), PendingIn(group)
	switch {
	case bytes.HasPrefix(row.Key, consumers):
		return has(rows, Groups.Named(group)) && equal(row, ReadConsumer(consumers, row).Row(consumers))
	case bytes.HasPrefix(row.Key, pending):
		p := ReadPending(pending, row)
		return p.ID != ID{} && p.Deliveries >= 0 && has(rows, consumers.Named(p.Consumer)) && equal(row, p.Row(pending))
	default:
		consumer := rest.string()
		id := rest.id()
		key := pending.Key(id)
		_, value, found := rows.Search(key)
		return found && bytes.Equal(ReadPending(pending, seq.Entry{Key: key, Value: value}).Consumer, consumer) &&
			equal(row, seq.Entry{Key: OwnedBy(group, consumer).Key(id)})
	}
}

func has(rows *seq.Seq, key []byte) bool {
	_, _, found := rows.Search(key)
	return found
}

func equal(a, b seq.Entry) bool { return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) }
