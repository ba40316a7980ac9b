package kv

import (
	"bytes"
	"fmt"
	"iter"
	"strings"

	"diskv/internal/seq"
	"diskv/internal/stream"
)

var xgroupSubcommands = []*Spec{
	{"create", -5, Write | DenyOOM, 2, 2, 1, "RW insert", short, "stream", "5.0.0", "O(log(N))", "Add a consumer group to a stream", nil, xgroupCreate},
	{"createconsumer", 5, Write | DenyOOM, 2, 2, 1, "RW insert", short, "stream", "6.2.0", "O(log(N))", "Add a consumer to a consumer group", nil, xgroupCreateConsumer},
	{"delconsumer", 5, Write, 2, 2, 1, "RW delete", short, "stream", "5.0.0", "O(log(N)) for each pending entry.", "Remove a consumer with its pending entries", nil, xgroupDelConsumer},
	{"destroy", 4, Write, 2, 2, 1, "RW delete", short, "stream", "5.0.0", "O(log(N))", "Remove a consumer group", nil, xgroupDestroy},
	{"help", 2, ReadOnly | Loading | Stale, 0, 0, 0, "", short, "stream", "5.0.0", "O(1)", "List the subcommands", nil, xgroupHelp},
	{"setid", -5, Write, 2, 2, 1, "RW update", short, "stream", "5.0.0", "O(log(N))", "Move a consumer group to another ID", nil, xgroupSetID},
}

var xgroupHelp = help("XGROUP",
	"CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]",
	"    Add a group that reads the entries after <id>. MKSTREAM accepts an absent key.",
	"CREATECONSUMER <key> <group> <consumer>",
	"    Add a consumer.",
	"DELCONSUMER <key> <group> <consumer>",
	"    Remove a consumer with its pending entries.",
	"DESTROY <key> <group>",
	"    Remove a group with its consumers.",
	"SETID <key> <group> <id|$> [ENTRIESREAD <count>]",
	"    Let a group continue after <id>.",
)

const errGroupWithoutKey = "ERR The XGROUP subcommand requires the key to exist. " +
	"Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically."

// shownName limits the bytes of an argument in an error.
const shownName = 512

func noKeyOrGroup(key, group []byte) string {
	return fmt.Sprintf("NOGROUP No such key '%s' or consumer group '%s'", cut(key, shownName), cut(group, shownName))
}

func (c *call) failSubcommand() {
	c.fail(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.", c.args[1], strings.ToUpper(string(c.args[0]))))
}

// consumerGroup is a consumer group in the draft of its stream. Each of its pending rows has
// one owned row, and names an existing consumer.
type consumerGroup struct {
	*streamDraft
	stream.Group
	pending, consumers stream.Prefix
}

// findGroup returns a consumer group, or nil.
func (s *streamDraft) findGroup(name []byte) *consumerGroup {
	key := stream.Groups.Named(name)
	if _, value, found := s.search(key); found {
		return s.groupOf(seq.Entry{Key: key, Value: value})
	}
	return nil
}

func (s *streamDraft) groupOf(row seq.Entry) *consumerGroup {
	s.c.spend(workEntry + 2*len(row.Key))
	g := stream.ReadGroup(row)
	return &consumerGroup{s, g, stream.PendingIn(g.Name), stream.Consumers(g.Name)}
}

// groupOfCommand returns the group of COMMAND key group. It returns nil during a check, and
// after it has failed the call.
func (c *call) groupOfCommand() *consumerGroup {
	if c.checking() {
		return nil
	}
	g := c.stream(c.args[1]).findGroup(c.args[2])
	if g == nil {
		c.fail(noKeyOrGroup(c.args[1], c.args[2]))
	}
	return g
}

// streamOfSubcommand is like groupOfCommand, for COMMAND SUBCOMMAND key.
func (c *call) streamOfSubcommand(ifAbsent string) *streamDraft {
	if c.checking() {
		return nil
	}
	s := c.stream(c.args[2])
	if !s.existed {
		c.fail(ifAbsent)
		return nil
	}
	return s
}

// groupOfSubcommand is like groupOfCommand, for COMMAND SUBCOMMAND key group.
func (c *call) groupOfSubcommand(ifAbsent string) *consumerGroup {
	s := c.streamOfSubcommand(ifAbsent)
	if s == nil {
		return nil
	}
	g := s.findGroup(c.args[3])
	if g == nil {
		c.fail(fmt.Sprintf("NOGROUP No such consumer group '%s' for key name '%s'", cut(c.args[3], shownName), cut(s.key, shownName)))
	}
	return g
}

func (g *consumerGroup) delivery(id stream.ID) (stream.Pending, bool) {
	key := g.pending.Key(id)
	_, value, found := g.search(key)
	return stream.ReadPending(g.pending, seq.Entry{Key: key, Value: value}), found
}

// deliveries yields the pending entries for rows of the group's table, or of a consumer's.
func (g *consumerGroup) deliveries(table stream.Prefix, r rowRange) iter.Seq[stream.Pending] {
	return func(yield func(stream.Pending) bool) {
		owned := !bytes.Equal(table, g.pending)
		for _, row := range g.forward(r.from, r.to) {
			p := stream.ReadPending(table, row)
			if owned {
				p, _ = g.delivery(p.ID)
			}
			if !g.c.spend(workStep) || !yield(p) {
				return
			}
		}
	}
}

func (g *consumerGroup) ownedRow(p stream.Pending) seq.Entry {
	g.c.spend(len(g.Name) + len(p.Consumer))
	return seq.Entry{Key: stream.OwnedBy(g.Name, p.Consumer).Key(p.ID)}
}

// saveActivity creates or refreshes a consumer, and saves the stream. Consumers go on above the
// memory limit, so that they can drain a queue, but only within the reserve.
func (g *consumerGroup) saveActivity(consumer []byte) {
	switch created := g.putRow(stream.Consumer{Name: consumer, Seen: g.c.date()}.Row(g.consumers)); {
	case g.entries.Bytes() > g.storedBytes && g.c.s.overfull():
		g.c.budget.abandon(OutOfMemory)
	case created:
		g.save("xgroup-createconsumer")
	default:
		g.save()
	}
}

// groupOptions parses the arguments of XGROUP CREATE or SETID, without the ID.
func (c *call) groupOptions(creating bool) (g stream.Group, makeStream, ok bool) {
	g, ok = stream.Group{Name: c.args[3], Read: stream.Unknown}, true
	for i := 5; i < len(c.args) && ok; i++ {
		switch {
		case creating && is(c.args[i], "MKSTREAM"):
			makeStream = true
		case c.valued(i, "ENTRIESREAD"):
			i++
			g.Read, ok = c.integerFrom(i, stream.Unknown, "ERR value for ENTRIESREAD must be positive or -1")
		default:
			c.failSubcommand()
			ok = false
		}
	}
	return g, makeStream, ok
}

// groupPosition parses the ID of XGROUP CREATE or SETID. Redis notices repeated options
// only at this point.
func (s *streamDraft) groupPosition(parse func([]byte, uint64) (stream.ID, bool)) (stream.ID, bool) {
	switch {
	case len(s.c.args) > 8:
		s.c.failSubcommand()
		return stream.ID{}, false
	case is(s.c.args[4], "$"):
		return s.head.Last, true
	}
	return parse(s.c.args[4], 0)
}

// xgroupCreate implements XGROUP CREATE key group id [MKSTREAM] [ENTRIESREAD count].
func xgroupCreate(c *call) {
	g, makeStream, ok := c.groupOptions(true)
	if !ok || c.checking() {
		return
	}
	s := c.stream(c.args[2])
	if !s.existed && !makeStream {
		c.fail(errGroupWithoutKey)
		return
	}
	switch g.Last, ok = s.groupPosition(c.streamID); {
	case !ok:
	case !s.putRow(g.Row()):
		c.fail("BUSYGROUP Consumer Group name already exists")
	default:
		s.putRow(s.head.Row())
		s.save("xgroup-create")
		c.ok()
	}
}

// xgroupSetID implements XGROUP SETID key group id [ENTRIESREAD count].
func xgroupSetID(c *call) {
	moved, _, ok := c.groupOptions(false)
	if !ok {
		return
	}
	g := c.groupOfSubcommand(errGroupWithoutKey)
	if g == nil {
		return
	}
	if moved.Last, ok = g.groupPosition(c.idOrExtreme); ok {
		g.putRow(moved.Row())
		g.save()
		c.notify(typeEvents[TypeStream], "xgroup-setid", g.key) // even without a change
		c.ok()
	}
}

// xgroupDestroy implements XGROUP DESTROY key group.
func xgroupDestroy(c *call) {
	s, name := c.streamOfSubcommand(errGroupWithoutKey), c.args[3]
	if s == nil {
		return
	}
	c.yes(s.removeRow(stream.Groups.Named(name)))
	for _, table := range []stream.Prefix{stream.Consumers(name), stream.PendingIn(name), stream.OwnedIn(name)} {
		r := s.table(table)
		s.splice(r.from, r.to)
	}
	s.save("xgroup-destroy")
}

// xgroupCreateConsumer implements XGROUP CREATECONSUMER key group consumer.
func xgroupCreateConsumer(c *call) {
	if g := c.groupOfSubcommand(errGroupWithoutKey); g != nil {
		_, _, found := g.search(g.consumers.Named(c.args[4]))
		if c.yes(!found); !found {
			g.saveActivity(c.args[4])
		}
	}
}

// xgroupDelConsumer implements XGROUP DELCONSUMER key group consumer.
func xgroupDelConsumer(c *call) {
	g := c.groupOfSubcommand(errGroupWithoutKey)
	if g == nil {
		return
	}
	table := stream.OwnedBy(g.Name, c.args[4])
	owned := g.table(table)
	var pending rowBatch
	for _, row := range g.forward(owned.from, owned.to) {
		pending.add(c, seq.Entry{Key: g.pending.Key(table.ID(row.Key))})
	}
	g.splice(owned.from, owned.to)
	g.removeRows(pending)
	g.removeRow(g.consumers.Named(c.args[4]))
	g.save("xgroup-delconsumer")
	c.number(owned.len())
}
