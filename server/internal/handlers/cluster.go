package handlers

import (
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server/internal/cluster"
	"diskv/server/internal/command"
	"diskv/server/route"
	"diskv/shard"
)

// clusterHandlers implement CLUSTER.
var clusterHandlers = container(&kv.Spec{Name: command.ClusterName, Arity: -2, Flags: kv.Stale, Group: "cluster", Since: "3.0.0",
	Complexity: "O(N) where N is the number of members", Summary: "Describes the cluster."}, nil, clusterSubcommands()...)

func clusterSubcommands() []subcommand {
	subs := []subcommand{
		{name: "count-failure-reports", flags: kv.Admin, arity: 3, since: "3.0.0",
			syntax: "node-id", tips: "nondeterministic_output", summary: "Counts who says that a member is down: nobody is asked here.", run: clusterFailureReports, usage: []string{
				"COUNT-FAILURE-REPORTS <node-id>", "    Return number of failure reports for <node-id>."}},
		{name: "countkeysinslot", arity: 3, since: "3.0.0",
			syntax: "#slot", summary: "Counts the keys of a shard.", run: noKeys, usage: []string{
				"COUNTKEYSINSLOT <slot>", "    Return the number of keys in <slot>."}},
		{name: "failover", flags: kv.Admin, arity: -2, since: "3.0.0",
			syntax: "[FORCE|TAKEOVER]", summary: "Makes this member the leader of its group.", run: clusterFailover, usage: []string{
				"FAILOVER [FORCE|TAKEOVER]", "    Move the leadership of the group to this member."}},
		{name: "getkeysinslot", arity: 4, since: "3.0.0",
			syntax: "#slot #count", tips: "nondeterministic_output", summary: "Returns keys of a shard.", run: noKeys, usage: []string{
				"GETKEYSINSLOT <slot> <count>", "    Return key names stored by current node in a slot."}},
		{name: "info", arity: 2, since: "3.0.0",
			tips: "nondeterministic_output", summary: "Describes the cluster in numbers.", usage: []string{
				"INFO", "    Return information about the cluster."},
			run: func(c *Client, _ [][]byte) {
				c.reply(resp.AppendVerbatim(nil, "txt", askedTopology(c).Info()))
			}},
		{name: "keyslot", arity: 3, since: "3.0.0",
			syntax: "key", summary: "Returns the shard of a key.", usage: []string{
				"KEYSLOT <key>", "    Return the hash slot for <key>."},
			run: func(c *Client, args [][]byte) { c.integer(int64(shard.Of(args[2]))) }},
		{name: "links", arity: 2, since: "7.0.0",
			tips: "nondeterministic_output", summary: "Describes the connections to the other members of the group.", run: clusterLinks, usage: []string{
				"LINKS", "    Return information about all network links between this node and its peers.",
				"    Output format is an array where each array element is a map containing attributes of a link"}},
		{name: "myid", arity: 2, since: "3.0.0", summary: "Returns the name of the member.", usage: []string{
			"MYID", "    Return the node id."},
			run: func(c *Client, _ [][]byte) { c.text(c.member.Cluster.ID()) }},
		{name: "myshardid", arity: 2, since: "7.2.0",
			tips: "nondeterministic_output", summary: "Returns a name that the members of the group share.", usage: []string{
				"MYSHARDID", "    Return the id of the group."}, run: clusterShardID},
		{name: "nodes", arity: 2, since: "3.0.0",
			tips: "nondeterministic_output", summary: "Describes the members of all groups.", usage: []string{
				"NODES", "    Return cluster configuration seen by node. Output format:",
				"    <id> <ip:port> <flags> <master> <pings> <pongs> <epoch> <link> <slot> ..."},
			run: func(c *Client, _ [][]byte) {
				c.reply(resp.AppendVerbatim(nil, "txt", askedTopology(c).Nodes()))
			}},
		{name: "replicas", flags: kv.Admin, arity: 3, since: "5.0.0",
			syntax: "node-id", tips: "nondeterministic_output", summary: "Describes the followers of a leader.", run: clusterReplicas, usage: []string{
				"REPLICAS <node-id>", "    Return <node-id> replicas."}},
		{name: "shards", arity: 2, since: "7.0.0",
			tips: "nondeterministic_output", summary: "Says which members have which shards.", usage: []string{
				"SHARDS", "    Return information about slot range mappings and the nodes associated with them."},
			run: inCluster(clusterShards)},
		{name: "slaves", flags: kv.Admin, arity: 3, since: "3.0.0",
			syntax: "node-id", tips: "nondeterministic_output", summary: "Is REPLICAS.", run: clusterReplicas},
		{name: "slots", arity: 2, since: "3.0.0",
			tips: "nondeterministic_output", summary: "Says which members have which shards.", usage: []string{
				"SLOTS", "    Return information about slots range mappings. Each range is made of:",
				"    start, end, master and replicas IP addresses, ports and ids"},
			run: inCluster(clusterSlots)},
	}
	// These subcommands change a cluster of Redis. In diskv, groups decide on their members,
	// and shards move on command of the shardmasters.
	for _, s := range []subcommand{
		{name: "addslots", syntax: "#slot..."},
		{name: "addslotsrange", syntax: "(#start-slot #end-slot)..."},
		{name: "bumpepoch", tips: "nondeterministic_output"},
		{name: "delslots", syntax: "#slot..."},
		{name: "delslotsrange", syntax: "(#start-slot #end-slot)..."},
		{name: "flushslots"},
		{name: "forget", syntax: "node-id"},
		{name: "meet", syntax: "ip #port [#cluster-bus-port]"},
		{name: "replicate", syntax: "(node-id|(NO ONE))"},
		{name: "reset", syntax: "[HARD|SOFT]"},
		{name: "saveconfig"},
		{name: "set-config-epoch", syntax: "#config-epoch"},
		{name: "setslot", syntax: "#slot (IMPORTING:importing|MIGRATING:migrating|NODE:node|STABLE) [TIMEOUT:#timeout]"},
	} {
		s.arity = -2
		s.flags = kv.Admin
		s.since = "3.0.0"
		s.summary = "Is refused: diskvctl changes the cluster."
		s.run = clusterRefuse
		subs = append(subs, s)
	}
	slices.SortFunc(subs, func(a, b subcommand) int { return strings.Compare(a.name, b.name) })
	return subs
}

// appearance returns the member as this client sees it.
func (c *Client) appearance() *cluster.Member { return c.member.Cluster.For(c.session.Relay) }

// askedTopology returns the slot map for this client. diskv's own tools ask each group for its keys, so they get all groups.
func askedTopology(c *Client) *cluster.Topology {
	if c.session.GroupScope || c.session.State.LibName == "diskvctl" {
		return c.member.Cluster.Topology()
	}
	return c.member.Cluster.ForLibraries()
}

func clusterSlots(c *Client, _ [][]byte) { c.reply(askedTopology(c).AppendSlots(nil)) }

func clusterShards(c *Client, _ [][]byte) { c.reply(askedTopology(c).AppendShards(nil)) }

// inCluster refuses a command outside a cluster. Some libraries take any answer to it as
// the sign of a cluster, and then refuse databases and keys of several shards.
func inCluster(run func(*Client, [][]byte)) func(*Client, [][]byte) {
	return func(c *Client, args [][]byte) {
		if !c.appearance().Clustered() {
			c.fail(command.ErrNoCluster)
			return
		}
		run(c, args)
	}
}

// clusterFailover implements CLUSTER FAILOVER. Its options have no effect, because only a majority
// can elect a leader.
func clusterFailover(c *Client, args [][]byte) {
	switch view := c.member.Router.View(); {
	case len(args) > 3 || len(args) == 3 && !strings.EqualFold(string(args[2]), "force") && !strings.EqualFold(string(args[2]), "takeover"):
		c.fail(errSyntax)
	case view.Leading:
		c.fail("ERR You should send CLUSTER FAILOVER to a replica")
	default:
		moveLeader(c, view, paxos.Only(c.member.self()))
	}
}

// moveLeader answers a command with [admin.Service.MoveLeader].
func moveLeader(c *Client, view *route.View, target paxos.Members) {
	if refusal := c.member.Admin.MoveLeader(adminConn{c}, view, target, 0); refusal != "" {
		c.fail(refusal)
		return
	}
	c.ok()
}

// clusterRefuse refuses subcommands that change a cluster of Redis.
func clusterRefuse(c *Client, args [][]byte) {
	c.fail(fmt.Sprintf("ERR CLUSTER %s does not apply: 'diskvctl member' changes the members of a group, and 'diskvctl shard' the groups and their shards",
		strings.ToUpper(string(args[1]))))
}

// noKeys answers commands about keys at a shardmaster. In other groups the state
// machine answers them.
func noKeys(c *Client, _ [][]byte) {
	c.fail("ERR there are no keys here: ask a member of a group, which 'diskvctl status' names")
}

// clusterFailureReports implements CLUSTER COUNT-FAILURE-REPORTS. The count is always
// 0, because members do not gossip.
func clusterFailureReports(c *Client, args [][]byte) {
	if !c.member.Cluster.Topology().Has(string(args[2])) {
		unknownNode(c, args[2])
		return
	}
	c.integer(0)
}

func unknownNode(c *Client, id []byte) { c.fail(fmt.Sprintf("ERR Unknown node %.128s", id)) }

// clusterReplicas implements CLUSTER REPLICAS. It returns the lines of CLUSTER NODES
// with this master.
func clusterReplicas(c *Client, args [][]byte) {
	t, id := c.member.Cluster.Topology(), string(args[2])
	if !t.Has(id) {
		unknownNode(c, args[2])
		return
	}
	replicas, master := t.Replicas(id)
	if !master {
		c.fail("ERR The specified node is not a master")
		return
	}
	c.texts(replicas...)
}

func boolInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

func clusterShardID(c *Client, _ [][]byte) {
	c.text(c.member.Cluster.ShardID())
}

func clusterLinks(c *Client, _ [][]byte) { c.reply(c.member.Cluster.Links()) }
