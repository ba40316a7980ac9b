package kv

import (
	"diskv/internal/resp"
	"diskv/internal/stream"
)

var xinfoSubcommands = []*Spec{
	{"consumers", 4, ReadOnly, 2, 2, 1, "RO access", manyValues, "stream", "5.0.0", "O(log(N)) for each consumer.", "Describe the consumers of a consumer group", nil, xinfoConsumers},
	{"groups", 3, ReadOnly, 2, 2, 1, "RO access", manyValues, "stream", "5.0.0", "O(log(N)) for each consumer group.", "Describe the consumer groups of a stream", nil, xinfoGroups},
	{"help", 2, ReadOnly | Loading | Stale, 0, 0, 0, "", short, "stream", "5.0.0", "O(1)", "List the subcommands", nil, xinfoHelp},
	{"stream", -3, ReadOnly, 2, 2, 1, "RO access", manyValues, "stream", "5.0.0", "O(log(N)) for each part of the reply.", "Describe a stream", nil, xinfoStream},
}

var xinfoHelp = help("XINFO",
	"CONSUMERS <key> <group>",
	"    Describe the consumers of a group.",
	"GROUPS <key>",
	"    Describe the groups of a stream.",
	"STREAM <key> [FULL [COUNT <count>]]",
	"    Describe a stream. FULL adds its groups and the first <count> entries of each list.",
)

// label appends the key of a pair in a map, and returns the call for the value.
func (c *call) label(name string) *call {
	c.spend(workStep)
	c.texts(name)
	return c
}

// counter appends a number, or null if it is not known.
func (c *call) counter(n int64, known bool) {
	if known {
		c.out = resp.AppendInt(c.out, n)
	} else {
		c.null()
	}
}

// replyGroups appends a map for each consumer group: its name, and the pairs of describe.
func (s *streamDraft) replyGroups(pairs int, describe func(*consumerGroup)) {
	c, groups := s.c, s.table(stream.Groups)
	c.array(groups.len())
	for _, row := range s.forward(groups.from, groups.to) {
		g := s.groupOf(row)
		c.out = resp.AppendMap(c.out, 1+pairs)
		c.label("name").bytes(g.Name)
		describe(g)
	}
}

// replyConsumers is like replyGroups.
func (g *consumerGroup) replyConsumers(pairs int, describe func(seen int64, owned stream.Prefix)) {
	c, consumers := g.c, g.table(g.consumers)
	c.array(consumers.len())
	for _, row := range g.forward(consumers.from, consumers.to) {
		consumer := stream.ReadConsumer(g.consumers, row)
		c.out = resp.AppendMap(c.out, 1+pairs)
		c.label("name").bytes(consumer.Name)
		describe(consumer.Seen, stream.OwnedBy(g.Name, consumer.Name))
	}
}

// describePosition appends three pairs.
func (g *consumerGroup) describePosition() {
	g.c.label("last-delivered-id").replyID(g.Last)
	g.c.label("entries-read").counter(g.Read, g.Read != stream.Unknown)
	g.c.label("lag").counter(g.extent().Lag(g.Group))
}

// describePending appends two pairs.
func (g *consumerGroup) describePending(table stream.Prefix, count int64, withConsumer bool) {
	all := g.table(table)
	g.c.label("pel-count").number(all.len())
	g.c.label("pending").array(all.first(count).len())
	for p := range g.deliveries(table, all.first(count)) {
		g.c.replyPending(p, withConsumer, p.Delivered)
	}
}

// xinfoConsumers implements XINFO CONSUMERS key group.
func xinfoConsumers(c *call) {
	if g := c.groupOfSubcommand(errNoSuchKey); g != nil {
		g.replyConsumers(2, func(seen int64, owned stream.Prefix) {
			c.label("pending").number(g.table(owned).len())
			c.label("idle").counter(c.idleSince(seen), true)
		})
	}
}

// xinfoGroups implements XINFO GROUPS key.
func xinfoGroups(c *call) {
	if s := c.streamOfSubcommand(errNoSuchKey); s != nil {
		s.replyGroups(5, func(g *consumerGroup) {
			c.label("consumers").number(s.table(g.consumers).len())
			c.label("pending").number(s.table(g.pending).len())
			g.describePosition()
		})
	}
}

// xinfoStream implements XINFO STREAM key [FULL [COUNT count]].
func xinfoStream(c *call) {
	switch s, options := c.streamOfSubcommand(errNoSuchKey), c.args[3:]; {
	case s == nil:
	case len(options) == 0:
		s.replySummary()
	case len(options) == 1 && is(options[0], "FULL"):
		s.replyFull(-1)
	case len(options) == 3 && is(options[0], "FULL") && is(options[1], "COUNT"):
		if count, ok := c.integer(5); ok {
			s.replyFull(count)
		}
	default:
		c.failSubcommand()
	}
}

// beginDescription begins the map of XINFO STREAM, with room for further pairs.
func (s *streamDraft) beginDescription(pairs int) {
	c, nodes := s.c, 0
	if s.length > 0 {
		size, lost := s.nodes()
		nodes = int((lost + int64(s.length) + size - 1) / size)
	}
	c.out = resp.AppendMap(c.out, 7+pairs)
	c.label("length").number(s.length)
	c.label("radix-tree-keys").number(nodes)
	c.label("radix-tree-nodes").number(nodes + 1)
	c.label("last-generated-id").replyID(s.head.Last)
	c.label("max-deleted-entry-id").replyID(s.head.MaxDeleted)
	c.label("entries-added").counter(s.head.Added, true)
	c.label("recorded-first-entry-id").replyID(s.extent().First)
}

func (s *streamDraft) replySummary() {
	s.beginDescription(3)
	s.c.label("groups").number(s.table(stream.Groups).len())
	if s.length == 0 {
		s.c.label("first-entry").null()
		s.c.label("last-entry").null()
		return
	}
	s.c.label("first-entry").replyEntry(s.entryAt(0))
	s.c.label("last-entry").replyEntry(s.entryAt(s.length - 1))
}

func (s *streamDraft) replyFull(count int64) {
	if count < 0 {
		count = 10
	}
	s.beginDescription(2)
	s.c.label("entries")
	s.replyEntries(rowRange{0, s.length}.first(count), false)
	s.c.label("groups")
	s.replyGroups(6, func(g *consumerGroup) {
		g.describePosition()
		g.describePending(g.pending, count, true)
		s.c.label("consumers")
		g.replyConsumers(3, func(seen int64, owned stream.Prefix) {
			s.c.label("seen-time").counter(seen, true)
			g.describePending(owned, count, false)
		})
	})
}
