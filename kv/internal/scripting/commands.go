package scripting

import (
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
)

// Callable returns the commands that scripts can name, given those of a store.
func Callable(commands *request.Table) *request.Table {
	return commands.With(ownForms...).With(scriptProbes...)
}

// ownForms are the commands that the server answers itself outside scripts.
var ownForms = []*command.Spec{
	{Name: "debug", Arity: -2, Subcommands: []*command.Spec{command.WithRun(command.Spec{Name: "protocol", Arity: 3, Flags: command.Admin}, debugProtocol)}},
	command.WithRun(command.Spec{Name: "echo", Arity: 2, Flags: command.Fast | command.InConnection}, ping),
	command.WithRun(command.Spec{Name: "ping", Arity: -1, Flags: command.Fast | command.InConnection}, ping),
	command.WithRun(command.Spec{Name: "time", Arity: 1, Flags: command.Fast | command.ByLog}, logDate),
	command.New(command.Entry{Name: "wait", Arity: 3, Flags: command.InConnection, Run: waitInScript, Level: release.ValkeyScripting,
		Group: "generic", Since: "3.0.0", Complexity: "O(1)"}),
	command.New(command.Entry{Name: "waitaof", Arity: 4, Flags: command.InConnection, Run: waitInScript, Level: release.ValkeyScripting,
		Group: "generic", Since: "7.2.0", Complexity: "O(1)"}),
}

// ServerCommands are the commands of Redis that concern one connection or one member, so that no
// script may call them, except in the forms of [scriptProbes]. The list belongs to the log format.
var ServerCommands = []string{
	"acl", "auth", "bgrewriteaof", "bgsave", "client", "cluster", "command", "commandlog", "config", "discard", "exec",
	"failover", "hello", "info", "lastsave", "latency", "migrate", "module", "monitor", "multi", "psubscribe", "psync",
	"pubsub", "punsubscribe", "quit", "replconf", "replicaof", "reset", "role", "save", "shutdown", "slaveof", "slowlog",
	"ssubscribe", "subscribe", "sunsubscribe", "sync", "unsubscribe", "unwatch", "watch",
}

// ping implements PING [message] and ECHO message.
func ping(c *command.Call) {
	switch len(c.Args) {
	case 1:
		c.Out = resp.AppendSimple(c.Out, "PONG")
	case 2:
		c.Bytes(c.Args[1])
	default:
		c.Fail(command.WrongArguments(c.Spec.Name))
	}
}

// waitInScript implements WAIT replicas timeout and WAITAOF local replicas timeout. A script cannot
// wait, and nobody has confirmed its writes while it runs, so each count is 0.
func waitInScript(c *command.Call) {
	counts := len(c.Args) - 2
	for i := 1; i <= counts; i++ {
		if _, ok := c.Integer(i); !ok {
			return
		}
	}
	switch timeout, ok := resp.ParseInt(c.Args[counts+1]); {
	case !ok:
		c.Fail("ERR timeout is not an integer or out of range")
	case timeout < 0:
		c.Fail("ERR timeout is negative")
	default:
		if counts > 1 {
			c.Array(counts)
		}
		for range counts {
			c.Number(0)
		}
	}
}
