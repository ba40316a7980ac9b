package handlers

import (
	"slices"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/internal/pubsub"
)

// pubsubHandlers implement PUBSUB.
var pubsubHandlers = container(&kv.Spec{Name: "pubsub", Arity: -2, Flags: kv.PubSub | kv.Loading | kv.Stale, Group: "pubsub", Since: "2.8.0",
	Complexity: "O(N) where N is the number of channels or patterns", Summary: "Describes subscriptions."}, nil,
	subcommand{name: "channels", arity: -2, since: "2.8.0",
		syntax: "[/pattern]", summary: "Lists the channels with subscribers.", run: listTopics(pubsub.Channels), usage: []string{
			"CHANNELS [<pattern>]", "    List the channels with subscribers, or those of them that match."}},
	subcommand{name: "numpat", arity: 2, since: "2.8.0", summary: "Counts the patterns with subscribers.", run: countPatterns, usage: []string{
		"NUMPAT", "    Count the different patterns with subscribers."}},
	subcommand{name: "numsub", arity: -2, since: "2.8.0",
		syntax: "[channel...]", summary: "Counts the subscribers of channels.", run: countSubscribers(pubsub.Channels), usage: []string{
			"NUMSUB [<channel> ...]", "    Count the subscribers of each channel, without those of patterns."}},
	subcommand{name: "shardchannels", arity: -2, since: "7.0.0",
		syntax: "[/pattern]", summary: "Lists the shard channels with subscribers.", run: listTopics(pubsub.ShardChannels), usage: []string{
			"SHARDCHANNELS [<pattern>]", "    Like CHANNELS, for shard channels."}},
	subcommand{name: "shardnumsub", arity: -2, since: "7.0.0",
		syntax: "[shardchannel...]", summary: "Counts the subscribers of shard channels.", run: countSubscribers(pubsub.ShardChannels), usage: []string{
			"SHARDNUMSUB [<shardchannel> ...]", "    Like NUMSUB, for shard channels."}},
)

// askCounted returns the replies of the other members that count for the client. The caller must read its own counts afterwards.
func askCounted(c *Client, args [][]byte) []resp.Value {
	if c.session.Forwarded {
		c.member.Subscribers.Tell()
	}
	if !c.session.CountsAll() {
		return nil
	}
	return c.member.Router.AskMembers(append(c.member.Router.Siblings(), c.member.Router.OtherGroups()...), args)
}

// topicsOf returns the sorted topics for a PUBSUB command with an optional pattern.
func topicsOf(c *Client, kind pubsub.Kind, args [][]byte) []string {
	others := askCounted(c, args)
	names := c.session.Broker.Topics(kind)
	if len(args) > 2 {
		names = slices.DeleteFunc(names, func(name string) bool { return !c.session.Broker.Match(args[2], []byte(name)) })
	}
	for _, reply := range others {
		for _, name := range reply.Elems {
			names = append(names, string(name.Str))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func listTopics(kind pubsub.Kind) func(*Client, [][]byte) {
	return func(c *Client, args [][]byte) {
		switch {
		case len(args) > 3:
			c.fail("ERR unknown subcommand or wrong number of arguments for '" + string(args[1]) + "'. Try PUBSUB HELP.")
		case len(args) == 3 && pubsub.Patterns.Check(args[2]) != "":
			c.fail(pubsub.Patterns.Check(args[2]))
		default:
			names := topicsOf(c, kind, args)
			if c.session.Broker.Closed() {
				c.stopped()
				return
			}
			c.texts(names...)
		}
	}
}

// countPatterns implements PUBSUB NUMPAT. Another member gets the patterns themselves, to count each one once. The list
// repeats a pattern for each of its subscribers, whom a script's PUBLISH counts. All releases read such a list.
func countPatterns(c *Client, args [][]byte) {
	patterns := topicsOf(c, pubsub.Patterns, args)
	switch {
	case !c.session.Forwarded:
		c.integer(int64(len(patterns)))
	case c.session.Broker.Closed():
		c.stopped()
	default:
		var repeated []string
		for i, n := range c.session.Broker.Subscribers(pubsub.Patterns, command.Args(patterns...)) {
			repeated = append(repeated, slices.Repeat(patterns[i:i+1], int(n))...)
		}
		c.texts(repeated...)
	}
}

func countSubscribers(kind pubsub.Kind) func(*Client, [][]byte) {
	return func(c *Client, args [][]byte) {
		names, others := args[2:], askCounted(c, args)
		c.array(2 * len(names))
		for i, n := range c.session.Broker.Subscribers(kind, names) {
			for _, reply := range others {
				if len(reply.Elems) == 2*len(names) {
					n += reply.Elems[2*i+1].Int
				}
			}
			c.replies.Raw(resp.AppendInt(resp.AppendBulk(nil, names[i]), n))
		}
	}
}
