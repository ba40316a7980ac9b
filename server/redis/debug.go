package redis

import (
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// debugHandlers implement the parts of DEBUG that test suites use. None of them changes
// data or stalls the event loop.
var debugHandlers = container(&kv.Spec{Name: "debug", Arity: -2, Flags: kv.Admin | kv.NoScript | kv.Loading | kv.Stale, Group: "server", Since: "1.0.0",
	Complexity: "O(1)", Summary: "Helps to test clients."}, nil,
	subcommand{name: "protocol", arity: 3, since: "6.0.0", summary: "Returns a sample of a RESP3 type.", run: debugProtocol, usage: []string{
		"PROTOCOL <type>", "    Return a sample of a RESP3 type."}},
	subcommand{name: "sleep", arity: 3, since: "1.0.0", summary: "Delays the reply.", run: debugSleep, usage: []string{
		"SLEEP <seconds>", "    Answer after <seconds>. Other connections do not wait."}},
	subcommand{name: "reload", arity: 2, since: "1.0.0", summary: "Checks that the state survives a snapshot.", run: restricted(debugReload), usage: []string{
		"RELOAD", "    Restore a copy of the state from its image, and compare both."}},
	subcommand{name: "loadaof", arity: 2, since: "1.0.0", summary: "Is the same as DEBUG RELOAD.", run: restricted(debugReload), usage: []string{
		"LOADAOF", "    The same as RELOAD."}},
	subcommand{name: "set-active-expire", arity: 3, since: "2.6.0", summary: "Turns expiry in an idle group off or on.", run: restricted(debugActiveExpire), usage: []string{
		"SET-ACTIVE-EXPIRE <0|1>", "    With 0, this member removes expired keys only on behalf of commands."}},
	subcommand{name: "log", arity: 3, since: "5.0.0", summary: "Writes a message to the member's log.", run: restricted(debugLog), usage: []string{
		"LOG <message>", "    Write <message> to the log on standard error."}},
	inertDebug("quicklist-packed-threshold"), inertDebug("set-disable-deny-scripts"), inertDebug("pause-cron"),
)

// inertDebug returns a subcommand that tunes a mechanism of Redis which diskv lacks.
func inertDebug(name string) subcommand {
	return subcommand{name: name, arity: 3, since: "7.0.0", summary: "Has no effect.", run: func(c *client, _ [][]byte) { c.ok() }}
}

// restricted subjects a subcommand on the store to --enable-debug-command.
func restricted(run func(*client, [][]byte)) func(*client, [][]byte) {
	return func(c *client, args [][]byte) {
		tcp, isTCP := c.conn.RemoteAddr().(*net.TCPAddr)
		switch o := c.server.opts; {
		case o.Shardmaster():
			c.fail("ERR a shardmaster holds no keys")
		case o.DebugCommand == "no", o.DebugCommand == "local" && isTCP && !tcp.IP.IsLoopback():
			c.fail("ERR DEBUG command not allowed for this connection: see --enable-debug-command")
		default:
			run(c, args)
		}
	}
}

// inspect calls read with an image of this member's state and the memory of that state. It
// runs on the client's goroutine, for one client at a time.
func (c *client) inspect(read func(image *kv.Image, memory int64)) {
	c.server.inspecting.Lock()
	defer c.server.inspecting.Unlock()
	var image *kv.Image
	var memory int64
	if err := c.server.node.Do(func(r *replica.Replica) { image, memory = node.StoreOf(r).Image(), node.StoreOf(r).Memory() }); err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	read(image, memory)
}

func debugReload(c *client, _ [][]byte) {
	c.inspect(func(image *kv.Image, memory int64) {
		if memory > c.server.opts.MaxMemoryBytes/4 {
			c.fail("ERR no room for a copy of the state, which takes over a quarter of --max-memory: check a snapshot with diskvlog")
		} else if err := image.Verify(); err != nil {
			c.fail("ERR " + err.Error())
		} else {
			c.ok()
		}
	})
}

func debugActiveExpire(c *client, args [][]byte) {
	c.server.lazyExpiry.Store(string(args[2]) == "0")
	c.ok()
}

func debugLog(c *client, args [][]byte) {
	c.server.node.Logger().Info("DEBUG LOG", "message", string(args[2][:min(len(args[2]), maxName)]))
	c.ok()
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
