package kv

import (
	"math"
	"slices"

	"diskv/internal/resp"
	"diskv/internal/seq"
	"diskv/internal/stream"
)

const (
	// afterStreams means that the keys are the first half of the arguments after the word
	// STREAMS. FirstKey is the earliest position of that word.
	afterStreams Flags = 1 << 52
	readsStreams       = afterStreams | MovableKeys | Blocking | nestedPairs | nullArrays
)

// xlen implements XLEN key.
func xlen(c *call) {
	if !c.checking() {
		c.number(c.stream(c.args[1]).length)
	}
}

// xrange returns XRANGE key start end [COUNT count], or XREVRANGE with exchanged bounds.
func xrange(reverse bool) func(*call) {
	return func(c *call) {
		low, high, count := c.args[2], c.args[3], int64(math.MaxInt64)
		if reverse {
			low, high = high, low
		}
		start, end, ok := c.idInterval(low, high)
		for i := 4; i < len(c.args) && ok; i += 2 {
			if !c.valued(i, "COUNT") {
				c.fail(errSyntax)
				return
			}
			count, ok = c.integer(i + 1)
		}
		if !ok || c.checking() {
			return
		}
		s := c.stream(c.args[1])
		switch r := s.between(stream.Entries, start, end); {
		case s.existed && count <= 0:
			c.null()
		case reverse:
			s.replyEntries(rowRange{r.to - r.first(count).len(), r.to}, true)
		default:
			s.replyEntries(r.first(count), false)
		}
	}
}

// streamRead has the arguments of XREAD or XREADGROUP.
type streamRead struct {
	blocks          bool
	timeout         int64 // ms, 0: for ever
	count           int64 // below 1: all
	grouped, noAck  bool
	group, consumer []byte
	keys, ids       [][]byte // the last arguments; empty after a refusal
}

// streamRead parses a command with the flag afterStreams. After a refusal, r has the options
// up to the fault.
func (s *Spec) streamRead(args [][]byte) (r streamRead, refusal string) {
	const onlyGrouped = " option is only supported by XREADGROUP. You called XREAD instead."
	for rest, ok := args[1:], false; len(rest) > 0; {
		switch word, valued := rest[0], len(rest) > 1; {
		case valued && is(word, "BLOCK"):
			r.blocks = true
			if r.timeout, ok = resp.ParseInt(rest[1]); !ok {
				return r, "ERR timeout is not an integer or out of range"
			} else if r.timeout < 0 {
				return r, "ERR timeout is negative"
			}
			rest = rest[2:]
		case valued && is(word, "COUNT"):
			if r.count, ok = resp.ParseInt(rest[1]); !ok {
				return r, errNotInteger
			}
			rest = rest[2:]
		case len(rest) > 2 && is(word, "GROUP"):
			if !s.IsWrite() {
				return r, "ERR The GROUP" + onlyGrouped
			}
			r.grouped, r.group, r.consumer, rest = true, rest[1], rest[2], rest[3:]
		case is(word, "NOACK"):
			if !s.IsWrite() {
				return r, "ERR The NOACK" + onlyGrouped
			}
			r.noAck, rest = true, rest[1:]
		case !valued || !is(word, "STREAMS"):
			return r, errSyntax
		case len(rest)%2 == 0:
			return r, "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified."
		case s.IsWrite() && !r.grouped:
			return r, "ERR Missing GROUP option for XREADGROUP"
		default:
			r.keys, r.ids = rest[1:1+len(rest)/2], rest[1+len(rest)/2:]
			return r, ""
		}
	}
	return r, errSyntax
}

// hasBlockOption reports whether the command is a read of streams with BLOCK.
func (s *Spec) hasBlockOption(args [][]byte) bool {
	if s.Flags&afterStreams == 0 {
		return false
	}
	r, _ := s.streamRead(args)
	return r.blocks
}

// streamSource is the part of a read that concerns one key.
type streamSource struct {
	*streamDraft
	group   *consumerGroup // nil in XREAD
	last    stream.ID      // the read begins after this ID, which resolves $ and >
	history bool           // it reads the consumer's pending entries
}

// source resolves the i-th key and ID of a read. It changes nothing.
func (r *streamRead) source(c *call, i int) (s streamSource, refusal string) {
	s.streamDraft = c.stream(r.keys[i])
	if c.wrongType = c.wrongType && !c.waiting; r.grouped {
		switch s.group = s.findGroup(r.group); {
		case s.group != nil:
		case c.waiting && s.existed:
			return s, "NOGROUP the consumer group this client was blocked on no longer exists"
		case c.waiting:
			return s, "UNBLOCKED the stream key no longer exists"
		default:
			return s, noKeyOrGroup(r.keys[i], r.group) + " in XREADGROUP with GROUP option"
		}
	}
	id, ok := stream.ParseID(r.ids[i], 0)
	switch newest, undelivered := is(r.ids[i], "$"), is(r.ids[i], ">"); {
	case newest && r.grouped:
		refusal = "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by " +
			"specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set."
	case newest:
		s.last = s.head.Last
	case r.grouped && (undelivered || ok && id == stream.MaxID):
		s.last = s.group.Last
	case undelivered:
		refusal = "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option."
	case !ok:
		refusal = errStreamID
	default:
		s.last, s.history = id, r.grouped
	}
	return s, refusal
}

// ready reports whether the key would appear in the reply.
func (s *streamSource) ready() bool {
	return s.history || s.length > 0 && s.last.Less(s.entryAt(s.length-1).ID)
}

// xread implements XREAD [COUNT count] [BLOCK ms] STREAMS key ... id ..., and XREADGROUP, which
// adds GROUP group consumer [NOACK].
func xread(c *call) {
	r, refusal := c.spec.streamRead(c.args)
	// Any error must precede the first delivery.
	if r.grouped && len(r.keys) > 1 && !c.checking() {
		for i := 0; i < len(r.keys) && refusal == "" && c.going(); i++ {
			_, refusal = r.source(c, i)
		}
	}
	start, served := len(c.out), 0
	for i := 0; i < len(r.keys) && refusal == "" && !c.checking() && c.going(); i++ {
		var s streamSource
		if s, refusal = r.source(c, i); refusal == "" && s.ready() {
			s.serve(&r)
			served++
		}
	}
	switch {
	case refusal != "":
		c.out = resp.AppendError(c.out[:start], refusal)
	case served > 0:
		c.out = slices.Insert(c.out, start, resp.AppendMap(nil, served)...)
	case c.waiting && !r.grouped:
		c.replyPins(&r)
	case !c.checking():
		c.null()
	}
}

func (s *streamSource) serve(r *streamRead) {
	if s.c.bytes(s.key); s.history {
		s.group.redeliver(s.last, r)
	} else {
		entries := s.after(stream.Entries, s.last).first(r.count)
		if s.replyEntries(entries, false); !r.grouped {
			return
		}
		s.group.deliver(entries, r)
	}
	s.group.saveActivity(r.consumer)
}

// deliver advances the group over its next entries, and makes them pending.
func (g *consumerGroup) deliver(entries rowRange, r *streamRead) {
	c, extent, before, table := g.c, g.extent(), g.Last, stream.OwnedBy(g.Name, r.consumer)
	var pending, owned, disowned rowBatch
	for _, row := range g.forward(entries.from, entries.to) {
		if extent.Advance(&g.Group, stream.Entries.ID(row.Key)); !r.noAck {
			pending.add(c, stream.Pending{ID: g.Last, Delivered: c.date(), Deliveries: 1, Consumer: r.consumer}.Row(g.pending))
			owned.add(c, seq.Entry{Key: table.Key(g.Last)})
		}
	}
	if g.putRow(g.Row()); r.noAck {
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
func (g *consumerGroup) redeliver(last stream.ID, r *streamRead) {
	c, table := g.c, stream.OwnedBy(g.Name, r.consumer)
	owned := g.after(table, last).first(r.count)
	c.array(owned.len())
	var rows rowBatch
	for p := range g.deliveries(table, owned) {
		e, found := g.entry(p.ID)
		if c.replyEntry(e); found {
			p.Delivered, p.Deliveries = c.date(), stream.Increment(p.Deliveries)
			rows.add(c, p.Row(g.pending))
		}
	}
	g.putRows(rows)
}
