package handlers

import (
	"slices"

	"diskv/internal/redis/push"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/pubsub"
	"diskv/server/route"
	"diskv/shard"
)

const subscribing = kv.PubSub | kv.NoScript | kv.Loading | kv.Stale | kv.WhileSubscribed

// subscribeHandlers begin and end subscriptions.
var subscribeHandlers = []handler{
	{&kv.Spec{Name: "subscribe", Arity: -2, Flags: subscribing | kv.Subscribes, Group: "pubsub", Since: "2.0.0",
		Complexity: "O(1) for each channel",
		Syntax:     "channel...", Summary: "Subscribes to channels."}, subscribe(pubsub.Channels)},
	{&kv.Spec{Name: "unsubscribe", Arity: -1, Flags: subscribing, Group: "pubsub", Since: "2.0.0",
		Complexity: "O(1) for each channel",
		Syntax:     "[channel...]", Summary: "Ends subscriptions to channels."}, unsubscribe(pubsub.Channels)},
	{&kv.Spec{Name: "psubscribe", Arity: -2, Flags: subscribing | kv.SubscribesPatterns, Group: "pubsub", Since: "2.0.0",
		Complexity: "O(1) for each pattern",
		Syntax:     "/pattern...", Summary: "Subscribes to all channels that match patterns."}, subscribe(pubsub.Patterns)},
	{&kv.Spec{Name: "punsubscribe", Arity: -1, Flags: subscribing, Group: "pubsub", Since: "2.0.0",
		Complexity: "O(1) for each pattern",
		Syntax:     "[/pattern...]", Summary: "Ends subscriptions to patterns."}, unsubscribe(pubsub.Patterns)},
	{&kv.Spec{Name: "ssubscribe", Arity: -2, Flags: subscribing | kv.Subscribes, FirstKey: 1, LastKey: -1, Step: 1, KeyUse: "not_key", Group: "pubsub", Since: "7.0.0",
		Complexity: "O(1) for each channel",
		Syntax:     "shardchannel...", Summary: "Subscribes to shard channels."}, subscribeShard},
	{&kv.Spec{Name: "sunsubscribe", Arity: -1, Flags: subscribing, FirstKey: 1, LastKey: -1, Step: 1, KeyUse: "not_key", Group: "pubsub", Since: "7.0.0",
		Complexity: "O(1) for each channel",
		Syntax:     "[shardchannel...]", Summary: "Ends subscriptions to shard channels."}, unsubscribe(pubsub.ShardChannels)},
}

// subscribe returns the handler that subscribes to topics of one kind.
func subscribe(kind pubsub.Kind) func(*Client, [][]byte) {
	return func(c *Client, args [][]byte) { subscribeTo(c, kind, args[1:]) }
}

func subscribeTo(c *Client, kind pubsub.Kind, names [][]byte) {
	if c.member.Router.View().OutsideCluster() && !c.session.Sentinel {
		c.conn.Quit() // after an error, ioredis would end its process instead of connecting again
		return
	}
	prepareSubscription(c)
	c.member.subscriptionOrder.await(c)
	refusal := c.session.Broker.Subscribe(&c.session.Subs, kind, names, func(m *push.Message) {
		holdConfirmations(c)
		confirm(c, m)
	})
	if refusal != "" {
		c.fail(refusal)
	}
}

// prepareSubscription makes sure that this member can tell which messages the subscriber misses.
func prepareSubscription(c *Client) {
	m := c.member
	switch {
	case c.session.Sentinel:
	case !c.session.Relay:
		m.awaitFirstLeader()
	case c.session.Subs.Resumable():
		m.keeping.begin(m)
		m.Recovery.CatchUp()
	default: // a proxy names its cursor only with the last of its subscriptions
		m.Broker.Hold()
		m.Recovery.CatchUp()
	}
}

// awaitFirstLeader waits briefly at a member that has just started. Only its first leader tells which slots are older than a
// subscription, and a message in a doubtful slot would end it.
func (m *Member) awaitFirstLeader() {
	if !m.Router.View().HadLeader {
		m.Router.AwaitElection()
		_ = m.Node.Do(func(*replica.Replica) {}) // the round that has found the leader ends first
	}
}

// subscribeShard implements SSUBSCRIBE. Any member that has the shard's channels accepts it.
func subscribeShard(c *Client, args [][]byte) {
	req := command.Request{Prepared: kv.Prepared{Keyed: true, Shard: shard.Of(args[1])}}
	elsewhere := func(name []byte) bool { return shard.Of(name) != req.Shard }
	if c.session.InExec {
		c.fail("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client")
		return
	}
	if c.member.Router.View().Sharded() && slices.ContainsFunc(args[1:], elsewhere) {
		c.fail(command.ErrCrossSlot)
		return
	}
	if !c.member.Router.View().HasChannels(req.Shard) {
		d := c.pipeline.AwaitShard(&req.Prepared)
		if !c.member.Router.View().HasChannels(req.Shard) {
			c.fail(req.Redirect(d))
			return
		}
	}
	subscribeTo(c, pubsub.ShardChannels, args[1:])
	if !c.member.Router.View().HasChannels(req.Shard) {
		c.member.unsubscribeMigrated()
	}
}

// unsubscribe returns the handler that ends subscriptions of one kind.
func unsubscribe(kind pubsub.Kind) func(*Client, [][]byte) {
	return func(c *Client, args [][]byte) {
		if c.session.Subs.Count(kind) > 0 {
			c.member.subscriptionOrder.await(c)
		}
		c.session.Broker.Unsubscribe(&c.session.Subs, kind, args[1:], func(m *push.Message) { confirm(c, m) })
	}
}

// holdConfirmations keeps the next confirmations from the client until this member would notice a missed message, and the scripts at
// all members count the new subscriptions. A pipeline of them waits once.
//
// A subscriber that resumes has had its confirmations. Its replay must not wait for the member that it has lost, because this one
// may be the next to restart.
func holdConfirmations(c *Client) {
	switch {
	case c.session.Sentinel:
	case len(c.session.Subs.Cursor) > 0:
		c.conn.BeforeNextWrite(c.member.Recovery.Begin)
	default:
		c.conn.BeforeNextWrite(c.member.awaitCounted)
	}
}

// awaitCounted waits for that. The scripts of other groups ask for their counts, so only those that have asked already matter.
func (m *Member) awaitCounted() {
	m.Recovery.Begin()
	m.Subscribers.Directory.AwaitKnown()
	if m.Router.View().ClusterScope && m.Subscribers.ToldLately() {
		m.Router.AskMembers(m.Router.OtherGroups(), command.Args("DISKV.MEMBER", "CALLS"))
	}
}

// unsubscribeMigrated ends the subscriptions to channels whose shards have left the group.
func (m *Member) unsubscribeMigrated() {
	m.Broker.UnsubscribeMigrated(func(id shard.ID) bool { return m.Router.View().HasChannels(id) })
}

// WatchViews tells the subscribers of changed leaders and migrated shards, until the server
// closes.
func (m *Member) WatchViews() {
	for view := m.Router.View(); ; {
		select {
		case <-view.Replaced():
		case <-m.Pool.Closed():
			return
		}
		old := view
		view = m.Router.View()
		m.Cluster.AnnounceLeader(m.Broker, old, view)
		m.unsubscribeMigrated()
		m.followMembership(old, view)
		if view.ForwardsToGroups() && !old.ForwardsToGroups() {
			m.endBroadcasts()
		}
	}
}

// endBroadcasts disconnects the clients with BCAST once they can use keys of other groups. Their caches would miss those changes.
func (m *Member) endBroadcasts() {
	for _, c := range m.clients.all() {
		if mode := c.session.Shown().Tracking; mode.On && mode.Broadcast {
			c.conn.HangUp()
			m.hangUpTarget(mode.TargetID)
		}
	}
}

// hangUpTarget disconnects the client that gets the invalidations of another one. Libraries empty their cache when they lose it.
func (m *Member) hangUpTarget(id int64) {
	for _, c := range m.clients.all() {
		if int64(c.session.ID) == id {
			c.conn.HangUp()
		}
	}
}

// followMembership disconnects the subscribers when the group has left its cluster. They would wait for ever, without a reason to reconnect.
func (m *Member) followMembership(old, view *route.View) {
	if old.OutsideCluster() || !view.OutsideCluster() {
		return
	}
	m.Node.Logger().Info("the group has left its cluster and gets no messages from it, so it disconnects each subscriber: use a member of another group")
	for _, c := range m.clients.all() {
		if c.session.Subscribed() && !c.session.Sentinel {
			c.conn.HangUp()
		}
	}
}

// confirm answers a command with a confirmation. In the queue it keeps its place among the
// messages, and CLIENT REPLY does not suppress it.
func confirm(c *Client, m *push.Message) {
	if c.session.InExec {
		c.reply(m.Head3)
	} else {
		c.conn.PushReply(m)
	}
}
