package compat

import (
	"bytes"
	"net"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// unrestorable matches the fields of XINFO that no command can set.
var unrestorable = regexp.MustCompile(`(radix-tree-\w+|seen-time|active-time)\|:-?\d+`)

// contentAt describes all keys of a server.
func contentAt(t *testing.T, addr string) map[string]string {
	t.Helper()
	c, err := process.Dial(addr)
	require.NoError(t, err)
	defer c.Close()
	do := func(line string) resp.Value {
		v, err := c.Do(strings.Fields(line)...)
		require.NoError(t, err, line)
		return v
	}
	reads := map[string]string{
		"string": "GET ?", "hash": "HGETALL ?", "list": "LRANGE ? 0 -1", "set": "SMEMBERS ?",
		"zset": "ZRANGE ? 0 -1 WITHSCORES", "stream": "XINFO STREAM ? FULL COUNT 0",
	}
	all := map[string]string{}
	for _, e := range do("KEYS *").Elems {
		key := string(e.Str)
		kind := string(do("TYPE " + key).Str)
		switch v := do(strings.Replace(reads[kind], "?", key, 1)); kind {
		case "hash":
			for i := 0; i < len(v.Elems); i += 2 {
				all[key+" field "+string(v.Elems[i].Str)] = string(v.Elems[i+1].Str)
			}
		case "set":
			all[key] = sorted(v)
		case "stream":
			all[key] = unrestorable.ReplaceAllString(show(v), "")
		default:
			all[key] = show(v)
		}
		all[key+" expires"] = strconv.FormatInt(do("EXPIRETIME "+key).Int/86400, 10) // in days, since clocks may drift
	}
	return all
}

func TestReplayedCommandsRebuildAllTypes(t *testing.T) {
	t.Parallel()
	source := process.StartGroup(t, process.Options{Size: 1}).Members[0]
	for round := range 10 { // every value has several parts
		_, err := source.Do("EVAL", `for i = ARGV[1]*200+1, ARGV[1]*200+200 do
			local text = string.rep('\0\255', 20) .. i
			redis.call('HSET', 'hash', text, i)
			redis.call('LPUSH', 'list', text)
			redis.call('SADD', 'set', text)
			redis.call('ZADD', 'zset', 1/i, text)
			redis.call('XADD', 'stream', i, 'text', text, '', '')
		end return 'OK'`, "0", strconv.Itoa(round))
		require.NoError(t, err)
	}
	c, err := source.Dial()
	require.NoError(t, err)
	defer c.Close()
	for line := range strings.SplitSeq(`SET string v; ZADD zset -inf a inf b; EXPIREAT hash 4000000000; SADD }small{ 1 2;
		RPUSH list `+strings.Repeat("long", 1<<18)+`;
		XGROUP CREATE stream g 0; XGROUP CREATE stream h 5 ENTRIESREAD 5; XGROUP CREATE stream unread $;
		XREADGROUP GROUP g a COUNT 100 STREAMS stream >; XREADGROUP GROUP h b COUNT 50 STREAMS stream >;
		XAUTOCLAIM stream g b 0 30 COUNT 20; XCLAIM stream g c 0 1500 FORCE TIME 77 RETRYCOUNT 0; XACK stream g 7 35;
		XGROUP CREATECONSUMER stream g idle; XTRIM stream MINID 10; XDEL stream 40 2000;
		XADD empty MAXLEN 0 5 f v; XGROUP CREATE new g $ MKSTREAM;
		XADD emptied 9 f v; XGROUP CREATE emptied g 0; XREADGROUP GROUP g a STREAMS emptied >; XDEL emptied 9`, ";") {
		_, err := c.Do(strings.Fields(line)...)
		require.NoError(t, err, "%.80s", line)
	}
	want := contentAt(t, source.Addr)
	process.Kill(source)

	replay := exec.CommandContext(t.Context(), "go", "-C", "../..", "run", "./cmd/diskvlog", "replay", source.Dir, "--until", "end", "--resp", "--out", "-")
	replay.Stderr = t.Output()
	commands, err := replay.Output()
	require.NoError(t, err)
	for _, addr := range []string{startRedis(t), process.StartGroup(t, process.Options{Size: 1}).Members[0].Addr} {
		host, port, err := net.SplitHostPort(addr)
		require.NoError(t, err)
		pipe := exec.CommandContext(t.Context(), "redis-cli", "-h", host, "-p", port, "--pipe")
		pipe.Stdin = bytes.NewReader(commands)
		out, err := pipe.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Equal(t, want, contentAt(t, addr))
	}
}
