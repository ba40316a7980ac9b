package admin

import (
	"encoding/hex"
	"math"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// debugCommands implement the parts of DEBUG that test suites use. None of them changes
// data or stalls the event loop.
var debugCommands = container(&kv.Spec{Name: "debug", Arity: -2, Flags: kv.Admin | kv.NoScript | kv.Loading | kv.Stale, Group: "server", Since: "1.0.0",
	Complexity: "O(1)", Summary: "Helps to test clients."}, nil,
	Subcommand{Name: "protocol", Arity: 3, Since: "6.0.0",
		Syntax: "type", Summary: "Returns a sample of a RESP3 type.", Run: (*Service).debugProtocol, Usage: []string{
			"PROTOCOL <type>", "    Return a sample of a RESP3 type."}},
	Subcommand{Name: "error", Arity: 3, Since: "3.0.0",
		Syntax: "message", Summary: "Returns an error with any text.", Run: (*Service).debugError, Usage: []string{
			"ERROR <text>", "    Answer with <text> as an error."}},
	Subcommand{Name: "sleep", Arity: 3, Since: "1.0.0",
		Syntax: "%seconds", Summary: "Delays the reply.", Run: (*Service).debugSleep, Usage: []string{
			"SLEEP <seconds>", "    Answer after <seconds>. Other connections do not wait."}},
	Subcommand{Name: "reload", Arity: -2, Since: "1.0.0",
		Syntax: "[NOSAVE] [NOFLUSH] [MERGE]", Summary: "Checks that the state survives a snapshot.", Run: restricted((*Service).debugReload), Usage: []string{
			"RELOAD", "    Restore a copy of the state from its image, and compare both."}},
	Subcommand{Name: "loadaof", Arity: 2, Since: "1.0.0", Summary: "Is the same as DEBUG RELOAD.", Run: restricted((*Service).debugReload), Usage: []string{
		"LOADAOF", "    The same as RELOAD."}},
	Subcommand{Name: "set-active-expire", Arity: 3, Since: "2.6.0",
		Syntax: "#enabled", Summary: "Turns expiry in an idle group off or on.", Run: restricted((*Service).debugActiveExpire), Usage: []string{
			"SET-ACTIVE-EXPIRE <0|1>", "    With 0, this member removes expired keys only on behalf of commands."}},
	Subcommand{Name: "digest", Arity: 2, Since: "1.0.0", Summary: "Returns a fingerprint of all keys.", Run: restricted((*Service).debugDigest), Usage: []string{
		"DIGEST", "    Return a fingerprint of all keys and values at this member."}},
	Subcommand{Name: "digest-value", Arity: -2, Since: "5.0.0",
		Syntax: "[key...]", Summary: "Returns fingerprints of values.", Run: restricted((*Service).debugDigestValue), Usage: []string{
			"DIGEST-VALUE <key> [<key> ...]", "    Return a fingerprint of each value at this member."}},
	Subcommand{Name: "object", Arity: 3, Since: "1.0.0",
		Syntax: "key", Summary: "Describes a stored value.", Run: restricted((*Service).debugObject), Usage: []string{
			"OBJECT <key>", "    Describe a value at this member, even an expired one."}},
	Subcommand{Name: "log", Arity: 3, Since: "5.0.0",
		Syntax: "message", Summary: "Writes a message to the member's log.", Run: restricted((*Service).debugLog), Usage: []string{
			"LOG <message>", "    Write <message> to the log on standard error."}},
	inertDebug("quicklist-packed-threshold", "size"), inertDebug("set-disable-deny-scripts", "#disabled"), inertDebug("pause-cron", "#paused"),
	inertDebug("dict-resizing", "#enabled"), inertDebug("hashtable-can-abort-shrink", "#enabled"),
)

// inertDebug returns a subcommand that tunes a mechanism of Redis which diskv lacks.
func inertDebug(name, syntax string) Subcommand {
	return Subcommand{Name: name, Arity: 3, Syntax: syntax, Since: "7.0.0", Summary: "Has no effect.", Run: func(_ *Service, c Conn, _ [][]byte) { replyOK(c) }}
}

// restricted subjects a subcommand on the store to --enable-debug-command.
func restricted(run Handler) Handler {
	return func(s *Service, c Conn, args [][]byte) {
		switch o := s.opts; {
		case o.Shardmaster():
			c.Fail("ERR a shardmaster holds no keys")
		case !enabledFor(o.DebugCommand, c.RemoteAddr()):
			c.Fail("ERR DEBUG command not allowed for this connection: see --enable-debug-command")
		default:
			run(s, c, args)
		}
	}
}

// inspect calls read with an image of this member's state and the memory of that state. It
// runs on the client's goroutine, for one client at a time.
func (s *Service) inspect(c Conn, read func(image *kv.Image, memory int64)) {
	s.catchUp(patiently)
	s.inspecting.Lock()
	defer s.inspecting.Unlock()
	var image *kv.Image
	var memory int64
	err := s.Node.DoBetweenCommands(func(r *replica.Replica) { image, memory = node.StoreOf(r).Image(), node.StoreOf(r).Memory() })
	if err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	defer image.Close()
	read(image, memory)
}

// replyFrom sends a reply, unless its image has failed to read a value.
func replyFrom(c Conn, image *kv.Image, reply []byte) {
	if err := image.Err(); err != nil {
		c.Fail("IOERR " + err.Error())
		return
	}
	c.Reply(reply)
}

// debugReload implements DEBUG RELOAD [NOSAVE] [NOFLUSH] [MERGE]. The disk always has the whole
// state, so the options cannot change the result.
func (s *Service) debugReload(c Conn, args [][]byte) {
	options := make(map[string]bool)
	for _, arg := range args[2:] {
		option := strings.ToUpper(string(arg))
		options[option] = true
		if option != "NOSAVE" && option != "NOFLUSH" && option != "MERGE" {
			c.Fail(errSyntax)
			return
		}
	}
	if options["NOFLUSH"] && !options["MERGE"] {
		c.Fail("ERR Error trying to load the RDB dump: with NOFLUSH all data would exist twice: add MERGE")
		return
	}
	s.inspect(c, func(image *kv.Image, memory int64) {
		if memory > s.opts.MaxMemoryBytes/4 {
			c.Fail("ERR not enough free memory for a copy of the state, which takes over a quarter of --max-memory: check a snapshot with diskvlog")
		} else if err := image.Verify(); err != nil {
			c.Fail("ERR " + err.Error())
		} else {
			replyOK(c)
		}
	})
}

func (s *Service) debugDigest(c Conn, _ [][]byte) {
	s.inspect(c, func(image *kv.Image, _ int64) {
		replyFrom(c, image, resp.AppendSimple(nil, hex.EncodeToString(image.DataDigest())))
	})
}

func (s *Service) debugDigestValue(c Conn, args [][]byte) {
	s.inspect(c, func(image *kv.Image, _ int64) {
		out := resp.AppendArray(nil, len(args)-2)
		for _, key := range args[2:] {
			if s.Host.Stopping() {
				out = resp.AppendError(out, errStopped)
			} else {
				out = resp.AppendSimple(out, hex.EncodeToString(image.ValueDigest(c.DB(), key)))
			}
		}
		replyFrom(c, image, out)
	})
}

func (s *Service) debugObject(c Conn, args [][]byte) {
	s.inspect(c, func(image *kv.Image, _ int64) { replyFrom(c, image, image.AppendDescription(nil, c.DB(), args[2])) })
}

func (s *Service) debugActiveExpire(c Conn, args [][]byte) {
	s.Settings.LazyExpiry.Store(string(args[2]) == "0")
	replyOK(c)
}

func (s *Service) debugLog(c Conn, args [][]byte) {
	s.Node.Logger().Info("DEBUG LOG", "message", string(args[2][:min(len(args[2]), maxText)]))
	replyOK(c)
}

func (*Service) debugError(c Conn, args [][]byte) {
	c.Fail(string(args[2][:min(len(args[2]), maxText)]))
}

func (s *Service) debugProtocol(c Conn, args [][]byte) {
	c.Reply(kv.AppendProtocolSample(nil, args[2]))
}

func (s *Service) debugSleep(c Conn, args [][]byte) {
	seconds, err := strconv.ParseFloat(string(args[2]), 64)
	if err != nil || math.IsNaN(seconds) {
		c.Fail("ERR value is not a valid float")
		return
	}
	duration := time.Duration(min(max(seconds, 0), math.MaxInt32) * float64(time.Second))
	c.AwaitWork(duration, func() bool { return duration <= 0 })
	replyOK(c)
}
