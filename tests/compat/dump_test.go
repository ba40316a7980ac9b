package compat

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// everyType makes keys with ARGV[1] random elements of up to ARGV[2] bytes.
const everyType = `
	local r, n = redis.call, tonumber(ARGV[1])
	math.randomseed(n)
	local function number() return string.format('%d', (math.random() - 0.5) * 2^math.random(62)) end
	local function text() return math.random(3) == 1 and number() or string.rep(string.char(math.random(0, 255)), math.random(0, ARGV[2])) end
	for i = 1, n do
		r('APPEND', 'string', text())
		r('PFADD', 'sketch', text())
		r('RPUSH', 'list', text())
		r('SADD', 'set', text())
		r('SADD', 'numbers', number())
		r('HSET', 'hash', text(), text())
		r('ZADD', 'zset', ({number(), math.random(), 'inf', '-inf'})[math.random(4)], text())
		r('XADD', 'stream', (i*1000) .. '-' .. (i%7), i%5 == 0 and text() or 'f', text(), '1', text())
	end
	r('XGROUP', 'CREATE', 'empty', '', '$', 'MKSTREAM')
	for _, group in ipairs{'a', 'b'} do
		r('XGROUP', 'CREATE', 'stream', group, 0)
		for i = 1, 3 do r('XREADGROUP', 'GROUP', group, text(), 'COUNT', math.ceil(n/4), 'STREAMS', 'stream', '>') end
	end
	r('XDEL', 'stream', '1000-1', '3000-3')
	r('EXPIRE', 'hash', 100000)`

var everyKey = strings.Fields("string sketch list set numbers hash zset stream empty")

func mustDo(t *testing.T, c *process.Conn, args ...string) resp.Value {
	t.Helper()
	v, err := c.Do(args...)
	require.NoError(t, err)
	return v
}

// contents returns the values of everyKey.
func contents(t *testing.T, c *process.Conn) []string {
	t.Helper()
	do := func(line string) resp.Value { return mustDo(t, c, strings.Fields(line)...) }
	require.InDelta(t, 100000, do("TTL hash").Int, 1000)
	all := []string{
		show(do("MGET string sketch")), show(do("LRANGE list 0 -1")), show(do("TTL list")), show(do("ZRANGE zset 0 -1 WITHSCORES")),
		sorted(do("SMEMBERS set")), sorted(do("SMEMBERS numbers")), show(do("XREVRANGE stream + -")),
		show(mustDo(t, c, "EVAL", "local f = redis.call('HKEYS', 'hash') for i, name in ipairs(f) do "+
			"f[i] = redis.sha1hex(name .. '=' .. redis.call('HGET', 'hash', name)) end table.sort(f) return f", "0")),
	}
	for _, key := range []string{"stream", "empty"} {
		info := do("XINFO STREAM " + key + " FULL COUNT 0")
		info.Elems[3].Int, info.Elems[5].Int = 0, 0 // the size of the radix tree
		all = append(all, show(info))
	}
	return all
}

func TestKeysMoveToAndFromARealRedis(t *testing.T) {
	t.Parallel()
	addrs := []string{
		startRedis(t, "--sanitize-dump-payload", "yes", "--list-compress-depth", "1", "--enable-debug-command", "yes"),
		process.StartGroup(t, process.Options{Size: 1}).Members[0].Addr,
	}
	var conns []*process.Conn
	for _, addr := range addrs {
		c, err := process.Dial(addr)
		require.NoError(t, err)
		t.Cleanup(c.Close)
		mustDo(t, c, "SELECT", "3")
		conns = append(conns, c)
	}
	mustDo(t, conns[0], "DEBUG", "QUICKLIST-PACKED-THRESHOLD", "20000")
	for _, size := range [][2]int{{1, 5}, {100, 60}, {1500, 100}, {20, 40_000}} {
		mustDo(t, conns[0], "FLUSHALL")
		mustDo(t, conns[0], "EVAL", everyType, "0", strconv.Itoa(size[0]), strconv.Itoa(size[1]))
		want := contents(t, conns[0])
		for from, c := range conns {
			host, port, _ := net.SplitHostPort(addrs[1-from])
			migrate := func(option string) []string {
				return append([]string{"MIGRATE", host, port, "", "3", "60000", option, "KEYS"}, everyKey...)
			}
			mustDo(t, c, migrate("COPY")...)
			_, err := c.Do(migrate("COPY")...)
			require.ErrorContains(t, err, "Target instance replied with error: BUSYKEY")
			require.Equal(t, "+OK", show(mustDo(t, c, migrate("REPLACE")...)))
			require.Zero(t, mustDo(t, c, "DBSIZE").Int)
			require.Equal(t, want, contents(t, conns[1-from]), "%v from server %d", size, from)
		}
	}
}

func TestMigrateArgumentsOfARealRedis(t *testing.T) {
	t.Parallel()
	p := startPair(t)(t, "3")
	host, port := "127.0.0.1", valkey9.start(t).Port
	p.same("MIGRATE", host, port, "", "0", "0", "KEYS") // GETKEYS of Redis names the empty key, which it does not move
	for _, rest := range []string{
		`k 0 0`, `k x 0`, `k 0 x`, `k x x other`, `k 0 0 AUTH`, `k 0 0 AUTH2 a`, `k 0 0 KEYS a`,
		`"" 0 0 copy replace keys a b`, `"" 0 0 AUTH KEYS KEYS a`, `"" 0 0 AUTH2 KEYS KEYS KEYS a KEYS`,
	} {
		p.run(golden.Step{Line: "MIGRATE " + host + " " + port + " " + rest})
		p.run(golden.Step{Line: "COMMAND GETKEYSANDFLAGS MIGRATE " + host + " " + port + " " + rest})
	}
}
