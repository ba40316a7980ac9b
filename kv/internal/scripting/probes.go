package scripting

import (
	"fmt"
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/audience"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/setup"
	"diskv/kv/internal/work"
)

// Scripts ask INFO for the version or the role before they choose their commands, and PUBSUB NUMSUB whether
// a message is worth building. The replies of a member would differ, and so would the runs. These forms answer from the state
// and from the stamps of the command alone. Their replies belong to the log format.
var scriptProbes = []*command.Spec{
	command.New(command.Entry{Name: "info", Arity: -1, Flags: command.InDangerous, Run: infoInScript, Level: release.ScriptProbes,
		Group: "server", Since: "1.0.0", Complexity: "O(1)"}),
	command.New(command.Entry{Name: "pubsub", Arity: -2,
		Subcommands: []*command.Spec{
			command.New(command.Entry{Name: "numsub", Arity: -2, Flags: command.ByLog, Run: subscribersOf(audience.Channel), Level: release.ScriptProbes,
				Group: "subscribers", Since: "2.8.0", Complexity: "O(N)"}),
			command.New(command.Entry{Name: "shardnumsub", Arity: -2, Flags: command.ByLog, Run: subscribersOf(audience.ShardChannel), Level: release.ScriptProbes,
				Group: "subscribers", Since: "7.0.0", Complexity: "O(N)"}),
		}, Level: release.ScriptProbes,
		Group: "pubsub", Since: "2.8.0", Complexity: "O(1)"}),
}

// infoInScript implements INFO [section ...] with the fields on which all members agree.
func infoInScript(c *command.Call) {
	if !c.Spend(2 * work.Key) {
		return
	}
	s, mode, sharded := of(c), "standalone", 0
	if c.Env.Sharded() {
		mode, sharded = "cluster", 1
	}
	role := "master"
	if s.refusesWrites(c) {
		role = "slave"
	}
	var text []byte
	section := func(name, format string, values ...any) bool {
		wanted := len(c.Args) == 1 || slices.ContainsFunc(c.Args[1:], func(arg []byte) bool {
			word := LowerName(arg)
			return word == LowerName([]byte(name)) || word == "all" || word == "default" || word == "everything"
		})
		if wanted && len(text) > 0 {
			text = append(text, "\r\n"...)
		}
		if wanted {
			text = fmt.Appendf(append(text, "# "+name+"\r\n"...), format, values...)
		}
		return wanted
	}
	c.Spend(work.Key * (len(c.Args) - 1))
	section("Server", "redis_version:%v\r\nserver_name:diskv\r\nredis_mode:%s\r\nserver_mode:%[2]s\r\n", c.Settings.RedisVersion, mode)
	section("Memory", "used_memory:%d\r\nmaxmemory:%d\r\nmaxmemory_policy:%s\r\n", c.Env.Memory(), s.Store.Capacity(), setup.PolicyName(c.Settings.Policy))
	section("Replication", "role:%s\r\n", role)
	section("Cluster", "cluster_enabled:%d\r\n", sharded)
	if section("Keyspace", "") {
		for number := range c.Space.DBs {
			db := &c.Space.DBs[number]
			if db.Keys == 0 {
				continue
			}
			c.Spend(work.Visit)
			text = fmt.Appendf(text, "db%d:keys=%d,expires=%d,avg_ttl=0\r\n", number, db.Keys, db.Expires)
		}
	}
	c.Bytes(text)
}

// subscribersOf returns PUBSUB NUMSUB or SHARDNUMSUB [channel ...].
func subscribersOf(kind audience.Kind) func(*command.Call) {
	return func(c *command.Call) {
		start, counter := len(c.Out), exec.Of(c).Counter(c)
		nobody := c.Logged && counter == nil && !exec.Of(c).HasAudience() // a group without subscribers stamps no counts
		c.Out = resp.AppendArray(c.Out, 2*(len(c.Args)-2))
		for _, channel := range c.Args[2:] {
			n, known := int64(0), nobody
			if counter != nil && c.Spend(work.Publish+work.Hash*len(channel)) {
				n, known = counter.Count(kind, channel, nil)
			}
			if !known && (counter == nil || !counter.Refuses()) {
				c.Out = resp.AppendError(c.Out[:start], errUncounted)
				return
			}
			c.Bytes(channel)
			c.Out = resp.AppendInt(c.Out, n)
		}
	}
}

const errUncounted = "ERR the script has no count of the channel's subscribers; use EVAL or FCALL, and pass the channel as a key or an argument"
