package kv

import (
	"bytes"
	"slices"

	"diskv/internal/resp"
	"diskv/internal/seq"
	"diskv/internal/stream"
)

var streamCommands = []*Spec{
	{"xack", -4, Write | Fast, 1, 1, 1, "RW update", short, "stream", "5.0.0", "O(log(N)) for each ID.", "Acknowledge pending entries", nil, xack},
	{"xadd", -5, Write | DenyOOM | Fast | feeds, 1, 1, 1, "RW update", short, "stream", "5.0.0", "O(log(N))", "Add an entry at the end of a stream", nil, xadd},
	{"xautoclaim", -6, Write | Fast, 1, 1, 1, "RW delete", manyValues, "stream", "6.2.0", "O(log(N)) for each visited entry.", "Give the next idle pending entries to a consumer", nil, xautoClaim},
	{"xclaim", -6, Write | Fast, 1, 1, 1, "RW update", valuePerKey, "stream", "5.0.0", "O(log(N)) for each ID.", "Give pending entries to a consumer", nil, xclaim},
	{"xdel", -3, Write | Fast, 1, 1, 1, "RW delete", short, "stream", "5.0.0", "O(log(N)) for each ID.", "Remove entries by their IDs", nil, xdel},
	{"xgroup", -2, 0, 0, 0, 0, "", short, "stream", "5.0.0", "Depends on subcommand.", "A container for commands that change consumer groups", xgroupSubcommands, nil},
	{"xinfo", -2, 0, 0, 0, 0, "", short, "stream", "5.0.0", "Depends on subcommand.", "A container for commands that describe streams", xinfoSubcommands, nil},
	{"xlen", 2, ReadOnly | Fast, 1, 1, 1, "RO", short, "stream", "5.0.0", "O(log(N))", "Count the entries", nil, xlen},
	{"xpending", -3, ReadOnly | lastNullArray, 1, 1, 1, "RO access", manyValues, "stream", "5.0.0", "O(log(N)) for each visited entry or consumer.", "Count or list the pending entries of a consumer group", nil, xpending},
	{"xrange", -4, ReadOnly | nullArrays, 1, 1, 1, "RO access", manyValues, "stream", "5.0.0", "O(log(N)+M) for M returned entries.", "Return the entries between two IDs", nil, xrange(false)},
	{"xread", -4, ReadOnly | readsStreams, 1, -1, 1, "RO access", manyValues, "stream", "5.0.0", "O(log(N)+M) for each stream with M returned entries.", "Return or await the entries after an ID", nil, xread},
	{"xreadgroup", -7, Write | readsStreams, 4, -1, 1, "RO access", manyValues, "stream", "5.0.0", "O(log(N)) for each returned entry.", "Deliver new or pending entries to a consumer", nil, xread},
	{"xrevrange", -4, ReadOnly | nullArrays, 1, 1, 1, "RO access", manyValues, "stream", "5.0.0", "O(log(N)+M) for M returned entries.", "Return the entries between two IDs, the newest first", nil, xrange(true)},
	{"xsetid", -3, Write | DenyOOM | Fast, 1, 1, 1, "RW update", short, "stream", "5.0.0", "O(log(N))", "Set the last ID and the counters of a stream", nil, xsetID},
	{"xtrim", -4, Write, 1, 1, 1, "RW delete", short, "stream", "5.0.0", "O(log(N))", "Remove the oldest entries", nil, xtrim},
}

// streamDraft is a collection with the rows of package stream. The entries have the indexes
// below length.
type streamDraft struct {
	collection
	head        stream.Head
	length      int
	storedBytes int // before the command
}

func (c *call) stream(key []byte) *streamDraft {
	s := &streamDraft{collection: c.collection(key, TypeStream)}
	c.spend(workSeek / 4) // every command takes this path, so it is in the cache
	length, head, _ := s.entries.Search(stream.HeadKey)
	s.length, s.head, s.storedBytes = length, stream.ReadHead(head), s.entries.Bytes()
	return s
}

// date returns the time of the command in ms since the Unix epoch. Streams keep dates,
// because log time loses its meaning in another group.
func (c *call) date() int64 { return max(c.s.dateOf(c.now), 0) }

// putHead writes the head after the rows of new entries. It creates an absent stream.
func (s *streamDraft) putHead(entries ...seq.Entry) {
	s.splice(s.length, min(s.length+1, s.len()), append(entries, s.head.Row())...)
	s.length += len(entries)
}

func (s *streamDraft) entryAt(i int) stream.Entry { return stream.ReadEntry(s.at(i)) }

func (s *streamDraft) entry(id stream.ID) (stream.Entry, bool) {
	_, fields, found := s.search(stream.Entries.Key(id))
	return stream.Entry{ID: id, Fields: fields}, found
}

func (s *streamDraft) extent() stream.Extent {
	x := stream.Extent{Head: s.head, Length: int64(s.length)}
	if s.length > 0 {
		x.First = s.entryAt(0).ID
	}
	return x
}

// rowRange is a range of indexes, without to.
type rowRange struct{ from, to int }

func (r rowRange) len() int { return r.to - r.from }

// first limits the range to count rows. A count of 0 is no limit.
func (r rowRange) first(count int64) rowRange {
	if count > 0 && count < int64(r.len()) {
		r.to = r.from + int(count)
	}
	return r
}

// table returns all rows of a table.
func (s *streamDraft) table(p stream.Prefix) (r rowRange) {
	r.from, _, _ = s.search(p)
	r.to, _, _ = s.search(p.End())
	return r
}

// between returns the rows of a table from start up to and including end.
func (s *streamDraft) between(p stream.Prefix, start, end stream.ID) rowRange {
	from, _, _ := s.search(p.Key(start))
	to, _, found := s.search(p.Key(end))
	if found {
		to++
	}
	return rowRange{from, max(from, to)}
}

// after returns the rows of a table with larger IDs.
func (s *streamDraft) after(p stream.Prefix, id stream.ID) rowRange {
	if next, ok := id.Next(); ok {
		return s.between(p, next, stream.MaxID)
	}
	return rowRange{}
}

// putRow sets a row, and reports whether it is new.
func (s *streamDraft) putRow(row seq.Entry) bool {
	i, old, found := s.search(row.Key)
	if !found {
		s.splice(i, i, row)
	} else if !bytes.Equal(old, row.Value) {
		s.splice(i, i+1, row)
	}
	return !found
}

// removeRow removes a row, and reports whether it existed.
func (s *streamDraft) removeRow(key []byte) bool {
	i, _, found := s.search(key)
	if found {
		s.splice(i, i+1)
	}
	return found
}

// rowBatch gathers rows with distinct keys, to put or to remove them together.
type rowBatch []seq.Entry

// add spends the work for a row that the caller has just encoded.
func (b *rowBatch) add(c *call, row seq.Entry) {
	c.spend(workEntry + row.Size())
	if len(*b) == cap(*b) {
		*b = slices.Grow(*b, len(*b)) // append would allocate five times the final size
	}
	*b = append(*b, row)
}

func (s *streamDraft) putRows(rows rowBatch)    { s.editRuns(rows, true) }
func (s *streamDraft) removeRows(rows rowBatch) { s.editRuns(rows, false) }

// editRuns puts or removes rows. Neighbours share a splice, if copying the rows between them
// costs less than another one.
func (s *streamDraft) editRuns(rows rowBatch, put bool) {
	byKey := func(a, b seq.Entry) int { return bytes.Compare(a.Key, b.Key) }
	if !slices.IsSortedFunc(rows, byKey) && s.c.spend(workOrder*len(rows)) {
		slices.SortFunc(rows, byKey)
	}
	const longestRun = 1024 // of copied rows, to reuse the buffer
	var run []seq.Entry
	for len(rows) > 0 && s.c.going() {
		from, _, _ := s.search(rows[0].Key)
		to, used, gap := from, 0, 0
		run = run[:0]
		// take moves n rows into the splice, which then ends at an index.
		take := func(n, end int) {
			if put {
				run = append(run, rows[:n]...)
			}
			rows, to, used, gap = rows[n:], end, len(run), 0
		}
		reached := from
		for i, old := range s.entries.Forward(from, s.len()) {
			n := 0
			for n < len(rows) && byKey(rows[n], old) <= 0 {
				n++
			}
			if n > 0 && byKey(rows[n-1], old) == 0 {
				take(n, i+1)
			} else {
				if n > 0 {
					take(n, i)
				}
				run, gap = append(run, old), gap+workEntry+old.Size()
			}
			if !s.c.spend(workStep) || len(rows) == 0 || gap > workEdit || len(run) > longestRun {
				break
			}
			reached++
		}
		if reached == s.len() {
			take(len(rows), reached)
		}
		if s.c.going() {
			s.splice(from, to, run[:used]...)
		}
	}
}

func (c *call) replyID(id stream.ID) {
	var text [41]byte
	c.spend(workStep)
	c.bytes(id.Append(text[:0]))
}

// replyEntry appends an entry. A deleted one has no fields.
func (c *call) replyEntry(e stream.Entry) {
	c.array(2)
	if c.replyID(e.ID); e.Fields == nil {
		c.null()
	} else if c.going() {
		c.array(e.Fields.Len())
		for text := range e.Fields.All() {
			c.bytes(text)
		}
	}
}

func (s *streamDraft) replyEntries(r rowRange, reverse bool) {
	s.c.array(r.len())
	for _, row := range s.walk(r.from, r.to, reverse) {
		s.c.replyEntry(stream.ReadEntry(row))
	}
}

// arrayAt inserts the head of an array, whose elements begin at an offset of the reply.
func (c *call) arrayAt(offset, n int) {
	c.out = slices.Insert(c.out, offset, resp.AppendArray(nil, n)...)
}
