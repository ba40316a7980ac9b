package stream

import (
	"bytes"
	"cmp"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// trimOptions are MAXLEN|MINID [=|~] threshold [LIMIT count] [policy], and the other options of XADD.
type trimOptions struct {
	trims, byID, approximate bool
	maxLen                   int64
	minID                    stream.ID
	limit                    int64 // -1: the default, 0: none
	mustExist                bool
	policy                   referencePolicy
	idempotence              idempotence
}

// parseTrimOptions parses the options after the key. next is the first other argument.
func parseTrimOptions(c *command.Call, adding bool) (o trimOptions, next int, ok bool) {
	o.limit = -1
	p := value.OptionsFrom(c, 2)
	for p.More() {
		switch {
		case p.Paid("MAXLEN"):
			o.parseThreshold(c, &p, false)
		case p.Paid("MINID"):
			o.parseThreshold(c, &p, true)
		case c.FromSource && !o.approximate && p.Paid("LIMIT"): // a primary makes its trim exact, and leaves the option in
			p.Skip(1)
		case adding && namesProducer(c, &p) && c.Uses(release.IdempotentProducers):
			o.idempotence.parse(&p)
		case c.FromSource && adding && p.Paid("IDMPAUTO"): // level 0.2 skips both options
			p.Skip(1)
		case c.FromSource && adding && p.Takes("IDMP", 2):
			p.Skip(2)
		case p.Paid("LIMIT"):
			o.limit = p.IntegerFrom(0, "ERR The LIMIT argument must be >= 0.")
		case adding && p.Flag("NOMKSTREAM"):
			o.mustExist = true
		case p.TakeIf(o.policy.parse(c, p.Peek())):
		default:
			return o, p.Index(), true
		}
	}
	return o, p.Index(), p.OK()
}

// parseThreshold reads the values of MAXLEN or MINID.
func (o *trimOptions) parseThreshold(c *command.Call, p *value.Options, byID bool) {
	if o.trims {
		p.Fail(command.ErrSyntax + ", MAXLEN and MINID options at the same time are not compatible")
		return
	}
	o.trims, o.byID, o.approximate = true, byID, p.Paid("~")
	if !o.approximate {
		p.Paid("=")
	}
	if byID {
		o.minID = optionID(c, p)
	} else {
		o.maxLen = p.IntegerFrom(0, "ERR The MAXLEN argument must be >= 0.")
	}
}

// conflict returns the error for options that do not fit together, or nothing.
func (o *trimOptions) conflict(adding bool) string {
	switch {
	case !o.trims && o.limit > 0:
		return command.ErrSyntax + ", LIMIT cannot be used without specifying a trimming strategy"
	case !o.trims && !adding:
		return command.ErrSyntax + ", XTRIM must be called with a trimming strategy"
	case o.limit >= 0 && !o.approximate:
		return command.ErrSyntax + ", LIMIT cannot be used without the special ~ option"
	}
	return ""
}

// trim removes the oldest entries, and returns their number.
func (s *streamDraft) trim(o *trimOptions) int {
	n := 0
	if o.byID {
		n, _, _ = s.Search(stream.Entries.Key(o.minID))
	} else if o.trims {
		n = int(max(int64(s.length)-o.maxLen, 0))
	}
	excess := n
	if o.approximate {
		limit := o.limit
		if limit < 0 {
			limit = 100 * min(cmp.Or(s.C.Settings.StreamNodeEntries, 100), 10_000) // the default of Redis
		}
		n = (rowRange{0, n}).first(limit).Len()
		if n > 0 && n < s.length && (o.policy <= keepReferences || n < excess) { // other policies split nodes
			n = s.wholeNodes(n)
		}
	}
	switch {
	case n == 0:
	case s.C.StopsAtChange && (o.policy != onlyAcknowledged || !s.C.TriesOnLowDisk()): // a low disk must know whether ACKED removes anything
		s.C.NeedLog()
		return 0
	case o.policy == onlyAcknowledged && o.byID:
		return s.trimAcknowledged(excess, n)
	case o.policy == onlyAcknowledged:
		return s.trimAcknowledged(s.length, n)
	case o.policy == deleteReferences:
		s.dropReferences(n)
	}
	s.Splice(0, n)
	s.length -= n
	return n
}

// xtrim implements XTRIM key options.
func xtrim(c *command.Call) {
	switch o, next, ok := parseTrimOptions(c, false); {
	case !ok:
	case next < len(c.Args):
		c.Fail(command.ErrSyntax)
	case o.conflict(false) != "":
		c.Fail(o.conflict(false))
	case !c.Checking():
		s := openStream(c, c.Args[1])
		c.Number(s.trim(&o))
		s.Save("xtrim")
	}
}

// wantedID is the ID argument of XADD. A star leaves one or both parts open.
type wantedID struct {
	id                stream.ID
	anyMillis, anySeq bool
}

func parseWantedID(c *command.Call, text []byte) (w wantedID, ok bool) {
	if command.Is(text, "*") {
		return wantedID{anyMillis: true, anySeq: true}, true
	}
	if millis, open := bytes.CutSuffix(text, []byte("-*")); open && bytes.IndexByte(millis, '-') < 0 {
		text, w.anySeq = millis, true
	}
	w.id, ok = streamID(c, text, 0)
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
func xadd(c *command.Call) {
	var w wantedID
	o, next, ok := parseTrimOptions(c, true)
	if ok && next < len(c.Args) {
		w, ok = parseWantedID(c, c.Args[next])
	}
	switch fields := c.Args[min(next+1, len(c.Args)):]; {
	case !ok:
	case o.conflict(true) != "":
		c.Fail(o.conflict(true))
	case o.idempotence.producer != nil && next < len(c.Args) && !w.anyMillis && !c.FromSource:
		c.Fail(command.ErrSyntax + ", IDMP/IDMPAUTO can be used only with auto-generated IDs")
	case len(fields) == 0 || len(fields)%2 != 0:
		c.Fail(command.WrongArguments(c.Spec.Name))
	case w == wantedID{}:
		c.Fail("ERR The ID specified in XADD must be greater than 0-0")
	case !c.Checking():
		s := openStream(c, c.Args[1])
		var m stream.Message
		if o.idempotence.producer != nil {
			m = o.idempotence.message(c, fields)
			if s.producers().repeats(m, w.anyMillis) {
				return
			}
		}
		m.ID = w.choose(s.head.Last, presentDate(c))
		s.add(m, fields, &o)
	}
}

// add adds the entry of a message, which need not have a producer.
func (s *streamDraft) add(m stream.Message, fields [][]byte, o *trimOptions) {
	c, id, work := s.C, m.ID, work.Entry
	for _, text := range fields {
		work += len(text)
	}
	switch {
	case o.mustExist && !s.Existed:
		c.Null()
	case s.head.Last == stream.MaxID:
		c.Fail("ERR The stream has exhausted the last possible ID, unable to add more items")
	case !s.head.Last.Less(id):
		c.Fail("ERR The ID specified in XADD is equal or smaller than the target stream top item")
	case c.Spend(work) && c.Budget.Hold(2*(work+len(fields))): // the fields, and their copy in the tree
		s.head.Last, s.head.Added = id, stream.Increment(s.head.Added)
		s.InPlace()
		s.putHead(stream.Entry{ID: id, Fields: stream.CopyFields(c.Budget, fields)}.Row())
		if m.Producer != nil {
			s.producers().remember(m)
		}
		replyID(c, id)
		if s.trim(o) > 0 {
			s.Save("xadd", "xtrim")
		} else {
			s.Save("xadd")
		}
	}
}

// xdel implements XDEL key id ...
func xdel(c *command.Call) {
	s := openStream(c, c.Args[1])
	if !s.Existed {
		c.Number(0)
		return
	}
	ids, ok := streamIDs(c, c.Args[2:])
	if !ok {
		return
	}
	var rows rowBatch
	removed := 0
	for i := 0; i < len(ids) && c.Going(); i++ {
		if _, found := s.entry(ids[i]); found {
			rows = rows.flushIfFull(c, s.removeRows)
			removed++
			rows.add(c, seq.Entry{Key: stream.Entries.Key(ids[i])})
			if s.head.MaxDeleted.Less(ids[i]) {
				s.head.MaxDeleted = ids[i]
			}
		}
	}
	s.putRow(s.head.Row())
	s.removeRows(rows)
	s.Save("xdel")
	c.Number(removed)
}

// xsetID implements XSETID key id [ENTRIESADDED count] [MAXDELETEDID id].
func xsetID(c *command.Call) {
	const tooSmall = " specified in XSETID is smaller than the "
	last, ok := streamID(c, c.Args[2], 0)
	head := stream.Head{Last: last, Added: -1}
	p := value.OptionsFrom(c, 3)
	for p.Check(ok); p.More(); {
		switch {
		case p.Paid("ENTRIESADDED"):
			head.Added = p.IntegerFrom(0, "ERR entries_added must be positive")
		case p.Paid("MAXDELETEDID"):
			head.MaxDeleted = optionID(c, &p)
			p.Require(!last.Less(head.MaxDeleted), "ERR The ID"+tooSmall+"provided max_deleted_entry_id")
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	if !p.OK() || c.Checking() {
		return
	}
	s := openStream(c, c.Args[1])
	head.MaxDeleted = cmp.Or(head.MaxDeleted, s.head.MaxDeleted)
	if head.Added < 0 {
		head.Added = s.head.Added
	}
	switch {
	case !s.Existed:
		c.Fail(command.ErrNoSuchKey)
	case last.Less(s.head.MaxDeleted) && c.Has(release.ValkeyErrors) && !c.FromSource: // Redis 7.0 accepts it
		c.Fail("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
	case s.length > 0 && last.Less(s.entryAt(s.length-1).ID):
		c.Fail("ERR The ID" + tooSmall + "target stream top item")
	case head.Added < int64(s.length):
		c.Fail("ERR The entries_added" + tooSmall + "target stream length")
	default:
		s.head = head
		s.putHead()
		s.Save("xsetid")
		c.OK()
	}
}
