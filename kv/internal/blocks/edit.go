package blocks

import (
	"diskv/internal/data/seq"
	"diskv/internal/state/cold"
)

// The sizes of blocks and ends. They belong to the log format.
const (
	// A block has this share of list-spill-bytes, within bounds. The largest row fills eight pages of Go's allocator.
	blockShare                  = 16
	smallestBlock, largestBlock = 256, 64<<10 - 32
	// keptBlocks is the size of each plain end, in blocks. So a push and a pop in turns neither seal nor open.
	keptBlocks = 4
)

// BytesFor returns the size of a block under a value of list-spill-bytes.
func BytesFor(setting int64) int {
	return int(min(max(setting/blockShare, smallestBlock), largestBlock))
}

// Seal packs the innermost elements of an end into a block of about some bytes, and returns its size. That is 0 if
// the end has too few elements to spare. The first block of a plain list comes from the tail, and lies next to the head.
func (l *List) Seal(tail bool, bytes int, slot uint64) (sealed int) {
	kept := keptBlocks * bytes
	if l.Blocks == 0 {
		l.divide(kept)
	}
	run, passed, found := l.findRun(tail, bytes, kept)
	if !found {
		return 0
	}
	end := l.End(tail)
	from := end.Entries - passed.Entries
	if tail {
		from = l.Entries.Len() - from - run.Entries
	}
	value := make([]byte, 0, run.Bytes)
	for _, e := range l.Entries.Forward(from, from+run.Entries) {
		value = e.Append(value)
	}
	row := Block{Elements: run.Entries, Slot: slot, Ref: cold.Ref{Length: uint32(len(value)), Sum: cold.Sum(value)}, Value: value}.Row()
	l.splice(tail, from, from+run.Entries, row)
	l.count(row, 1)
	end.add(-passed.Entries, -passed.Bytes)
	l.findEnds()
	return len(value)
}

// divide gives a plain list a head of at least some bytes. The rest is its tail.
func (l *List) divide(bytes int) {
	l.Summary = Summary{Tail: End{l.Entries.Len(), l.Entries.Bytes()}}
	for _, e := range l.Entries.Forward(0, l.Entries.Len()) {
		if l.Head.Bytes >= bytes {
			return
		}
		l.Head.add(1, e.Size())
		l.Tail.add(-1, -e.Size())
		l.Passed++
	}
}

// findRun looks for the elements of the next block, from the inner side of an end outward. passed has them, and the
// elements before them that are too large for a block.
func (l *List) findRun(tail bool, bytes, kept int) (run, passed End, found bool) {
	end := *l.End(tail)
	if end.Bytes < kept+bytes {
		return run, passed, false
	}
	from, to := l.outermost(tail, end.Entries)
	l.Entries.Walk(from, to, !tail, func(_ int, e seq.Entry) bool {
		found = run.Bytes >= cold.MinValue && run.Bytes+e.Size() > bytes
		if found || end.Bytes-passed.Bytes-e.Size() < kept {
			return false
		}
		passed.add(1, e.Size())
		run.add(1, e.Size())
		if run.Bytes > cold.MaxValue {
			run = End{}
		}
		return true
	})
	l.Passed += passed.Entries
	return run, passed, found
}

// outermost returns the range of some entries at an end.
func (l *List) outermost(tail bool, entries int) (from, to int) {
	if tail {
		return l.Entries.Len() - entries, l.Entries.Len()
	}
	return 0, entries
}

// splice edits the entries on one side of the other rows, which keep their positions.
func (l *List) splice(tail bool, from, to int, add ...seq.Entry) {
	l.Entries = l.Entries.Splice(from, to, add...)
	if !tail {
		l.Base -= len(add) - (to - from)
	}
}

// Open replaces the block next to an end by its elements, and returns that block. It does nothing if load cannot read it.
func (l *List) Open(tail bool, load Loader) (_ Block, opened bool) {
	i, last := l.middle()
	if tail {
		i = last - 1
	}
	row := l.Entries.At(i)
	elements := Expand(row, load)
	if elements == nil {
		return Block{}, false
	}
	b := Decode(row)
	l.count(row, -1)
	l.splice(tail, i, i+1, elements...)
	l.End(tail).add(b.Elements, int(b.Ref.Length))
	l.Passed += b.Elements
	l.findEnds()
	return b, true
}

// Drop removes whole blocks with up to n elements from an empty end, without reading them. It returns the number of their elements.
func (l *List) Drop(tail bool, n int) (dropped int) {
	rows := 0
	l.Entries.Walk(0, l.Entries.Len(), tail, func(_ int, e seq.Entry) bool {
		if !IsRow(e) || dropped+elementsOf(e) > n {
			return false
		}
		dropped += elementsOf(e)
		l.count(e, -1)
		rows++
		return true
	})
	from, to := l.outermost(tail, rows)
	l.splice(tail, from, to)
	l.Passed += rows
	l.findEnds()
	return dropped
}

// Joined returns the list of some entries, which are those of two lists. One of these must have blocks. Their inner ends stay plain.
func Joined(entries seq.Seq, first, second *List) List {
	l := List{Entries: entries}
	l.Entries.Form = Form
	for _, part := range []*List{first, second} {
		l.Blocks += part.Blocks
		l.Elements += part.Elements
		l.Bytes += part.Bytes
		l.Cold += part.Cold
		l.RowBytes += part.RowBytes
	}
	l.Head, l.Tail = first.Head, second.Tail
	if first.Blocks == 0 {
		l.Head = second.Head
		l.Head.add(first.Entries.Len(), first.Entries.Bytes())
	}
	if second.Blocks == 0 {
		l.Tail = first.Tail
		l.Tail.add(second.Entries.Len(), second.Entries.Bytes())
	}
	return l
}
