package redis

import (
	"fmt"
	"maps"
	"slices"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/shard"
)

const subscribing = kv.PubSub | kv.NoScript | kv.Loading | kv.Stale | kv.WhileSubscribed

// subscribeHandlers begin and end subscriptions.
var subscribeHandlers = []handler{
	{&kv.Spec{Name: "subscribe", Arity: -2, Flags: subscribing | kv.Subscribes, Group: "pubsub", Since: "2.0.0",
		Complexity: "O(1) for each channel", Summary: "Subscribes to channels."}, channels.subscribe},
	{&kv.Spec{Name: "unsubscribe", Arity: -1, Flags: subscribing, Group: "pubsub", Since: "2.0.0",
		Complexity: "O(1) for each channel", Summary: "Ends subscriptions to channels."}, channels.unsubscribe},
	{&kv.Spec{Name: "psubscribe", Arity: -2, Flags: subscribing | kv.SubscribesPatterns, Group: "pubsub", Since: "2.0.0",
		Complexity: "O(1) for each pattern", Summary: "Subscribes to all channels that match patterns."}, patterns.subscribe},
	{&kv.Spec{Name: "punsubscribe", Arity: -1, Flags: subscribing, Group: "pubsub", Since: "2.0.0",
		Complexity: "O(1) for each pattern", Summary: "Ends subscriptions to patterns."}, patterns.unsubscribe},
	{&kv.Spec{Name: "ssubscribe", Arity: -2, Flags: subscribing | kv.Subscribes, FirstKey: 1, LastKey: -1, Step: 1, KeyUse: "not_key", Group: "pubsub", Since: "7.0.0",
		Complexity: "O(1) for each channel", Summary: "Subscribes to shard channels."}, subscribeShard},
	{&kv.Spec{Name: "sunsubscribe", Arity: -1, Flags: subscribing, FirstKey: 1, LastKey: -1, Step: 1, KeyUse: "not_key", Group: "pubsub", Since: "7.0.0",
		Complexity: "O(1) for each channel", Summary: "Ends subscriptions to shard channels."}, shardChannels.unsubscribe},
}

// maxPattern bounds a pattern of channels. A match may take as many steps as the product
// of both lengths.
const maxPattern = 1024

// maxChannel is the length of the longest channel that can get a message.
const maxChannel = len("__keyspace@00__:") + kv.MaxKey

var errLongPattern = fmt.Sprintf("ERR a pattern of channels can have %d bytes at most", maxPattern)

// count returns the number of subscriptions in a confirmation.
func (s *subscriptions) count(kind topicKind) int64 {
	if kind == shardChannels {
		return s.counts[kind].Load()
	}
	return s.counts[channels].Load() + s.counts[patterns].Load()
}

// subscribed reports whether the client has a subscription. Any goroutine may call it.
func (c *client) subscribed() bool { return c.subs.count(channels)+c.subs.count(shardChannels) > 0 }

// onlyListens reports whether the client could not tell most replies from messages.
func (c *client) onlyListens() bool { return !c.state.resp3 && c.subscribed() }

// errOnlyListens returns the error for a command that such a client may not send.
func errOnlyListens(cmd *command) string {
	name := cmd.Named.Name
	if cmd.Spec != cmd.Named {
		name += "|" + cmd.Spec.Name
	}
	return "ERR Can't execute '" + name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
}

// subscribe subscribes a client to all topics of a command, or to none.
func (k topicKind) subscribe(c *client, args [][]byte) {
	b, size := c.server.broker, int64(0)
	for _, name := range args[1:] {
		if size += subscriptionSize(len(name)); k == patterns && len(name) > maxPattern {
			c.fail(errLongPattern)
			return
		}
		if len(name) > maxChannel {
			c.fail(fmt.Sprintf("ERR channel exceeds maximum allowed size (%d bytes)", kv.MaxKey))
			return
		}
	}
	b.do(func() {
		if b.bytes.Load()+size > b.limit {
			c.fail(fmt.Sprintf("OOM the subscriptions at this member may take %d bytes: end some, or raise --max-memory", b.limit))
			return
		}
		for _, name := range args[1:] {
			b.add(c, k, string(name))
			c.confirm(c.confirmation(k, "subscribe", resp.AppendBulk(nil, name)))
		}
	})
}

// subscribeShard implements SSUBSCRIBE. Any member of the shard's group accepts it.
func subscribeShard(c *client, args [][]byte) {
	srv := c.server
	req := request{Prepared: kv.Prepared{Keyed: true, Shard: shard.Of(args[1])}}
	elsewhere := func(name []byte) bool { return shard.Of(name) != req.Shard }
	switch d := srv.router.Await(&req.Prepared); {
	case c.executing:
		c.fail("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client")
	case srv.sharded() && slices.ContainsFunc(args[1:], elsewhere):
		c.fail(errCrossSlot)
	case !srv.router.View().Serves(req.Shard):
		c.fail(redirect(&req, d))
	default:
		if shardChannels.subscribe(c, args); !srv.router.View().Serves(req.Shard) {
			srv.unsubscribeMigrated()
		}
	}
}

// unsubscribe ends the named subscriptions, or all of this kind.
func (k topicKind) unsubscribe(c *client, args [][]byte) {
	b := c.server.broker
	end := func(name string) {
		b.remove(c, k, name)
		c.confirm(c.confirmation(k, "unsubscribe", resp.AppendBulkString(nil, name)))
	}
	b.do(func() {
		switch {
		case len(args) > 1:
			for _, name := range args[1:] {
				end(string(name))
			}
		case len(c.subs.names[k]) == 0:
			c.confirm(c.confirmation(k, "unsubscribe", resp.AppendNull(nil)))
		default:
			for _, name := range slices.Sorted(maps.Keys(c.subs.names[k])) {
				end(name)
			}
		}
	})
}

// unsubscribeAll ends all subscriptions of the client without confirmations.
func (c *client) unsubscribeAll() {
	if b := c.server.broker; c.subscribed() {
		b.do(func() {
			for kind := range topicKinds {
				for name := range c.subs.names[kind] {
					b.remove(c, kind, name)
				}
			}
		})
	}
}

// unsubscribeMigrated ends the subscriptions to channels whose shards have left the group.
// The clients then subscribe again at the next group.
func (srv *Server) unsubscribeMigrated() {
	b := srv.broker
	b.do(func() {
		view := srv.router.View()
		for name, t := range b.topics[shardChannels] {
			if view.Serves(shard.Of(t.name)) {
				continue
			}
			for c := range t.clients {
				b.remove(c, shardChannels, name)
				c.push(c.confirmation(shardChannels, "unsubscribe", resp.AppendBulk(nil, t.name)))
			}
		}
	})
}

// confirmation returns the message about a changed subscription. name is in RESP3.
func (c *client) confirmation(kind topicKind, change string, name []byte) *message {
	out := append(resp.AppendBulkString(resp.AppendPush(nil, 3), kind.word(change)), name...)
	out = resp.AppendInt(out, c.subs.count(kind))
	return &message{head2: resp.AppendRESP2(nil, out), head3: out}
}

// confirm answers a command with a confirmation. In the queue it keeps its place among the
// messages, and CLIENT REPLY does not suppress it.
func (c *client) confirm(m *message) {
	if c.executing {
		c.reply(m.head3)
	} else {
		c.push(m)
	}
}
