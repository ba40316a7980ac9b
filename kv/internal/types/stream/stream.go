package stream

import (
	"bytes"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

var streamCommands = command.Group("stream", []command.Entry{
	{Name: "xack", Arity: -4, Flags: command.Write | command.Fast | command.ArityOnly, Keys: command.OneKey("RW update"), Run: xack, Idle: command.InAnyForm,
		Syntax: "@key group id...", Since: "5.0.0", Complexity: "O(log(N)) for each ID.", Summary: "Acknowledge pending entries"},
	{Name: "xackdel", Arity: -6, Flags: command.Write | command.Fast, Keys: command.OneKey("RW update delete"),
		Run: xackDel, Reply: command.ValuePerKey, Level: release.StreamReferences,
		Syntax: "@key group [KEEPREF|DELREF|ACKED] IDS:(#numids id...)",
		Since:  "8.2.0", Complexity: "O(log(N)) for each ID and consumer group.", Summary: "Acknowledge pending entries and remove them"},
	{Name: "xadd", Arity: -5, Flags: command.Write | command.DenyOOM | command.Fast | command.Feeds, Keys: command.OneKey("RW update"),
		Run: xadd, Elements: keyspace.TypeStream,
		Syntax: "@key [NOMKSTREAM] [KEEPREF|DELREF|ACKED] [IDMPAUTO:pid|IDMP:(pid iid)] [(MAXLEN|MINID) [=|~] threshold [LIMIT:#count]] (*|id) (field value)...", Tips: "nondeterministic_output",
		Since: "5.0.0", Complexity: "O(log(N))", Summary: "Add an entry at the end of a stream"},
	{Name: "xautoclaim", Arity: -6, Flags: command.Write | command.Fast, Keys: command.OneKey("RW delete"), Run: xautoClaim, Reply: command.ManyValues, Idle: command.InAnyForm,
		Syntax: "@key group consumer min-idle-time start [COUNT:#count] [JUSTID]", Tips: "nondeterministic_output",
		Since: "6.2.0", Complexity: "O(log(N)) for each visited entry.", Summary: "Give the next idle pending entries to a consumer"},
	{Name: "xcfgset", Arity: -2, Flags: command.Write | command.Fast, Keys: command.OneKey("RW update"), Run: xcfgSet, Level: release.IdempotentProducers,
		Syntax: "@key [IDMP-DURATION:#idmp-duration] [IDMP-MAXSIZE:#idmp-maxsize]",
		Since:  "8.6.0", Complexity: "O(log(N))", Summary: "Set how long a stream remembers the messages of idempotent producers"},
	{Name: "xclaim", Arity: -6, Flags: command.Write | command.Fast, Keys: command.OneKey("RW update"), Run: xclaim, Reply: command.ValuePerKey,
		Syntax: "@key group consumer min-idle-time id... [IDLE:#ms] [TIME:^unix-time-milliseconds] [RETRYCOUNT:#count] [FORCE] [JUSTID] [LASTID:lastid]", Tips: "nondeterministic_output",
		Since: "5.0.0", Complexity: "O(log(N)) for each ID.", Summary: "Give pending entries to a consumer"},
	{Name: "xdel", Arity: -3, Flags: command.Write | command.Fast | command.ArityOnly, Keys: command.OneKey("RW delete"), Run: xdel,
		Syntax: "@key id...", Since: "5.0.0", Complexity: "O(log(N)) for each ID.", Summary: "Remove entries by their IDs"},
	{Name: "xdelex", Arity: -5, Flags: command.Write | command.Fast, Keys: command.OneKey("RW delete"),
		Run: xdelEx, Reply: command.ValuePerKey, Level: release.StreamReferences,
		Syntax: "@key [KEEPREF|DELREF|ACKED] IDS:(#numids id...)",
		Since:  "8.2.0", Complexity: "O(log(N)) for each ID and consumer group.", Summary: "Remove entries with regard to consumer groups"},
	{Name: "xgroup", Arity: -2, Subcommands: xgroupSubcommands,
		Since: "5.0.0", Complexity: "Depends on subcommand.", Summary: "A container for commands that change consumer groups"},
	{Name: "xidmprecord", Arity: -5, Flags: command.Write | command.DenyOOM | command.Fast, Keys: command.OneKey("RW update"),
		Run: xidmpRecord, Level: release.IdempotentProducers,
		Syntax: "@key pid iid stream-id [KEEPREF]", Since: "8.6.2", Complexity: "O(log(N))", Summary: "Give an entry to an idempotent producer"},
	{Name: "xinfo", Arity: -2, Subcommands: xinfoSubcommands,
		Since: "5.0.0", Complexity: "Depends on subcommand.", Summary: "A container for commands that describe streams"},
	{Name: "xlen", Arity: 2, Flags: command.ReadOnly | command.Fast | command.ArityOnly, Keys: command.OneKey("RO"), Run: xlen,
		Syntax: "@key", Since: "5.0.0", Complexity: "O(log(N))", Summary: "Count the entries"},
	{Name: "xnack", Arity: -7, Flags: command.Write | command.Fast, Keys: command.OneKey("RW update"), Run: xnack, Level: release.ReleasedEntries,
		Syntax: "@key group (SILENT|FAIL|FATAL) IDS:(#numids id...) [RETRYCOUNT:#count] [FORCE]",
		Since:  "8.8.0", Complexity: "O(log(N)) for each ID.", Summary: "Release pending entries for other consumers"},
	{Name: "xpending", Arity: -3, Flags: command.ReadOnly, Keys: command.OneKey("RO access"),
		Run: xpending, Reply: command.ManyValues, Shape: command.LastNullArray,
		Syntax: "@key group [[IDLE:#min-idle-time] start end #count [consumer]]", Tips: "nondeterministic_output",
		Since: "5.0.0", Complexity: "O(log(N)) for each visited entry or consumer.", Summary: "Count or list the pending entries of a consumer group"},
	{Name: "xrange", Arity: -4, Flags: command.ReadOnly, Keys: command.OneKey("RO access"),
		Run: xrange(false), Reply: command.ManyValues, Shape: command.NullArrays,
		Syntax: "@key start end [COUNT:#count]",
		Since:  "5.0.0", Complexity: "O(log(N)+M) for M returned entries.", Summary: "Return the entries between two IDs"},
	{Name: "xread", Arity: -4, Flags: command.ReadOnly | command.Blocking | command.MovableKeys, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RO access"},
		Run: xread, Reply: command.ManyValues, Layout: command.AfterStreams, Shape: command.StreamPairs, Elements: keyspace.TypeStream,
		Syntax: "[COUNT:#count] [BLOCK:#milliseconds] STREAMS:(@key... id...)",
		Since:  "5.0.0", Complexity: "O(log(N)+M) for each stream with M returned entries.", Summary: "Return or await the entries after an ID"},
	{Name: "xreadgroup", Arity: -7, Flags: command.Write | command.Blocking | command.MovableKeys, Keys: command.Keys{First: 4, Last: -1, Step: 1, Use: "RO access"},
		Run: xread, Reply: command.ManyValues, Layout: command.AfterStreams, Shape: command.StreamPairs, Elements: keyspace.TypeStream, Idle: command.InAnyForm,
		Syntax: "GROUP:(group consumer) [COUNT:#count] [BLOCK:#milliseconds] [CLAIM:#min-idle-time] [NOACK] STREAMS:(@key... id...)",
		Since:  "5.0.0", Complexity: "O(log(N)) for each returned entry.", Summary: "Deliver new or pending entries to a consumer"},
	{Name: "xrevrange", Arity: -4, Flags: command.ReadOnly, Keys: command.OneKey("RO access"),
		Run: xrange(true), Reply: command.ManyValues, Shape: command.NullArrays,
		Syntax: "@key end start [COUNT:#count]",
		Since:  "5.0.0", Complexity: "O(log(N)+M) for M returned entries.", Summary: "Return the entries between two IDs, the newest first"},
	{Name: "xsetid", Arity: -3, Flags: command.Write | command.DenyOOM | command.Fast, Keys: command.OneKey("RW update"), Run: xsetID,
		Syntax: "@key last-id [ENTRIESADDED:#entries-added] [MAXDELETEDID:max-deleted-id]",
		Since:  "5.0.0", Complexity: "O(log(N))", Summary: "Set the last ID and the counters of a stream"},
	{Name: "xtrim", Arity: -4, Flags: command.Write, Keys: command.OneKey("RW delete"), Run: xtrim, Idle: command.InAnyForm,
		Syntax: "@key ((MAXLEN|MINID) [=|~] threshold [LIMIT:#count] [KEEPREF|DELREF|ACKED])", Tips: "nondeterministic_output",
		Since: "5.0.0", Complexity: "O(log(N))", Summary: "Remove the oldest entries"},
})

// streamDraft is a collection with the rows of package stream. The entries have the indexes
// below length.
type streamDraft struct {
	draft.Collection
	head        stream.Head
	length      int
	storedBytes int // before the command
}

// openStream returns the draft of a stream.
func openStream(c *command.Call, key []byte) *streamDraft {
	s := &streamDraft{Collection: draft.Open(c, key, keyspace.TypeStream)}
	c.Spend(work.Seek / 4) // every command takes this path, so it is in the cache
	length, head, _ := s.Entries.Search(stream.HeadKey)
	s.length, s.head, s.storedBytes = length, stream.ReadHead(head), s.Entries.Bytes()
	return s
}

// presentDate returns the time of the command in ms since the Unix epoch. Streams keep dates,
// because log time loses its meaning in another group.
func presentDate(c *command.Call) int64 { return max(c.DateOf(c.Present()), 0) }

// putHead writes the head after the rows of new entries. It creates an absent stream.
func (s *streamDraft) putHead(entries ...seq.Entry) {
	rows := append(make([]seq.Entry, 0, 2), entries...)
	s.Splice(s.length, min(s.length+1, s.Len()), append(rows, s.head.Row())...)
	s.length += len(entries)
}

func (s *streamDraft) entryAt(i int) stream.Entry { return stream.ReadEntry(s.At(i)) }

func (s *streamDraft) entry(id stream.ID) (stream.Entry, bool) {
	_, fields, found := s.Search(stream.Entries.Key(id))
	return stream.Entry{ID: id, Fields: fields}, found
}

func (s *streamDraft) extent() stream.Extent {
	x := stream.Extent{Head: s.head, Length: int64(s.length), Revised: s.C.Has(release.RevisedLag), SkipsTrimmed: s.C.Has(release.LagAfterTrims)}
	if s.length > 0 {
		x.First = s.entryAt(0).ID
	}
	return x
}

// rowRange is a range of indexes, without to.
type rowRange struct{ from, to int }

func (r rowRange) Len() int { return r.to - r.from }

// first limits the range to count rows. A count of 0 is no limit.
func (r rowRange) first(count int64) rowRange {
	if count > 0 && count < int64(r.Len()) {
		r.to = r.from + int(count)
	}
	return r
}

// table returns all rows of a table.
func (s *streamDraft) table(p stream.Prefix) (r rowRange) {
	r.from, _, _ = s.Search(p)
	r.to, _, _ = s.Search(p.End())
	return r
}

// between returns the rows of a table from start up to and including end.
func (s *streamDraft) between(p stream.Prefix, start, end stream.ID) rowRange {
	from, _, _ := s.Search(p.Key(start))
	to, _, found := s.Search(p.Key(end))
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
	i, old, found := s.Search(row.Key)
	if !found {
		s.Splice(i, i, row)
	} else if !bytes.Equal(old, row.Value) {
		s.Splice(i, i+1, row)
	}
	return !found
}

// removeRow removes a row, and reports whether it existed.
func (s *streamDraft) removeRow(key []byte) bool {
	i, _, found := s.Search(key)
	if found {
		s.Splice(i, i+1)
	}
	return found
}

// rowBatch gathers rows with distinct keys, to put or to remove them together.
type rowBatch []seq.Entry

// add spends the work for a row that the caller has just encoded.
func (b *rowBatch) add(c *command.Call, row seq.Entry) {
	c.Spend(work.Entry + row.Size())
	c.Budget.Hold(row.Size()) // for the new leaves of the draft
	if len(*b) == cap(*b) {
		*b = slices.Grow(*b, len(*b)) // append would allocate five times the final size
	}
	*b = append(*b, row)
}

// batchRows returns the most rows of a batch, which bounds its memory and the time to sort it. It is
// 0 at feature level 0.1, where the small budget does that.
func batchRows(c *command.Call) int64 {
	if c.Has(release.Batches) {
		return 1 << 14
	}
	return 0
}

// flushIfFull passes a full batch to edit, and returns a batch with room.
func (b rowBatch) flushIfFull(c *command.Call, edit func(rowBatch)) rowBatch {
	if most := batchRows(c); most == 0 || int64(len(b)) < most {
		return b
	}
	edit(b)
	return b[:0]
}

func (s *streamDraft) putRows(rows rowBatch)    { s.editRuns(rows, true) }
func (s *streamDraft) removeRows(rows rowBatch) { s.editRuns(rows, false) }

// editRuns puts or removes rows. Neighbours share a splice, if copying the rows between them
// costs less than another one.
func (s *streamDraft) editRuns(rows rowBatch, put bool) {
	byKey := func(a, b seq.Entry) int { return bytes.Compare(a.Key, b.Key) }
	if !slices.IsSortedFunc(rows, byKey) && s.C.Spend(work.Order*len(rows)) {
		slices.SortFunc(rows, byKey)
	}
	const longestRun = 1024 // of copied rows, to reuse the buffer
	var run []seq.Entry
	for len(rows) > 0 && s.C.Going() {
		from, _, _ := s.Search(rows[0].Key)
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
		for i, old := range s.Entries.Forward(from, s.Len()) {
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
				run, gap = append(run, old), gap+work.Entry+old.Size()
			}
			if !s.C.Spend(work.Step) || len(rows) == 0 || gap > work.Edit || len(run) > longestRun {
				break
			}
			reached++
		}
		if reached == s.Len() {
			take(len(rows), reached)
		}
		if s.C.Going() {
			s.Splice(from, to, run[:used]...)
		}
	}
}

func replyID(c *command.Call, id stream.ID) {
	var text [41]byte
	c.Spend(work.Step)
	c.Bytes(id.Append(text[:0]))
}

// replyEntry appends an entry. A deleted one has no fields.
func replyEntry(c *command.Call, e stream.Entry) {
	c.Array(2)
	replyEntryParts(c, e)
}

// replyEntryParts appends the ID and the fields of an entry.
func replyEntryParts(c *command.Call, e stream.Entry) {
	replyID(c, e.ID)
	if e.Fields == nil {
		c.Null()
	} else if c.Going() {
		c.Array(e.Fields.Len())
		for text := range e.Fields.All() {
			c.Bytes(text)
		}
	}
}

func (s *streamDraft) replyEntries(r rowRange, reverse bool) {
	s.C.Array(r.Len())
	for _, row := range s.Walk(r.from, r.to, reverse) {
		replyEntry(s.C, stream.ReadEntry(row))
	}
}
