package redis

import (
	"maps"
	"slices"
	"strings"
	"time"

	"diskv/kv"
)

// debugHandlers implement the parts of DEBUG that tests of client libraries use. They
// affect only their own connection.
var debugHandlers = container(&kv.Spec{Name: "debug", Arity: -2, Flags: kv.Admin | kv.NoScript | kv.Loading | kv.Stale, Group: "server", Since: "1.0.0",
	Complexity: "O(1)", Summary: "Helps to test clients."}, nil,
	subcommand{name: "protocol", arity: 3, since: "6.0.0", summary: "Returns a sample of a RESP3 type.", run: debugProtocol, usage: []string{
		"PROTOCOL <type>", "    Return a sample of a RESP3 type."}},
	subcommand{name: "sleep", arity: 3, since: "1.0.0", summary: "Delays the reply.", run: debugSleep, usage: []string{
		"SLEEP <seconds>", "    Answer after <seconds>. Other connections do not wait."}},
)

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

func debugProtocol(c *client, args [][]byte) {
	sample, ok := protocolSamples[strings.ToLower(string(args[2]))]
	if !ok {
		c.fail("ERR unknown type: use one of " + strings.Join(slices.Sorted(maps.Keys(protocolSamples)), ", "))
		return
	}
	c.reply([]byte(sample))
}

func debugSleep(c *client, args [][]byte) {
	duration, err := time.ParseDuration(string(args[2]) + "s")
	if err != nil {
		c.fail("ERR value is not a valid float")
		return
	}
	c.waitWhile(duration, func() bool { return duration <= 0 })
	c.ok()
}
