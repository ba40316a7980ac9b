package kv

import (
	"bytes"
	"cmp"
	"math"

	"diskv/internal/seq"
	"diskv/internal/stream"
)

// trimOptions are MAXLEN|MINID [=|~] threshold [LIMIT count], and NOMKSTREAM of XADD.
type trimOptions struct {
	trims, byID, approximate bool
	maxLen                   int64
	minID                    stream.ID
	limit                    int64 // -1: the default, 0: none
	mustExist                bool
}

// trimOptions parses the options after the key. next is the first other argument.
func (c *call) trimOptions(adding bool) (o trimOptions, next int, ok bool) {
	o.limit, ok = -1, true
	for next = 2; next < len(c.args) && ok; next++ {
		switch {
		case c.valued(next, "MAXLEN"), c.valued(next, "MINID"):
			if o.trims {
				c.fail(errSyntax + ", MAXLEN and MINID options at the same time are not compatible")
				return o, next, false
			}
			o.trims, o.byID, o.approximate = true, is(c.args[next], "MINID"), c.valued(next+1, "~")
			if next++; o.approximate || c.valued(next, "=") {
				next++
			}
			if o.byID {
				o.minID, ok = c.streamID(c.args[next], 0)
			} else {
				o.maxLen, ok = c.integerFrom(next, 0, "ERR The MAXLEN argument must be >= 0.")
			}
		case c.valued(next, "LIMIT"):
			next++
			o.limit, ok = c.integerFrom(next, 0, "ERR The LIMIT argument must be >= 0.")
		case adding && is(c.args[next], "NOMKSTREAM"):
			o.mustExist = true
		default:
			return o, next, true
		}
	}
	return o, next, ok
}

// conflict returns the error for options that do not fit together, or nothing.
func (o *trimOptions) conflict(adding bool) string {
	switch {
	case !o.trims && o.limit > 0:
		return errSyntax + ", LIMIT cannot be used without specifying a trimming strategy"
	case !o.trims && !adding:
		return errSyntax + ", XTRIM must be called with a trimming strategy"
	case o.limit >= 0 && !o.approximate:
		return errSyntax + ", LIMIT cannot be used without the special ~ option"
	}
	return ""
}

// nodes divides a stream like the nodes of Redis, which approximate trimming removes whole.
// It returns the entries of a full node, and those that the first node has lost. The stream
// must have entries. The oldest one stands for the size of all.
func (s *streamDraft) nodes() (size, lost int64) {
	size = min(cmp.Or(s.c.s.streamNodeEntries, math.MaxInt32), math.MaxInt32)
	if limit := s.c.s.streamNodeBytes; limit > 0 {
		size = min(size, max(limit/int64(s.at(0).Size()), 1))
	}
	return size, (s.head.Added - int64(s.length)) % size
}

// trim removes the oldest entries, and returns their number.
func (s *streamDraft) trim(o *trimOptions) int {
	n := 0
	if o.byID {
		n, _, _ = s.search(stream.Entries.Key(o.minID))
	} else if o.trims {
		n = int(max(int64(s.length)-o.maxLen, 0))
	}
	if o.approximate {
		limit := o.limit
		if limit < 0 {
			limit = 100 * min(cmp.Or(s.c.s.streamNodeEntries, 100), 10_000) // the default of Redis
		}
		if n = (rowRange{0, n}).first(limit).len(); n > 0 && n < s.length {
			size, lost := s.nodes()
			n = max(n-int((lost+int64(n))%size), 0)
		}
	}
	s.splice(0, n)
	s.length -= n
	return n
}

// xtrim implements XTRIM key options.
func xtrim(c *call) {
	switch o, next, ok := c.trimOptions(false); {
	case !ok:
	case next < len(c.args):
		c.fail(errSyntax)
	case o.conflict(false) != "":
		c.fail(o.conflict(false))
	case !c.checking():
		s := c.stream(c.args[1])
		c.number(s.trim(&o))
		s.save("xtrim")
	}
}

// wantedID is the ID argument of XADD. A star leaves one or both parts open.
type wantedID struct {
	id                stream.ID
	anyMillis, anySeq bool
}

func (c *call) wantedID(text []byte) (w wantedID, ok bool) {
	if is(text, "*") {
		return wantedID{anyMillis: true, anySeq: true}, true
	}
	if millis, open := bytes.CutSuffix(text, []byte("-*")); open && bytes.IndexByte(millis, '-') < 0 {
		text, w.anySeq = millis, true
	}
	w.id, ok = c.streamID(text, 0)
	return w, ok
}

// choose fills the open parts. The result follows last if that is possible.
func (w wantedID) choose(last stream.ID, date int64) stream.ID {
	switch next, _ := last.Next(); {
	case w.anyMillis && uint64(date) > last.Millis:
		return stream.ID{Millis: uint64(date)}
	case w.anyMillis, w.anySeq && w.id.Millis == next.Millis:
		return next
	}
	return w.id
}

// xadd implements XADD key [options] id field value ...
func xadd(c *call) {
	var w wantedID
	o, next, ok := c.trimOptions(true)
	if ok && next < len(c.args) {
		w, ok = c.wantedID(c.args[next])
	}
	switch fields := c.args[min(next+1, len(c.args)):]; {
	case !ok:
	case o.conflict(true) != "":
		c.fail(o.conflict(true))
	case len(fields) == 0 || len(fields)%2 != 0:
		c.fail(wrongArguments(c.spec.Name))
	case w == wantedID{}:
		c.fail("ERR The ID specified in XADD must be greater than 0-0")
	case !c.checking():
		s := c.stream(c.args[1])
		s.add(w.choose(s.head.Last, c.date()), fields, &o)
	}
}

func (s *streamDraft) add(id stream.ID, fields [][]byte, o *trimOptions) {
	c, work := s.c, workEntry
	for _, text := range fields {
		work += len(text)
	}
	switch {
	case o.mustExist && !s.existed:
		c.null()
	case s.head.Last == stream.MaxID:
		c.fail("ERR The stream has exhausted the last possible ID, unable to add more items")
	case !s.head.Last.Less(id):
		c.fail("ERR The ID specified in XADD is equal or smaller than the target stream top item")
	case c.spend(work):
		s.head.Last, s.head.Added = id, stream.Increment(s.head.Added)
		s.putHead(stream.Entry{ID: id, Fields: stream.NewFields(fields)}.Row())
		if c.replyID(id); s.trim(o) > 0 {
			s.save("xadd", "xtrim")
		} else {
			s.save("xadd")
		}
	}
}

// xdel implements XDEL key id ...
func xdel(c *call) {
	if c.checking() {
		return
	}
	s := c.stream(c.args[1])
	if !s.existed {
		c.number(0)
		return
	}
	ids, ok := c.streamIDs(c.args[2:])
	if !ok {
		return
	}
	var rows rowBatch
	for i := 0; i < len(ids) && c.going(); i++ {
		if _, found := s.entry(ids[i]); found {
			rows.add(c, seq.Entry{Key: stream.Entries.Key(ids[i])})
			if s.head.MaxDeleted.Less(ids[i]) {
				s.head.MaxDeleted = ids[i]
			}
		}
	}
	s.putRow(s.head.Row())
	s.removeRows(rows)
	s.save("xdel")
	c.number(len(rows))
}

// xsetID implements XSETID key id [ENTRIESADDED count] [MAXDELETEDID id].
func xsetID(c *call) {
	const tooSmall = " specified in XSETID is smaller than the "
	last, ok := c.streamID(c.args[2], 0)
	head := stream.Head{Last: last, Added: -1}
	for i := 3; i < len(c.args) && ok; i += 2 {
		switch {
		case c.valued(i, "ENTRIESADDED"):
			head.Added, ok = c.integerFrom(i+1, 0, "ERR entries_added must be positive")
		case c.valued(i, "MAXDELETEDID"):
			if head.MaxDeleted, ok = c.streamID(c.args[i+1], 0); ok && last.Less(head.MaxDeleted) {
				c.fail("ERR The ID" + tooSmall + "provided max_deleted_entry_id")
				return
			}
		default:
			c.fail(errSyntax)
			return
		}
	}
	if !ok || c.checking() {
		return
	}
	s := c.stream(c.args[1])
	if head.MaxDeleted = cmp.Or(head.MaxDeleted, s.head.MaxDeleted); head.Added < 0 {
		head.Added = s.head.Added
	}
	switch {
	case !s.existed:
		c.fail(errNoSuchKey)
	case s.length > 0 && last.Less(s.entryAt(s.length-1).ID):
		c.fail("ERR The ID" + tooSmall + "target stream top item")
	case head.Added < int64(s.length):
		c.fail("ERR The entries_added" + tooSmall + "target stream length")
	default:
		s.head = head
		s.putHead()
		s.save("xsetid")
		c.ok()
	}
}
