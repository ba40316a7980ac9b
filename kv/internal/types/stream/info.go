package stream

import (
	"diskv/internal/data/stream"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

var xinfoSubcommands = command.Group("stream", []command.Entry{
	{Name: "consumers", Arity: 4, Flags: command.ReadOnly, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RO access"},
		Run: xinfoConsumers, Reply: command.ManyValues,
		Syntax: "@key group", Tips: "nondeterministic_output",
		Since: "5.0.0", Complexity: "O(log(N)) for each consumer.", Summary: "Describe the consumers of a consumer group"},
	{Name: "groups", Arity: 3, Flags: command.ReadOnly, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RO access"},
		Run: xinfoGroups, Reply: command.ManyValues,
		Syntax: "@key", Since: "5.0.0", Complexity: "O(log(N)) for each consumer group.", Summary: "Describe the consumer groups of a stream"},
	{Name: "help", Arity: 2, Flags: command.ReadOnly | command.Loading | command.Stale, Run: xinfoHelp,
		Since: "5.0.0", Complexity: "O(1)", Summary: "List the subcommands"},
	{Name: "stream", Arity: -3, Flags: command.ReadOnly, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RO access"},
		Run: xinfoStream, Reply: command.ManyValues,
		Syntax: "@key [FULL [COUNT:#count]]", Since: "5.0.0", Complexity: "O(log(N)) for each part of the reply.", Summary: "Describe a stream"},
})

var xinfoHelp = command.Help("XINFO",
	"CONSUMERS <key> <group>",
	"    Describe the consumers of a group.",
	"GROUPS <key>",
	"    Describe the groups of a stream.",
	"STREAM <key> [FULL [COUNT <count>]]",
	"    Describe a stream. FULL adds its groups and the first <count> entries of each list.",
)

// label appends the key of a pair in a map, and returns the call for the value.
func label(c *command.Call, name string) *command.Call {
	c.Spend(work.Step)
	c.Texts(name)
	return c
}

// counter appends a number, or null if it is not known.
func counter(c *command.Call, n int64, known bool) {
	if known {
		c.Out = resp.AppendInt(c.Out, n)
	} else {
		c.Null()
	}
}

// replyGroups appends a map for each consumer group: its name, and the pairs of describe.
func (s *streamDraft) replyGroups(pairs int, describe func(*consumerGroup)) {
	c, groups := s.C, s.table(stream.Groups)
	c.Array(groups.Len())
	for _, row := range s.Forward(groups.from, groups.to) {
		g := s.groupOf(row)
		c.Out = resp.AppendMap(c.Out, 1+pairs)
		label(c, "name").Bytes(g.Name)
		describe(g)
	}
}

// replyConsumers is like replyGroups. From level 0.2 on, describe adds a pair for the last delivery.
func (g *consumerGroup) replyConsumers(pairs int, describe func(consumer stream.Consumer, owned stream.Prefix)) {
	c, consumers := g.C, g.table(g.consumers)
	if c.Has(release.ConsumerActivity) {
		pairs++
	}
	c.Array(consumers.Len())
	for _, row := range g.Forward(consumers.from, consumers.to) {
		consumer := stream.ReadConsumer(g.consumers, row)
		c.Out = resp.AppendMap(c.Out, 1+pairs)
		label(c, "name").Bytes(consumer.Name)
		describe(consumer, stream.OwnedBy(g.Name, consumer.Name))
	}
}

// describePosition appends three pairs.
func (g *consumerGroup) describePosition() {
	replyID(label(g.C, "last-delivered-id"), g.Last)
	counter(label(g.C, "entries-read"), g.Read, g.Read != stream.Unknown)
	lag, known := g.extent().Lag(g.Group)
	counter(label(g.C, "lag"), lag, known)
}

// describePending appends two pairs.
func (g *consumerGroup) describePending(table stream.Prefix, count int64, withConsumer bool) {
	all := g.table(table)
	label(g.C, "pel-count").Number(all.Len())
	label(g.C, "pending").Array(all.first(count).Len())
	for p := range g.deliveries(table, all.first(count)) {
		replyPending(g.C, p, withConsumer, p.Delivered)
	}
}

// xinfoConsumers implements XINFO CONSUMERS key group.
func xinfoConsumers(c *command.Call) {
	if g := groupOfSubcommand(c, command.ErrNoSuchKey); g != nil {
		g.replyConsumers(2, func(consumer stream.Consumer, owned stream.Prefix) {
			label(c, "pending").Number(g.table(owned).Len())
			counter(label(c, "idle"), idleSince(c, consumer.Seen), true)
			switch {
			case !c.Has(release.ConsumerActivity):
			case consumer.Active == stream.NeverActive:
				label(c, "inactive").Number(stream.NeverActive)
			default:
				counter(label(c, "inactive"), idleSince(c, consumer.Active), true)
			}
		})
	}
}

// xinfoGroups implements XINFO GROUPS key.
func xinfoGroups(c *command.Call) {
	if s := existingStream(c, command.ErrNoSuchKey); s != nil {
		s.replyGroups(5, func(g *consumerGroup) {
			label(c, "consumers").Number(s.table(g.consumers).Len())
			label(c, "pending").Number(s.table(g.pending).Len())
			g.describePosition()
		})
	}
}

// xinfoStream implements XINFO STREAM key [FULL [COUNT count]].
func xinfoStream(c *command.Call) {
	switch s, options := existingStream(c, command.ErrNoSuchKey), c.Args[3:]; {
	case s == nil:
	case len(options) == 0:
		s.replySummary()
	case len(options) == 1 && command.Is(options[0], "FULL"):
		s.replyFull(-1)
	case len(options) == 3 && command.Is(options[0], "FULL") && command.Is(options[1], "COUNT"):
		if count, ok := c.Integer(5); ok {
			s.replyFull(count)
		}
	default:
		failSubcommand(c)
	}
}

// beginDescription begins the map of XINFO STREAM, with room for further pairs.
func (s *streamDraft) beginDescription(pairs int) {
	c, nodes := s.C, 0
	if s.length > 0 {
		size, lost := s.nodes()
		nodes = int((lost + int64(s.length) + size - 1) / size)
	}
	if c.Has(release.IdempotentProducers) {
		if p := s.producers(); p.stored { // older clients refuse unknown fields, so other streams have none
			pairs += 6
			defer p.describe()
		}
	}
	c.Out = resp.AppendMap(c.Out, 7+pairs)
	label(c, "length").Number(s.length)
	label(c, "radix-tree-keys").Number(nodes) // estimates: there is no such tree
	label(c, "radix-tree-nodes").Number(nodes + 1)
	replyID(label(c, "last-generated-id"), s.head.Last)
	replyID(label(c, "max-deleted-entry-id"), s.head.MaxDeleted)
	counter(label(c, "entries-added"), s.head.Added, true)
	replyID(label(c, "recorded-first-entry-id"), s.extent().First)
}

func (s *streamDraft) replySummary() {
	s.beginDescription(3)
	label(s.C, "groups").Number(s.table(stream.Groups).Len())
	if s.length == 0 {
		label(s.C, "first-entry").Null()
		label(s.C, "last-entry").Null()
		return
	}
	replyEntry(label(s.C, "first-entry"), s.entryAt(0))
	replyEntry(label(s.C, "last-entry"), s.entryAt(s.length-1))
}

func (s *streamDraft) replyFull(count int64) {
	if count < 0 {
		count = 10
	}
	s.beginDescription(2)
	label(s.C, "entries")
	s.replyEntries(rowRange{0, s.length}.first(count), false)
	label(s.C, "groups")
	s.replyGroups(6, func(g *consumerGroup) {
		g.describePosition()
		g.describePending(g.pending, count, true)
		label(s.C, "consumers")
		g.replyConsumers(3, func(consumer stream.Consumer, owned stream.Prefix) {
			counter(label(s.C, "seen-time"), consumer.Seen, true)
			if s.C.Has(release.ConsumerActivity) {
				counter(label(s.C, "active-time"), consumer.Active, true)
			}
			g.describePending(owned, count, false)
		})
	})
}
