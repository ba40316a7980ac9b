package kv

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"

	"diskv/internal/resp"
	"diskv/internal/seq"
	"diskv/internal/stream"
)

// idleSince returns the ms since a date. The wall clock may have gone back meanwhile.
func (c *call) idleSince(date int64) int64 { return max(c.date()-date, 0) }

// xack implements XACK key group id ...
func xack(c *call) {
	if c.checking() {
		return
	}
	g := c.stream(c.args[1]).findGroup(c.args[2])
	if g == nil {
		c.number(0)
		return
	}
	ids, ok := c.streamIDs(c.args[3:])
	if !ok {
		return
	}
	var pending, owned rowBatch
	for i := 0; i < len(ids) && c.going(); i++ {
		if p, found := g.delivery(ids[i]); found {
			pending.add(c, seq.Entry{Key: g.pending.Key(p.ID)})
			owned.add(c, g.ownedRow(p))
		}
	}
	g.removeRows(pending)
	g.removeRows(owned)
	g.save()
	c.number(len(pending))
}

// xpending implements XPENDING key group [[IDLE ms] start end count [consumer]].
func xpending(c *call) {
	switch n := len(c.args); {
	case n == 3:
		if g := c.groupOfCommand(); g != nil {
			g.summarizePending()
		}
	case n < 6 || n > 9:
		c.fail(errSyntax)
	case !is(c.args[3], "IDLE"):
		c.listPending(3, 0)
	default:
		if minIdle, ok := c.integer(4); ok && n < 8 {
			c.fail(errSyntax)
		} else if ok {
			c.listPending(5, minIdle)
		}
	}
}

func (g *consumerGroup) summarizePending() {
	c, pending := g.c, g.table(g.pending)
	c.array(4)
	if c.number(pending.len()); pending.len() == 0 {
		for range 3 {
			c.null()
		}
		return
	}
	c.replyID(g.pending.ID(g.at(pending.from).Key))
	c.replyID(g.pending.ID(g.at(pending.to - 1).Key))
	consumers, offset, n := g.table(g.consumers), len(c.out), 0
	for _, row := range g.forward(consumers.from, consumers.to) {
		name := stream.ReadConsumer(g.consumers, row).Name
		if owned := g.table(stream.OwnedBy(g.Name, name)).len(); owned > 0 {
			c.array(2)
			c.bytes(name)
			c.texts(strconv.Itoa(owned))
			n++
		}
	}
	c.arrayAt(offset, n)
}

// listPending executes the long form of XPENDING, whose start is argument i.
func (c *call) listPending(i int, minIdle int64) {
	count, ok := c.integer(i + 2)
	if !ok {
		return
	}
	start, end, ok := c.idInterval(c.args[i], c.args[i+1])
	if !ok {
		return
	}
	g := c.groupOfCommand()
	if g == nil {
		return
	}
	table, offset, n := g.pending, len(c.out), 0
	if i+3 < len(c.args) {
		table = stream.OwnedBy(g.Name, c.args[i+3])
	}
	for p := range g.deliveries(table, g.between(table, start, end)) {
		if int64(n) >= count {
			break
		}
		if idle := c.idleSince(p.Delivered); idle >= minIdle {
			c.replyPending(p, true, idle)
			n++
		}
	}
	c.arrayAt(offset, n)
}

// replyPending appends a pending entry. millis is its date or its idle time.
func (c *call) replyPending(p stream.Pending, withConsumer bool, millis int64) {
	if withConsumer {
		c.array(4)
		c.replyID(p.ID)
		c.bytes(p.Consumer)
	} else {
		c.array(3)
		c.replyID(p.ID)
	}
	if c.room(48) {
		c.out = resp.AppendInt(resp.AppendInt(c.out, millis), p.Deliveries)
	}
}

// claim is an execution of XCLAIM or XAUTOCLAIM.
type claim struct {
	*consumerGroup
	consumer      []byte
	minIdle, date int64
	retries       int64 // replaces the number of deliveries, unless it is negative
	force, justID bool

	claimed int
	deleted []stream.ID // pending entries that the stream has lost
}

// take claims an ID if the options allow that, and replies with its entry.
func (k *claim) take(p stream.Pending, pending bool) {
	e, exists := k.entry(p.ID)
	switch {
	case pending && !exists:
		k.removeRow(k.pending.Key(p.ID))
		k.removeRow(k.ownedRow(p).Key)
		k.deleted = append(k.deleted, p.ID)
		return
	case !exists, !pending && !k.force, pending && k.c.idleSince(p.Delivered) < k.minIdle:
		return
	case !pending:
		p.Deliveries = 1
	case !bytes.Equal(p.Consumer, k.consumer):
		k.removeRow(k.ownedRow(p).Key)
	}
	if p.Consumer, p.Delivered = k.consumer, k.date; k.retries >= 0 {
		p.Deliveries = k.retries
	} else if !k.justID {
		p.Deliveries = stream.Increment(p.Deliveries)
	}
	k.c.spend(workEntry + len(p.Consumer))
	k.putRow(p.Row(k.pending))
	k.putRow(k.ownedRow(p))
	if k.claimed++; k.justID {
		k.c.replyID(p.ID)
	} else {
		k.c.replyEntry(e)
	}
}

func (k *claim) finish() {
	if k.claimed > 0 {
		k.saveActivity(k.consumer)
	} else {
		k.save()
	}
}

// parseOptions parses the options of XCLAIM from argument i on.
func (k *claim) parseOptions(i int) (last stream.ID, ok bool) {
	c, ok := k.c, true
	number := func(option string) (n int64) {
		i++
		n, ok = c.atLeast(i, math.MinInt64, "ERR Invalid "+option+" option argument for XCLAIM")
		return n
	}
	for ; i < len(c.args) && ok; i++ {
		switch {
		case is(c.args[i], "FORCE"):
			k.force = true
		case is(c.args[i], "JUSTID"):
			k.justID = true
		case c.valued(i, "IDLE"):
			k.date = c.date() - number("IDLE")
		case c.valued(i, "TIME"):
			k.date = number("TIME")
		case c.valued(i, "RETRYCOUNT"):
			k.retries = number("RETRYCOUNT")
		case c.valued(i, "LASTID"):
			i++
			last, ok = c.streamID(c.args[i], 0)
		default:
			c.fail(fmt.Sprintf("ERR Unrecognized XCLAIM option '%s'", cut(c.args[i], shownName)))
			return last, false
		}
	}
	if k.date < 0 || k.date > c.date() {
		k.date = c.date()
	}
	return last, ok
}

// xclaim implements XCLAIM key group consumer min-idle id ... [options].
func xclaim(c *call) {
	g := c.groupOfCommand()
	if g == nil {
		return
	}
	minIdle, ok := c.atLeast(4, math.MinInt64, "ERR Invalid min-idle-time argument for XCLAIM")
	if !ok {
		return
	}
	var ids []stream.ID
	for _, text := range c.args[5:] {
		id, ok := stream.ParseID(text, 0)
		if !ok || !c.spend(workID) {
			break
		}
		ids = append(ids, id)
	}
	k := claim{consumerGroup: g, consumer: c.args[3], minIdle: minIdle, date: c.date(), retries: -1}
	last, ok := k.parseOptions(5 + len(ids))
	if !ok {
		return
	}
	if g.Last.Less(last) {
		g.Last = last
		g.putRow(g.Row())
	}
	offset := len(c.out)
	for i := 0; i < len(ids) && c.going(); i++ {
		k.take(g.delivery(ids[i]))
	}
	c.arrayAt(offset, k.claimed)
	k.finish()
}

// xautoClaim implements XAUTOCLAIM key group consumer min-idle start [COUNT count] [JUSTID].
func xautoClaim(c *call) {
	const errCount, maxCount = "ERR COUNT must be > 0", math.MaxInt64 / 16
	minIdle, ok := c.atLeast(4, math.MinInt64, "ERR Invalid min-idle-time argument for XAUTOCLAIM")
	if !ok {
		return
	}
	start, ok := c.startID(c.args[5])
	k, count := claim{consumer: c.args[3], minIdle: minIdle, retries: -1}, int64(100)
	for i := 6; i < len(c.args) && ok; i++ {
		switch {
		case c.valued(i, "COUNT"):
			i++
			if count, ok = c.atLeast(i, 1, errCount); count > maxCount {
				c.fail(errCount)
				return
			}
		case is(c.args[i], "JUSTID"):
			k.justID = true
		default:
			c.fail(errSyntax)
			return
		}
	}
	if !ok {
		return
	}
	if k.consumerGroup = c.groupOfCommand(); k.consumerGroup != nil {
		k.date = c.date()
		k.scan(start, count)
	}
}

// scan claims or drops up to count pending entries. It visits at most ten times as many.
func (k *claim) scan(start stream.ID, count int64) {
	c := k.c
	c.array(3)
	offset, visits, cursor := len(c.out), 10*count, stream.ID{}
	for p := range k.deliveries(k.pending, k.between(k.pending, start, stream.MaxID)) {
		if visits--; visits < 0 || int64(k.claimed+len(k.deleted)) == count {
			cursor = p.ID
			break
		}
		k.take(p, true)
	}
	c.out = slices.Insert(c.out, offset, resp.AppendArray(resp.AppendBulk(nil, cursor.Append(nil)), k.claimed)...)
	c.array(len(k.deleted))
	for _, id := range k.deleted {
		c.replyID(id)
	}
	k.finish()
}
