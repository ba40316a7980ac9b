package stream

import (
	"bytes"
	"fmt"
	"iter"
	"strings"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

var xgroupSubcommands = command.Group("stream", []command.Entry{
	{Name: "create", Arity: -5, Flags: command.Write | command.DenyOOM, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RW insert"}, Run: xgroupCreate,
		Syntax: "@key group (id|$) [MKSTREAM] [ENTRIESREAD:#entriesread]", Since: "5.0.0", Complexity: "O(log(N))", Summary: "Add a consumer group to a stream"},
	{Name: "createconsumer", Arity: 5, Flags: command.Write | command.DenyOOM, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RW insert"},
		Run:    xgroupCreateConsumer,
		Syntax: "@key group consumer", Since: "6.2.0", Complexity: "O(log(N))", Summary: "Add a consumer to a consumer group"},
	{Name: "delconsumer", Arity: 5, Flags: command.Write, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RW delete"}, Run: xgroupDelConsumer,
		Syntax: "@key group consumer", Since: "5.0.0", Complexity: "O(log(N)) for each pending entry.", Summary: "Remove a consumer with its pending entries"},
	{Name: "destroy", Arity: 4, Flags: command.Write, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RW delete"}, Run: xgroupDestroy,
		Syntax: "@key group", Since: "5.0.0", Complexity: "O(log(N))", Summary: "Remove a consumer group"},
	{Name: "help", Arity: 2, Flags: command.ReadOnly | command.Loading | command.Stale, Run: xgroupHelp,
		Since: "5.0.0", Complexity: "O(1)", Summary: "List the subcommands"},
	{Name: "setid", Arity: -5, Flags: command.Write, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RW update"}, Run: xgroupSetID,
		Syntax: "@key group (id|$) [ENTRIESREAD:#entriesread]", Since: "5.0.0", Complexity: "O(log(N))", Summary: "Move a consumer group to another ID"},
})

var xgroupHelp = command.Help("XGROUP",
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

func noKeyOrGroup(key, group []byte) string {
	return fmt.Sprintf("NOGROUP No such key '%s' or consumer group '%s'", command.Cut(key, value.ShownName), command.Cut(group, value.ShownName))
}

func failSubcommand(c *command.Call) {
	c.Fail(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.", c.Args[1], strings.ToUpper(string(c.Args[0]))))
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
	if _, value, found := s.Search(key); found {
		return s.groupOf(seq.Entry{Key: key, Value: value})
	}
	return nil
}

func (s *streamDraft) groupOf(row seq.Entry) *consumerGroup {
	s.C.Spend(work.Entry + 2*len(row.Key))
	g := stream.ReadGroup(row)
	return &consumerGroup{s, g, stream.PendingIn(g.Name), stream.Consumers(g.Name)}
}

// groupOfCommand returns the group of COMMAND key group. It returns nil during a check, and
// after it has failed the call.
func groupOfCommand(c *command.Call) *consumerGroup {
	if c.Checking() {
		return nil
	}
	g := openStream(c, c.Args[1]).findGroup(c.Args[2])
	if g == nil {
		c.Fail(noKeyOrGroup(c.Args[1], c.Args[2]))
	}
	return g
}

// existingStream returns the stream of the first key, or nil like groupOfCommand.
func existingStream(c *command.Call, ifAbsent string) *streamDraft {
	if c.Checking() {
		return nil
	}
	s := openStream(c, c.Args[c.Spec.FirstKey])
	if !s.Existed {
		c.Fail(ifAbsent)
		return nil
	}
	return s
}

// groupOfSubcommand is like groupOfCommand, for COMMAND SUBCOMMAND key group.
func groupOfSubcommand(c *command.Call, ifAbsent string) *consumerGroup {
	s := existingStream(c, ifAbsent)
	if s == nil {
		return nil
	}
	g := s.findGroup(c.Args[3])
	if g == nil {
		c.Fail(fmt.Sprintf("NOGROUP No such consumer group '%s' for key name '%s'", command.Cut(c.Args[3], value.ShownName), command.Cut(s.Key, value.ShownName)))
	}
	return g
}

func (g *consumerGroup) delivery(id stream.ID) (stream.Pending, bool) {
	key := g.pending.Key(id)
	_, value, found := g.Search(key)
	return stream.ReadPending(g.pending, seq.Entry{Key: key, Value: value}), found
}

// deliveries yields the pending entries for rows of the group's table, or of a consumer's.
func (g *consumerGroup) deliveries(table stream.Prefix, r rowRange) iter.Seq[stream.Pending] {
	return func(yield func(stream.Pending) bool) {
		owned := !bytes.Equal(table, g.pending)
		for _, row := range g.Forward(r.from, r.to) {
			p := stream.ReadPending(table, row)
			if owned {
				p, _ = g.delivery(p.ID)
			}
			if !g.C.Spend(work.Step) || !yield(p) {
				return
			}
		}
	}
}

func (g *consumerGroup) ownedRow(p stream.Pending) seq.Entry {
	g.C.Spend(len(g.Name) + len(p.Consumer))
	return seq.Entry{Key: stream.OwnedBy(g.Name, p.Consumer).Key(p.ID)}
}

func (g *consumerGroup) consumer(name []byte) (stream.Consumer, bool) {
	key := g.consumers.Named(name)
	_, value, found := g.Search(key)
	return stream.ReadConsumer(g.consumers, seq.Entry{Key: key, Value: value}), found
}

// seenPrecision is the age in ms up to which a blocked read or an empty poll leaves the date of its consumer alone.
const seenPrecision = 1000

// seenLately reports whether a consumer may poll or begin to wait without a trace in the log.
func (g *consumerGroup) seenLately(name []byte) bool {
	consumer, found := g.consumer(name)
	return found && idleSince(g.C, consumer.Seen) < seenPrecision
}

// noteWork tells a history that a consumer has changed the stream.
func (g *consumerGroup) noteWork() { g.C.Note(g.Key, keyspace.Taken) }

// saveActivity creates or refreshes a consumer, and saves the stream. delivered means that
// entries have become pending. Consumers go on above the memory limit, so that they can drain a
// queue, but only within the reserve.
func (g *consumerGroup) saveActivity(name []byte, delivered bool) {
	g.noteWork()
	if (g.C.StopsAtChange || g.C.TriesOnLowDisk()) && !delivered && g.seenLately(name) { // a newer date alone is not worth a slot
		g.Save()
		return
	}
	consumer, tracksActivity := stream.Consumer{Name: name, Seen: presentDate(g.C)}, g.C.Has(release.ConsumerActivity)
	if tracksActivity && !delivered {
		consumer.Active = stream.NeverActive
		if before, found := g.consumer(name); found {
			consumer.Active = before.Active
		}
	}
	grown := g.Entries.Bytes() > g.storedBytes
	created := g.putRow(consumer.Row(g.consumers))
	if created || !tracksActivity { // the dates of a known consumer may take a few more bytes
		grown = g.Entries.Bytes() > g.storedBytes
	}
	switch {
	case grown && g.C.Env.BeyondDrainReserve():
		g.C.Budget.Abandon(command.OutOfMemory)
	case created:
		g.Save("xgroup-createconsumer")
	default:
		g.Save()
	}
}

// groupOptions parses the arguments of XGROUP CREATE or SETID, without the ID.
func groupOptions(c *command.Call, creating bool) (g stream.Group, makeStream, ok bool) {
	g = stream.Group{Name: c.Args[3], Read: stream.Unknown}
	p := value.OptionsFrom(c, 5)
	for p.More() {
		switch {
		case creating && p.Flag("MKSTREAM"):
			makeStream = true
		case p.Paid("ENTRIESREAD"):
			g.Read = p.IntegerFrom(stream.Unknown, "ERR value for ENTRIESREAD must be positive or -1")
		default:
			failSubcommand(c)
			p.Check(false)
		}
	}
	return g, makeStream, p.OK()
}

// groupPosition parses the ID of XGROUP CREATE or SETID. Redis notices repeated options
// only at this point.
func (s *streamDraft) groupPosition(parse func(*command.Call, []byte, uint64) (stream.ID, bool)) (stream.ID, bool) {
	switch {
	case len(s.C.Args) > 8:
		failSubcommand(s.C)
		return stream.ID{}, false
	case command.Is(s.C.Args[4], "$"):
		return s.head.Last, true
	}
	return parse(s.C, s.C.Args[4], 0)
}

// xgroupCreate implements XGROUP CREATE key group id [MKSTREAM] [ENTRIESREAD count].
func xgroupCreate(c *command.Call) {
	g, makeStream, ok := groupOptions(c, true)
	if !ok || c.Checking() {
		return
	}
	s := openStream(c, c.Args[2])
	if !s.Existed && !makeStream {
		c.Fail(errGroupWithoutKey)
		return
	}
	g.Last, ok = s.groupPosition(streamID)
	if !ok {
		return
	}
	if !s.putRow(g.Row()) {
		c.Fail("BUSYGROUP Consumer Group name already exists")
		return
	}
	s.putRow(s.head.Row())
	s.Save("xgroup-create")
	c.OK()
}

// xgroupSetID implements XGROUP SETID key group id [ENTRIESREAD count].
func xgroupSetID(c *command.Call) {
	moved, _, ok := groupOptions(c, false)
	if !ok {
		return
	}
	g := groupOfSubcommand(c, errGroupWithoutKey)
	if g == nil {
		return
	}
	moved.Last, ok = g.groupPosition(idOrExtreme)
	if ok {
		g.putRow(moved.Row())
		g.Save()
		c.Notify(command.EventsOf(keyspace.TypeStream), "xgroup-setid", g.Key) // even without a change
		c.OK()
	}
}

// xgroupDestroy implements XGROUP DESTROY key group.
func xgroupDestroy(c *command.Call) {
	s, name := existingStream(c, errGroupWithoutKey), c.Args[3]
	if s == nil {
		return
	}
	c.Yes(s.removeRow(stream.Groups.Named(name)))
	for _, table := range []stream.Prefix{stream.Consumers(name), stream.PendingIn(name), stream.OwnedIn(name)} {
		r := s.table(table)
		s.Splice(r.from, r.to)
	}
	s.Save("xgroup-destroy")
}

// xgroupCreateConsumer implements XGROUP CREATECONSUMER key group consumer.
func xgroupCreateConsumer(c *command.Call) {
	if g := groupOfSubcommand(c, errGroupWithoutKey); g != nil {
		_, _, found := g.Search(g.consumers.Named(c.Args[4]))
		c.Yes(!found)
		if !found {
			g.saveActivity(c.Args[4], false)
		}
	}
}

// xgroupDelConsumer implements XGROUP DELCONSUMER key group consumer.
func xgroupDelConsumer(c *command.Call) {
	g := groupOfSubcommand(c, errGroupWithoutKey)
	if g == nil {
		return
	}
	table := stream.OwnedBy(g.Name, c.Args[4])
	owned := g.table(table)
	for rest := owned; c.Going(); rest = g.table(table) {
		part := rest.first(batchRows(c))
		var pending rowBatch
		for _, row := range g.Forward(part.from, part.to) {
			pending.add(c, seq.Entry{Key: g.pending.Key(table.ID(row.Key))})
		}
		g.Splice(part.from, part.to)
		g.removeRows(pending)
		if part == rest {
			break
		}
	}
	g.removeRow(g.consumers.Named(c.Args[4]))
	g.Save("xgroup-delconsumer")
	c.Number(owned.Len())
}
