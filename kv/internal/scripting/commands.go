package scripting

import (
	"maps"
	"slices"
	"strings"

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

// protocolSamples are the replies of DEBUG PROTOCOL. Tests of clients expect these bytes.
var protocolSamples = map[string]string{
	"string":   "$11\r\nHello World\r\n",
	"integer":  ":12345\r\n",
	"double":   ",3.141\r\n",
	"bignum":   "(1234567999999999999999999999999999999\r\n",
	"null":     "_\r\n",
	"array":    "*3\r\n:0\r\n:1\r\n:2\r\n",
	"set":      "~3\r\n:0\r\n:1\r\n:2\r\n",
	"map":      "%3\r\n:0\r\n#f\r\n:1\r\n#t\r\n:2\r\n#f\r\n",
	"attrib":   "|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n$39\r\nSome real reply following the attribute\r\n",
	"verbatim": "=29\r\ntxt:This is a verbatim\nstring\r\n",
	"true":     "#t\r\n",
	"false":    "#f\r\n",
}

var errNoSample = "ERR unknown type: use one of " + strings.Join(slices.Sorted(maps.Keys(protocolSamples)), ", ")

// AppendProtocolSample appends the reply of DEBUG PROTOCOL for a type of RESP3.
func AppendProtocolSample(dst, name []byte) []byte {
	if sample, ok := protocolSamples[strings.ToLower(string(command.Cut(name, command.MaxName)))]; ok {
		return append(dst, sample...)
	}
	return resp.AppendError(dst, errNoSample)
}

// debugProtocol implements DEBUG PROTOCOL type in scripts.
func debugProtocol(c *command.Call) { c.Out = AppendProtocolSample(c.Out, c.Args[2]) }
