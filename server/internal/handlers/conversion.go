package handlers

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/cluster"
	"diskv/shard"
)

// conversionHandlers implement DISKV.CLUSTER, with which a plain group begins a sharded cluster.
var conversionHandlers = container(&kv.Spec{Name: "diskv.cluster", Arity: -2, Flags: kv.Admin | kv.Stale | kv.NoMulti | kv.NoScript, Group: "diskv", Since: "0.2.0",
	Complexity: "O(N) where N is the number of users and stored programs", Summary: "Turns a plain group into the first group of a sharded cluster."}, nil,
	subcommand{name: "check", arity: -3, since: "0.2.0",
		syntax: "shardmaster...", summary: "Tells what stands against CREATE.", run: withShardmasters(checkCluster), usage: []string{
			"CHECK <shardmaster> [<shardmaster> ...]", "    Return the obstacles, the calls that a cluster would refuse, the addresses and the covered ms."}},
	subcommand{name: "create", arity: -3, since: "0.2.0",
		syntax: "shardmaster...", summary: "Gives the group to new shardmasters.", run: withShardmasters(createCluster), usage: []string{
			"CREATE <shardmaster> [<shardmaster> ...]", "    Make this group the first one of the shardmasters. Repeat it after TRYAGAIN."}},
	subcommand{name: "setup", arity: 5, since: "0.2.0",
		syntax: "#group lineage #config", summary: "Returns users and settings; only members send it.", run: membersOnly(clusterSetup), usage: []string{
			"SETUP <group> <lineage> <config>", "    Return the users and settings, for a group that gets its first shards."}},
)

// withShardmasters checks the addresses that follow a subcommand.
func withShardmasters(run func(c *Client, shardmasters []string)) func(*Client, [][]byte) {
	return func(c *Client, args [][]byte) {
		var shardmasters []string
		for _, address := range args[2:] {
			shardmasters = append(shardmasters, string(address))
		}
		if err := shard.CheckServers(shardmasters); err != nil {
			c.fail("ERR shardmasters: " + err.Error())
			return
		}
		run(c, shardmasters)
	}
}

// checkCluster implements DISKV.CLUSTER CHECK. Each kind of refused call has its command, reason, calls,
// the ms since the last call, and the words of an example.
func checkCluster(c *Client, shardmasters []string) {
	report, err := c.member.Router.CheckConversion(shardmasters)
	if err != nil {
		c.stopped()
		return
	}
	report.Obstacles = append(report.Obstacles, c.member.proxyObstacles()...)
	out := resp.AppendStrings(resp.AppendArray(resp.AppendArray(nil, 4), len(report.Obstacles)), report.Obstacles...)
	out = resp.AppendArray(out, len(report.Misfits))
	for _, m := range report.Misfits {
		out = resp.AppendStrings(resp.AppendArray(out, 4+len(m.Example)), m.Command, m.Reason)
		out = resp.AppendInt(resp.AppendInt(out, m.Calls), max(time.Now().UnixMilli()-m.Last, 0))
		out = resp.AppendStrings(out, m.Example...)
	}
	servers := c.member.Router.OwnGroup().Servers
	out = resp.AppendStrings(resp.AppendArray(out, len(servers)), servers...)
	c.reply(resp.AppendInt(out, report.Covered.Milliseconds()))
}

// proxyObstacles names the machines whose proxies are connected to this member of a plain group. A conversion would end them.
func (m *Member) proxyObstacles() (obstacles []string) {
	if !m.Router.View().Plain() {
		return nil
	}
	hosts := make(map[string]bool)
	for _, c := range m.clients.all() {
		if c.session.Shown().Proxy && !c.session.FromMember() && !c.conn.Closed() {
			host, _ := cluster.HostPort(c.session.Info().Addr)
			hosts[host] = true
		}
	}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		obstacles = append(obstacles, "a proxy at "+host+" is connected, and cannot serve a sharded cluster: connect its applications to the members, and stop it")
	}
	return obstacles
}

func createCluster(c *Client, shardmasters []string) {
	if obstacles := c.member.proxyObstacles(); len(obstacles) > 0 {
		c.fail("ERR " + obstacles[0])
		return
	}
	if refusal := c.member.Router.Convert(shardmasters); refusal != "" {
		c.fail(refusal)
		return
	}
	c.ok()
}

func clusterSetup(c *Client, args [][]byte) {
	var numbers [3]uint64
	var err error
	for i := range numbers {
		numbers[i], err = strconv.ParseUint(string(args[2+i]), 10, 64)
		if err != nil {
			c.fail("ERR DISKV.CLUSTER SETUP takes the numbers of a group, of its lineage and of a config")
			return
		}
	}
	setup, err := c.member.Router.AppendSetup(nil, shard.GroupID(numbers[0]), numbers[1], numbers[2])
	if err != nil {
		c.stopped()
		return
	}
	c.replies.Raw(setup)
}
