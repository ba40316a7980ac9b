package stream

import (
	"fmt"
	"math"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/value"
)

// xlen implements XLEN key.
func xlen(c *command.Call) {
	c.Number(openStream(c, c.Args[1]).length)
}

// xrange returns XRANGE key start end [COUNT count], or XREVRANGE with exchanged bounds.
func xrange(reverse bool) func(*command.Call) {
	return func(c *command.Call) {
		low, high, count := c.Args[2], c.Args[3], int64(math.MaxInt64)
		if reverse {
			low, high = high, low
		}
		start, end, ok := idInterval(c, low, high)
		p := value.OptionsFrom(c, 4)
		for p.Check(ok); p.More(); {
			if p.Paid("COUNT") {
				count = p.Integer()
			} else {
				p.Fail(command.ErrSyntax)
			}
		}
		if !p.OK() || c.Checking() {
			return
		}
		s := openStream(c, c.Args[1])
		switch r := s.between(stream.Entries, start, end); {
		case s.Existed && count <= 0:
			c.Null()
		case reverse:
			s.replyEntries(rowRange{r.to - r.first(count).Len(), r.to}, true)
		default:
			s.replyEntries(r.first(count), false)
		}
	}
}

// keyRead is the part of a read that concerns one key.
type keyRead struct {
	*streamDraft
	group   *consumerGroup   // nil in XREAD
	last    stream.ID        // the read begins after this ID, which resolves $, + and >
	history bool             // it reads the consumer's pending entries
	idle    []stream.Pending // that the option CLAIM takes
}

// readOf resolves the i-th key and ID of a read. It changes nothing.
func readOf(r *command.StreamRead, c *command.Call, i int) (s keyRead, refusal string) {
	s.streamDraft = openStream(c, r.Keys[i])
	// From level 0.2 on, a waiting consumer gets the same errors as a new one.
	waiting := c.Waiting && (!r.Grouped || !c.Has(release.ValkeyErrors))
	c.WrongType = c.WrongType && !waiting
	if r.Grouped {
		s.group = s.findGroup(r.Group)
		switch {
		case s.group != nil:
		case waiting:
			return s, firstWaitRefusal(s.Existed)
		default:
			return s, noKeyOrGroup(r.Keys[i], r.Group) + " in XREADGROUP with GROUP option"
		}
	}
	id, ok := stream.ParseID(r.Ids[i], 0)
	lastEntry := command.Is(r.Ids[i], "+") && c.Has(release.ReadLastEntry)
	switch newest, undelivered := command.Is(r.Ids[i], "$"), command.Is(r.Ids[i], ">"); {
	case r.Grouped && (newest || lastEntry):
		refusal = fmt.Sprintf("ERR The %[1]s ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by "+
			"specifying a proper ID, or use the > ID to get new messages. The %[1]s ID would just return an empty result set.", r.Ids[i])
	case lastEntry:
		if s.length > 0 {
			s.last, _ = s.entryAt(s.length - 1).ID.Previous()
		}
	case newest:
		s.last = s.head.Last
	case r.Grouped && (undelivered || ok && id == stream.MaxID):
		s.last = s.group.Last
	case undelivered:
		refusal = "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option."
	case !ok:
		refusal = errStreamID
	default:
		s.last, s.history = id, r.Grouped
	}
	return s, refusal
}

// announces reports whether a read that finds nothing still has to run, to record its consumer
// or to look for idle entries.
func (s *keyRead) announces(r *command.StreamRead) bool {
	return s.group != nil && s.C.Has(release.ConsumerActivity) && (!s.C.Waiting || r.Claims || !s.group.seenLately(r.Consumer))
}

// ready reports whether the key would appear in the reply.
func (s *keyRead) ready() bool {
	return s.history || len(s.idle) > 0 || s.length > 0 && s.last.Less(s.entryAt(s.length-1).ID)
}

// xread implements XREAD [COUNT count] [BLOCK ms] STREAMS key ... id ..., and XREADGROUP, which
// adds GROUP group consumer [NOACK] [CLAIM min-idle].
func xread(c *command.Call) {
	r, refusal := c.StreamRead()
	// Any error must precede the first delivery.
	if r.Grouped && len(r.Keys) > 1 && !c.Checking() {
		for i := 0; i < len(r.Keys) && refusal == "" && c.Going(); i++ {
			_, refusal = readOf(&r, c, i)
		}
	}
	start, served := len(c.Out), 0
	var later []keyRead // a sink must get the head of the reply first
	for i := 0; i < len(r.Keys) && refusal == "" && !c.Checking() && c.Going(); i++ {
		var s keyRead
		s, refusal = readOf(&r, c, i)
		if refusal != "" {
			break
		}
		if c.StopsAtChange && !s.history { // a read of pending entries just runs, and a change ends its trial
			if r.Claims || s.ready() || !s.group.seenLately(r.Consumer) {
				c.NeedLog()
			}
			continue
		}
		if r.Claims && !s.history {
			s.idle = s.group.claimable(&r)
		}
		if !s.ready() {
			if s.announces(&r) {
				s.group.saveActivity(r.Consumer, false)
			}
			continue
		}
		served++
		if c.Sink == nil {
			s.serve(&r)
		} else {
			later = append(later, s)
		}
	}
	switch {
	case refusal != "":
		c.Out = resp.AppendError(c.Out[:start], refusal)
	case served > 0:
		c.InsertAt(start, resp.AppendMap(nil, served))
		for i := 0; i < len(later) && c.Going(); i++ {
			later[i].serve(&r)
		}
	case c.Waiting && !r.Grouped:
		replyPins(c, &r)
	case !c.Checking():
		c.Null()
	}
}

func (s *keyRead) serve(r *command.StreamRead) {
	s.C.Bytes(s.Key)
	if s.history {
		s.group.redeliver(s.last, r)
	} else {
		entries := s.after(stream.Entries, s.last).first(r.Count)
		if r.Count > 0 {
			entries.to = entries.from + int(min(int64(entries.Len()), r.Count-int64(len(s.idle))))
		}
		if r.Claims {
			s.serveClaims(r, entries)
		} else {
			s.replyEntries(entries, false)
		}
		if !r.Grouped {
			return
		}
		for more := true; more && s.C.Going(); more = entries.Len() > 0 {
			part := entries.first(batchRows(s.C))
			s.group.deliver(part, r)
			entries.from = part.to
		}
	}
	s.group.saveActivity(r.Consumer, !s.history && !r.NoAck || len(s.idle) > 0)
}

// deliver advances the group over its next entries, and makes them pending.
func (g *consumerGroup) deliver(entries rowRange, r *command.StreamRead) {
	c, extent, before, table := g.C, g.extent(), g.Last, stream.OwnedBy(g.Name, r.Consumer)
	var pending, owned, disowned rowBatch
	for _, row := range g.Forward(entries.from, entries.to) {
		extent.Advance(&g.Group, stream.Entries.ID(row.Key))
		if !r.NoAck {
			pending.add(c, stream.Pending{ID: g.Last, Delivered: presentDate(c), Deliveries: 1, Consumer: r.Consumer}.Row(g.pending))
			owned.add(c, seq.Entry{Key: table.Key(g.Last)})
		}
	}
	g.putRow(g.Row())
	if r.NoAck {
		return
	}
	// After XGROUP SETID or a forced XCLAIM, some of the entries have an owner already.
	first, _ := before.Next()
	for p := range g.deliveries(g.pending, g.between(g.pending, first, g.Last)) {
		if _, found := g.entry(p.ID); found {
			disowned.add(c, g.ownedRow(p))
		}
	}
	g.removeRows(disowned)
	g.putRows(pending)
	g.putRows(owned)
}

// redeliver replies with the consumer's pending entries after an ID.
func (g *consumerGroup) redeliver(last stream.ID, r *command.StreamRead) {
	c, table := g.C, stream.OwnedBy(g.Name, r.Consumer)
	owned := g.after(table, last).first(r.Count)
	c.Array(owned.Len())
	var rows rowBatch
	for p := range g.deliveries(table, owned) {
		e, found := g.entry(p.ID)
		replyEntry(c, e)
		if found {
			p.Delivered, p.Deliveries = presentDate(c), stream.Increment(p.Deliveries)
			rows = rows.flushIfFull(c, g.putRows)
			rows.add(c, p.Row(g.pending))
		}
	}
	g.putRows(rows)
}

// replyPins answers a waiting XREAD that found no entries. The reply is a status with the IDs
// of the read, in which $ is resolved.
func replyPins(c *command.Call, r *command.StreamRead) {
	var ids []byte
	for i := 0; i < len(r.Keys) && c.Going(); i++ {
		s, _ := readOf(r, c, i)
		if command.Is(r.Ids[i], "+") {
			ids = append(ids, "+ "...)
		} else {
			ids = append(s.last.Append(ids), ' ')
		}
	}
	c.Out = resp.AppendSimple(c.Out, string(ids))
}

// MayWait reports whether only a lack of entries can keep a read from succeeding.
func MayWait(c *command.Call, r *command.StreamRead) bool {
	for i := range r.Keys {
		if from, refusal := readOf(r, c, i); refusal != "" || from.history || !c.Going() {
			return false
		}
	}
	return true
}

// RecordsConsumer reports whether a read must run although it will find nothing: it creates its consumer,
// shows that the consumer is alive, or looks for idle entries.
func RecordsConsumer(c *command.Call, r *command.StreamRead) bool {
	for i := range r.Keys {
		if from, _ := readOf(r, c, i); from.announces(r) {
			return true
		}
	}
	return false
}

// Undelivered counts the entries that a consumer group has not received yet. It returns false without that group.
func Undelivered(c *command.Call, key, group []byte) (n int, exists bool) {
	g := openStream(c, key).findGroup(group)
	if g == nil {
		return 0, false
	}
	return g.after(stream.Entries, g.Last).Len(), true
}
