package stream

import (
	"bytes"
	"fmt"
	"math"
	"strconv"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// idleSince returns the ms since a date. The wall clock may have gone back meanwhile.
func idleSince(c *command.Call, date int64) int64 { return max(presentDate(c)-date, 0) }

// xack implements XACK key group id ...
func xack(c *command.Call) {
	g := openStream(c, c.Args[1]).findGroup(c.Args[2])
	if g == nil {
		c.Number(0)
		return
	}
	ids, ok := streamIDs(c, c.Args[3:])
	if !ok {
		return
	}
	var pending, owned rowBatch
	acknowledged := 0
	for i := 0; i < len(ids) && c.Going(); i++ {
		if p, found := g.delivery(ids[i]); found {
			pending, owned = pending.flushIfFull(c, g.removeRows), owned.flushIfFull(c, g.removeRows)
			acknowledged++
			pending.add(c, seq.Entry{Key: g.pending.Key(p.ID)})
			owned.add(c, g.ownedRow(p))
		}
	}
	g.removeRows(pending)
	g.removeRows(owned)
	g.noteWork()
	g.Save()
	c.Number(acknowledged)
}

// xpending implements XPENDING key group [[IDLE ms] start end count [consumer]].
func xpending(c *command.Call) {
	switch n := len(c.Args); {
	case n == 3:
		if g := groupOfCommand(c); g != nil {
			g.summarizePending()
		}
	case n < 6 || n > 9:
		c.Fail(command.ErrSyntax)
	case !command.Is(c.Args[3], "IDLE"):
		listPending(c, 3, 0)
	default:
		if minIdle, ok := c.Integer(4); ok && n < 8 {
			c.Fail(command.ErrSyntax)
		} else if ok {
			listPending(c, 5, minIdle)
		}
	}
}

func (g *consumerGroup) summarizePending() {
	c, pending := g.C, g.table(g.pending)
	c.Array(4)
	c.Number(pending.Len())
	if pending.Len() == 0 {
		for range 3 {
			c.Null()
		}
		return
	}
	replyID(c, g.pending.ID(g.At(pending.from).Key))
	replyID(c, g.pending.ID(g.At(pending.to-1).Key))
	consumers := g.table(g.consumers)
	c.Counted(resp.AppendArray, func() (n int) {
		for _, row := range g.Forward(consumers.from, consumers.to) {
			name := stream.ReadConsumer(g.consumers, row).Name
			if owned := g.table(stream.OwnedBy(g.Name, name)).Len(); owned > 0 {
				c.Array(2)
				c.Bytes(name)
				c.Texts(strconv.Itoa(owned))
				n++
			}
		}
		return n
	})
}

// listPending executes the long form of XPENDING, whose start is argument i.
func listPending(c *command.Call, i int, minIdle int64) {
	count, ok := c.Integer(i + 2)
	if !ok {
		return
	}
	start, end, ok := idInterval(c, c.Args[i], c.Args[i+1])
	if !ok {
		return
	}
	g := groupOfCommand(c)
	if g == nil {
		return
	}
	table := g.pending
	if i+3 < len(c.Args) {
		table = stream.OwnedBy(g.Name, c.Args[i+3])
	}
	c.Counted(resp.AppendArray, func() (n int) {
		for p := range g.deliveries(table, g.between(table, start, end)) {
			if int64(n) >= count {
				break
			}
			idle := idleSince(c, p.Delivered)
			if p.Released() && c.Has(release.ReleasedEntries) {
				idle = -1
			}
			if idleFor(c, p, minIdle) {
				replyPending(c, p, true, idle)
				n++
			}
		}
		return n
	})
}

// replyPending appends a pending entry. millis is its date or its idle time.
func replyPending(c *command.Call, p stream.Pending, withConsumer bool, millis int64) {
	if withConsumer {
		c.Array(4)
		replyID(c, p.ID)
		c.Bytes(p.Consumer)
	} else {
		c.Array(3)
		replyID(c, p.ID)
	}
	if c.Room(48) {
		c.Out = resp.AppendInt(resp.AppendInt(c.Out, millis), p.Deliveries)
	}
}

// claim is an execution of XCLAIM or XAUTOCLAIM.
type claim struct {
	*consumerGroup
	consumer      []byte
	minIdle, date int64
	retries       int64 // replaces the number of deliveries, unless it is negative
	force, justID bool
	keepRef       bool // an ID counts even without its entry, so that an import can rebuild a pending list

	claimed int
	deleted []stream.ID // pending entries that the stream has lost
}

// take claims an ID if the options allow that, and replies with its entry.
func (k *claim) take(p stream.Pending, pending bool) {
	e, exists := k.entry(p.ID)
	exists = exists || k.keepRef && k.justID && p.ID != stream.ID{}
	switch {
	case k.C.StopsAtChange && (!exists || idleFor(k.C, p, k.minIdle)):
		k.C.NeedLog()
		return
	case pending && !exists:
		k.removeRow(k.pending.Key(p.ID))
		k.removeRow(k.ownedRow(p).Key)
		k.deleted = append(k.deleted, p.ID)
		return
	case !exists, !pending && !k.force, pending && !idleFor(k.C, p, k.minIdle):
		return
	case !pending:
		p.Deliveries = 1
	case !bytes.Equal(p.Consumer, k.consumer):
		k.removeRow(k.ownedRow(p).Key)
	}
	p.Consumer, p.Delivered = k.consumer, k.date
	if k.retries >= 0 {
		p.Deliveries = k.retries
	} else if !k.justID {
		p.Deliveries = stream.Increment(p.Deliveries)
	}
	k.C.Spend(work.Entry + len(p.Consumer))
	k.C.Budget.Hold(work.Entry + 2*(len(k.Name)+len(p.Consumer))) // for the two rows
	k.putRow(p.Row(k.pending))
	k.putRow(k.ownedRow(p))
	k.claimed++
	if k.justID {
		replyID(k.C, p.ID)
	} else {
		replyEntry(k.C, e)
	}
}

func (k *claim) finish() {
	k.noteWork()
	if k.C.StopsAtChange {
		if !k.seenLately(k.consumer) {
			k.C.NeedLog()
		}
		return
	}
	if k.claimed > 0 || k.C.Has(release.ConsumerActivity) {
		k.saveActivity(k.consumer, k.claimed > 0)
	} else {
		k.Save()
	}
}

// parseOptions parses the options of XCLAIM from argument i on.
func (k *claim) parseOptions(i int) (last stream.ID, ok bool) {
	c := k.C
	p := value.OptionsFrom(c, i)
	number := func(option string) int64 {
		return p.AtLeast(math.MinInt64, "ERR Invalid "+option+" option argument for XCLAIM")
	}
	for p.More() {
		switch {
		case p.Flag("FORCE"):
			k.force = true
		case p.Flag("JUSTID"):
			k.justID = true
		case p.TakeIf(p.Is("KEEPREF") && c.Uses(release.StreamReferences)):
			k.keepRef = true
		case p.Paid("IDLE"):
			k.date = presentDate(c) - number("IDLE")
		case p.Paid("TIME"):
			k.date = number("TIME")
		case p.Paid("RETRYCOUNT"):
			k.retries = number("RETRYCOUNT")
		case p.Paid("LASTID"):
			last = optionID(c, &p)
		default:
			p.Fail(fmt.Sprintf("ERR Unrecognized XCLAIM option '%s'", command.Cut(p.Peek(), value.ShownName)))
		}
	}
	if k.date < 0 || k.date > presentDate(c) {
		k.date = presentDate(c)
	}
	return last, p.OK()
}

// xclaim implements XCLAIM key group consumer min-idle id ... [options].
func xclaim(c *command.Call) {
	g := groupOfCommand(c)
	if g == nil {
		return
	}
	minIdle, ok := c.AtLeast(4, math.MinInt64, "ERR Invalid min-idle-time argument for XCLAIM")
	if !ok {
		return
	}
	var ids []stream.ID
	for _, text := range c.Args[5:] {
		id, ok := stream.ParseID(text, 0)
		if !ok || !c.Spend(work.ID) {
			break
		}
		ids = append(ids, id)
	}
	k := claim{consumerGroup: g, consumer: c.Args[3], minIdle: minIdle, date: presentDate(c), retries: -1}
	last, ok := k.parseOptions(5 + len(ids))
	if !ok {
		return
	}
	if g.Last.Less(last) {
		g.Last = last
		g.putRow(g.Row())
	}
	offset := len(c.Out)
	for i := 0; i < len(ids) && c.Going(); i++ {
		k.take(g.delivery(ids[i]))
	}
	c.InsertAt(offset, resp.AppendArray(nil, k.claimed))
	k.finish()
}

// xautoClaim implements XAUTOCLAIM key group consumer min-idle start [COUNT count] [JUSTID].
func xautoClaim(c *command.Call) {
	const errCount, maxCount = "ERR COUNT must be > 0", math.MaxInt64 / 16
	minIdle, ok := c.AtLeast(4, math.MinInt64, "ERR Invalid min-idle-time argument for XAUTOCLAIM")
	if !ok {
		return
	}
	start, ok := startID(c, c.Args[5])
	k, count := claim{consumer: c.Args[3], minIdle: minIdle, retries: -1}, int64(100)
	p := value.OptionsFrom(c, 6)
	for p.Check(ok); p.More(); {
		switch {
		case p.Paid("COUNT"):
			count = p.AtLeast(1, errCount)
			p.Require(count <= maxCount, errCount)
		case p.Flag("JUSTID"):
			k.justID = true
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	if !p.OK() {
		return
	}
	k.consumerGroup = groupOfCommand(c)
	if k.consumerGroup != nil {
		k.date = presentDate(c)
		k.scan(start, count)
	}
}

// scan claims or drops up to count pending entries. It visits at most ten times as many.
func (k *claim) scan(start stream.ID, count int64) {
	c := k.C
	c.Array(3)
	offset, visits, cursor := len(c.Out), 10*count, stream.ID{}
	for p := range k.deliveries(k.pending, k.between(k.pending, start, stream.MaxID)) {
		visits--
		if visits < 0 || int64(k.claimed+len(k.deleted)) == count {
			cursor = p.ID
			break
		}
		k.take(p, true)
	}
	c.InsertAt(offset, resp.AppendArray(resp.AppendBulk(nil, cursor.Append(nil)), k.claimed))
	c.Array(len(k.deleted))
	for _, id := range k.deleted {
		replyID(c, id)
	}
	k.finish()
}
