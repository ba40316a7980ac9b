package handlers

import (
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/cluster"
)

// sentinelHandlers implement the questions of SENTINEL. Each member appears as a sentinel
// that watches its own group. The leader is the master, and the followers are its replicas. While the group follows
// the source of a move, that is the master, so applications can get their new Sentinels before the switch.
var sentinelHandlers = container(&kv.Spec{Name: "sentinel", Arity: -2, Flags: kv.Admin | kv.NoScript | kv.Loading | kv.Stale, Group: "sentinel", Since: "2.8.4",
	Complexity: "O(N) where N is the number of members", Summary: "Describes the group as Redis Sentinel does."}, nil,
	subcommand{name: "ckquorum", arity: 3, since: "2.8.4",
		syntax: "name", summary: "Checks that a majority is reachable.", run: asSentinel((*cluster.Sentinel).CheckQuorum), usage: []string{
			"CKQUORUM <name>", "    Check that this member reaches enough members for an election."}},
	unsupported("config"), unsupported("debug"),
	subcommand{name: "failover", arity: 3, since: "2.8.4",
		syntax: "name", summary: "Moves the leadership to another member.", run: sentinelFailover, usage: []string{
			"FAILOVER <name>", "    Move the leadership to another member."}},
	unsupported("flushconfig"),
	subcommand{name: "get-master-addr-by-name", arity: 3, since: "2.8.4",
		syntax: "name", summary: "Returns the address of the leader.", run: afterElection(sentinelAddress), usage: []string{
			"GET-MASTER-ADDR-BY-NAME <name>", "    Return the host and the port of the leader."}},
	unsupported("info-cache"), unsupported("is-master-down-by-addr"),
	subcommand{name: "master", arity: 3, since: "2.8.4",
		syntax: "name", summary: "Describes the leader.", run: afterElection(asSentinel((*cluster.Sentinel).Master)), usage: []string{
			"MASTER <name>", "    Describe the leader."}},
	subcommand{name: "masters", arity: 2, since: "2.8.4", summary: "Describes the leader in a list.", run: afterElection(asSentinel((*cluster.Sentinel).Masters)), usage: []string{
		"MASTERS", "    Describe the leader, in a list of one."}},
	unsupported("monitor"),
	subcommand{name: "myid", arity: 2, since: "6.2.0", summary: "Returns the id of this member.", run: asSentinel((*cluster.Sentinel).MyID), usage: []string{
		"MYID", "    Return the id of this member."}},
	unsupported("pending-scripts"), unsupported("remove"), unsupported("reset"),
	subcommand{name: "replicas", arity: 3, since: "5.0.0",
		syntax: "name", summary: "Describes the followers.", run: asSentinel((*cluster.Sentinel).Replicas), usage: []string{
			"REPLICAS <name>", "    Describe the followers."}},
	subcommand{name: "sentinels", arity: 3, since: "2.8.4",
		syntax: "name", summary: "Describes the other members.", run: asSentinel(mainPorts), usage: []string{
			"SENTINELS <name>", "    Describe the other members."}},
	unsupported("set"), unsupported("simulate-failure"),
	subcommand{name: "slaves", arity: 3, since: "2.8.0",
		syntax: "name", summary: "Describes the followers.", run: asSentinel((*cluster.Sentinel).Replicas)},
)

// unsupported returns a subcommand that steers or examines the failovers of Redis Sentinel.
func unsupported(name string) subcommand {
	return subcommand{name: name, arity: -2, syntax: "[arg...]", since: "2.8.4", summary: "Is refused: the members elect their leader themselves.",
		run: refusing("ERR SENTINEL " + strings.ToUpper(name) + " does not apply: the members elect their leader themselves; see diskvctl status")}
}

func refusing(text string) func(*Client, [][]byte) {
	return func(c *Client, _ [][]byte) { c.fail(text) }
}

// asSentinel returns the handler of a subcommand whose optional argument names the group.
func asSentinel(answer func(*cluster.Sentinel) []byte) func(*Client, [][]byte) {
	return func(c *Client, args [][]byte) {
		if len(args) > 2 && string(args[2]) != c.member.Cluster.SentinelName() {
			c.fail("ERR No such master with that name")
			return
		}
		c.reply(answer(c.member.Cluster.Sentinel(c.session.Sentinel)))
	}
}

// afterElection makes a question for the master wait for an election. A Redis Sentinel always names one, so clients give up
// if all sentinels answer with an error, or with a master that is down.
func afterElection(run func(*Client, [][]byte)) func(*Client, [][]byte) {
	return func(c *Client, args [][]byte) {
		if len(args) == 2 || string(args[2]) == c.member.Cluster.SentinelName() {
			c.member.Router.AwaitElection()
		}
		run(c, args)
	}
}

// sentinelAddress implements SENTINEL GET-MASTER-ADDR-BY-NAME. A member that is still without a leader
// may be cut off from the others. After the code of Sentinel most clients ask the next member. redis-rb 4.8 raises an
// error instead.
func sentinelAddress(c *Client, args [][]byte) {
	switch view := c.member.Router.View(); {
	case string(args[2]) != c.member.Cluster.SentinelName():
		c.replies.Nothing(resp.Value{Kind: resp.KindNull})
	case !view.Known:
		c.fail("IDONTKNOW " + view.Why)
	default:
		host, port := cluster.HostPort(cluster.MasterAddr(view))
		c.replies.Raw(resp.AppendStrings(resp.AppendArray(nil, 2), host, strconv.Itoa(port)))
	}
}

// sentinelFailover implements SENTINEL FAILOVER.
func sentinelFailover(c *Client, args [][]byte) {
	switch view := c.member.Router.View(); {
	case string(args[2]) != c.member.Cluster.SentinelName():
		c.fail("ERR No such master with that name")
	case view.Offered().Without(view.Leader) == 0:
		c.fail("NOGOODSLAVE No suitable replica to promote")
	default:
		moveLeader(c, view, 0)
	}
}

// mainPorts implements SENTINEL SENTINELS at the main port.
func mainPorts(s *cluster.Sentinel) []byte { return s.Sentinels(s.Address) }
