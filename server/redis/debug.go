package redis

import (
	"encoding/hex"
	"net"
	"strings"
	"time"

	"diskv/internal/resp"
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
	subcommand{name: "reload", arity: -2, since: "1.0.0", summary: "Checks that the state survives a snapshot.", run: restricted(debugReload), usage: []string{
		"RELOAD", "    Restore a copy of the state from its image, and compare both."}},
	subcommand{name: "loadaof", arity: 2, since: "1.0.0", summary: "Is the same as DEBUG RELOAD.", run: restricted(debugReload), usage: []string{
		"LOADAOF", "    The same as RELOAD."}},
	subcommand{name: "set-active-expire", arity: 3, since: "2.6.0", summary: "Turns expiry in an idle group off or on.", run: restricted(debugActiveExpire), usage: []string{
		"SET-ACTIVE-EXPIRE <0|1>", "    With 0, this member removes expired keys only on behalf of commands."}},
	subcommand{name: "digest", arity: 2, since: "1.0.0", summary: "Returns a fingerprint of all keys.", run: restricted(debugDigest), usage: []string{
		"DIGEST", "    Return a fingerprint of all keys and values at this member."}},
	subcommand{name: "digest-value", arity: -2, since: "5.0.0", summary: "Returns fingerprints of values.", run: restricted(debugDigestValue), usage: []string{
		"DIGEST-VALUE <key> [<key> ...]", "    Return a fingerprint of each value at this member."}},
	subcommand{name: "object", arity: 3, since: "1.0.0", summary: "Describes a stored value.", run: restricted(debugObject), usage: []string{
		"OBJECT <key>", "    Describe a value at this member, even an expired one."}},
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

// debugReload implements DEBUG RELOAD [NOSAVE] [NOFLUSH] [MERGE]. The disk always has the whole
// state, so the options cannot change the result.
func debugReload(c *client, args [][]byte) {
	options := make(map[string]bool)
	for _, arg := range args[2:] {
		option := strings.ToUpper(string(arg))
		if options[option] = true; option != "NOSAVE" && option != "NOFLUSH" && option != "MERGE" {
			c.fail(errSyntax)
			return
		}
	}
	if options["NOFLUSH"] && !options["MERGE"] {
		c.fail("ERR Error trying to load the RDB dump: with NOFLUSH all data would exist twice: add MERGE")
		return
	}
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

func debugDigest(c *client, _ [][]byte) {
	c.inspect(func(image *kv.Image, _ int64) {
		c.out = resp.AppendSimple(c.out, hex.EncodeToString(image.DataDigest()))
	})
}

func debugDigestValue(c *client, args [][]byte) {
	c.inspect(func(image *kv.Image, _ int64) {
		c.out = resp.AppendArray(c.out, len(args)-2)
		for _, key := range args[2:] {
			if c.server.stopping.Load() {
				c.stopped()
			} else {
				c.out = resp.AppendSimple(c.out, hex.EncodeToString(image.ValueDigest(c.state.db, key)))
			}
		}
	})
}

func debugObject(c *client, args [][]byte) {
	c.inspect(func(image *kv.Image, _ int64) { c.reply(image.AppendDescription(nil, c.state.db, args[2])) })
}

func debugActiveExpire(c *client, args [][]byte) {
	c.server.settings.LazyExpiry.Store(string(args[2]) == "0")
	c.ok()
}

func debugLog(c *client, args [][]byte) {
	c.server.node.Logger().Info("DEBUG LOG", "message", string(args[2][:min(len(args[2]), maxName)]))
	c.ok()
}

func debugProtocol(c *client, args [][]byte) { c.reply(kv.AppendProtocolSample(nil, args[2])) }

func debugSleep(c *client, args [][]byte) {
	duration, err := time.ParseDuration(string(args[2]) + "s")
	if err != nil {
		c.fail("ERR value is not a valid float")
		return
	}
	c.waitWhile(duration, func() bool { return duration <= 0 })
	c.ok()
}
