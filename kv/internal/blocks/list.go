package blocks

import (
	"encoding/binary"
	"errors"
	"iter"

	"diskv/internal/data/seq"
)

// List is a sealed list. A plain list is one without blocks, whose summary means nothing.
type List struct {
	Entries seq.Seq
	Summary
	// Passed counts the entries that the edits have looked at. It is the same on all members, so a command can pay for it.
	Passed int
}

// Summary has the totals of a list. It follows from the entries, so no image has it.
type Summary struct {
	Head, Tail End
	Blocks     int
	Elements   int // in the blocks
	Bytes      int // of the blocks

	// These differ between members.
	Cold     int // bytes of the blocks on disk
	RowBytes int // of the rows among the entries
	Base     int // the position of the first entry; see [List.All]
}

// End describes the entries between an end of a list and the nearest row.
type End struct{ Entries, Bytes int }

func (e *End) add(entries, bytes int) {
	e.Entries += entries
	e.Bytes += bytes
}

// End returns the head or the tail.
func (s *Summary) End(tail bool) *End {
	if tail {
		return &s.Tail
	}
	return &s.Head
}

// Resize records that the caller has added plain elements at an end, or with negative numbers has removed them.
func (s *Summary) Resize(tail bool, entries, bytes int) {
	s.End(tail).add(entries, bytes)
	if !tail {
		s.Base -= entries
	}
}

// count adds a row to the totals, or with the sign -1 takes it out.
func (s *Summary) count(row seq.Entry, sign int) {
	b := Decode(row)
	s.Blocks += sign
	s.Elements += sign * b.Elements
	s.Bytes += sign * int(b.Ref.Length)
	s.RowBytes += sign * row.Size()
	if b.Value == nil {
		s.Cold += sign * int(b.Ref.Length)
	}
}

// Encode returns the summary as an item keeps it in memory.
func (s *Summary) Encode() []byte {
	fields := [...]int{s.Head.Entries, s.Head.Bytes, s.Tail.Entries, s.Tail.Bytes, s.Blocks, s.Elements, s.Bytes, s.Cold, s.RowBytes, s.Base}
	b := make([]byte, 0, 8*len(fields))
	for _, field := range fields {
		b = binary.LittleEndian.AppendUint64(b, uint64(field))
	}
	return b
}

// Decode is the inverse of Encode.
func (s *Summary) Decode(b []byte) {
	field := func(i int) int { return int(binary.LittleEndian.Uint64(b[8*i:])) }
	*s = Summary{End{field(0), field(1)}, End{field(2), field(3)}, field(4), field(5), field(6), field(7), field(8), field(9)}
}

// Of returns the list of some entries whose rows have passed [CheckRow]. It looks at all of them.
func Of(entries seq.Seq) List {
	l := List{Entries: entries}
	for _, e := range entries.Forward(0, entries.Len()) {
		if IsRow(e) {
			l.count(e, 1)
		}
	}
	l.findEnds()
	return l
}

// findEnds extends both ends to the nearest row, and sets the form. It follows each edit of the rows.
func (l *List) findEnds() {
	if l.Blocks == 0 {
		l.Entries.Form = 0
		return
	}
	l.Entries.Form = Form
	for _, tail := range []bool{false, true} {
		end := l.End(tail)
		l.Entries.Walk(l.Head.Entries, l.Entries.Len()-l.Tail.Entries, tail, func(_ int, e seq.Entry) bool {
			if IsRow(e) {
				return false
			}
			end.add(1, e.Size())
			l.Passed++
			return true
		})
	}
}

// Check returns the first violation of the form. It reads no block from the disk.
func (l *List) Check() error {
	for _, e := range l.Entries.Forward(0, l.Entries.Len()) {
		if IsRow(e) && CheckRow(e) != nil {
			return ErrRow
		}
	}
	derived := Of(l.Entries)
	derived.Base = l.Base
	if l.Blocks == 0 || derived.Summary != l.Summary {
		return errors.New("the totals of a list differ from its blocks")
	}
	return nil
}

// Len returns the number of elements.
func (l *List) Len() int { return l.Entries.Len() - l.Blocks + l.Elements }

// Size returns the bytes of the entries that a plain list with these elements has.
func (l *List) Size() int { return l.Entries.Bytes() - l.RowBytes + l.Bytes }

// middle returns the range of the entries from the first row to the last one.
func (l *List) middle() (from, to int) { return l.Head.Entries, l.Entries.Len() - l.Tail.Entries }

// All yields the blocks with their positions, beginning at an end. Edits at the ends change no position, so a
// member can find a block again after it has spilled it.
func (l *List) All(fromTail bool) iter.Seq2[int, Block] {
	return func(yield func(int, Block) bool) {
		from, to := l.middle()
		l.Entries.Walk(from, to, fromTail, func(i int, e seq.Entry) bool { return !IsRow(e) || yield(l.Base+i, Decode(e)) })
	}
}

// At returns the block at a position, if there is one.
func (l *List) At(position int) (_ Block, found bool) {
	i := position - l.Base
	if i < 0 || i >= l.Entries.Len() || !IsRow(l.Entries.At(i)) {
		return Block{}, false
	}
	return Decode(l.Entries.At(i)), true
}

// Exchange replaces the block at a position by an equal one whose value is elsewhere.
func (l *List) Exchange(position int, b Block) {
	i, row := position-l.Base, b.Row()
	l.count(l.Entries.At(i), -1)
	l.count(row, 1)
	l.Entries = l.Entries.Splice(i, i+1, row)
}

// Distance estimates the entries that a walk passes on its way to an element.
func (l *List) Distance(element int) int {
	from, to := l.middle()
	before, after := element-l.Head.Entries, l.Len()-l.Tail.Entries-element
	return max(min(before, after), 0) * (to - from) / (before + after)
}

// locate returns the index of the entry with an element, and the number of the entry's first element. Rows have no such
// numbers, because a merge would change them all. So it counts from the nearer end.
func (l *List) locate(element int) (index, first int) {
	from, to := l.middle()
	tailAt := l.Len() - l.Tail.Entries
	switch {
	case element < from:
		return element, element
	case element >= tailAt:
		return to + element - tailAt, element
	case element-from < tailAt-element:
		first = from
		for i, e := range l.Entries.Forward(from, to) {
			if element < first+elementsOf(e) {
				return i, first
			}
			first += elementsOf(e)
		}
	default:
		first = tailAt
		for i, e := range l.Entries.Backward(from, to) {
			first -= elementsOf(e)
			if first <= element {
				return i, first
			}
		}
	}
	panic("blocks: the totals of a list differ from its rows")
}

// Forward yields the elements from one number up to, but not including, another one. It ends early at a block that load cannot read.
func (l *List) Forward(from, to int, load Loader) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if from == to {
			return
		}
		index, next := l.locate(from)
		for _, e := range l.Entries.Forward(index, l.Entries.Len()) {
			elements := Expand(e, load)
			for _, element := range elements {
				if next >= from && next < to && !yield(element.Key) {
					return
				}
				next++
			}
			if elements == nil || next >= to {
				return
			}
		}
	}
}

// Backward yields all elements, the last one first. It ends early like [List.Forward].
func (l *List) Backward(load Loader) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, e := range l.Entries.Backward(0, l.Entries.Len()) {
			elements := Expand(e, load)
			for i := range elements {
				if !yield(elements[len(elements)-1-i].Key) {
					return
				}
			}
			if elements == nil {
				return
			}
		}
	}
}

// Expand returns the elements of any entry, or nil if its block cannot be read.
func Expand(e seq.Entry, load Loader) []seq.Entry {
	if !IsRow(e) {
		return []seq.Entry{e}
	}
	b := Decode(e)
	value := load(b)
	if value == nil {
		return nil
	}
	return b.Unpack(value)
}
