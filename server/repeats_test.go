package server_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
)

// drawRepeats draws a few forms, and then many commands of these forms. Some of their arguments are invalid, and some keys have
// another type, a large value, or are forbidden.
func drawRepeats(r *rand.Rand) (lines []string) {
	forms := []string{
		"SET ? #", "SET ? # EX #", "SET ? # $", "set ? #", "GET ?", "GET ?", "INCRBY ? #", "APPEND ? #", "GETRANGE ? 0 #", "GETDEL ?", "DEL ?", "TYPE ?",
		"RPUSH ? #", "LPOP ?", "LRANGE ? 0 #", "HSET ? f #", "HGET ? f", "HGETALL ?", "ZADD ? # m", "ZSCORE ? m", "ZRANGE ? 0 -1 $", "SETRANGE ? 40000 #",
		"SELECT 0", "SELECT 1", "PING", "NOSUCH ?",
	}
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	chosen := []string{pick(forms...), pick(forms...), pick(forms...)}[:1+r.IntN(3)]
	rare := r.IntN(3) == 0
	for range 2 + r.IntN(40) {
		form := pick(chosen...)
		key, number := strings.ToLower(form[:1])+strconv.Itoa(r.IntN(3)), strconv.Itoa(1000+r.IntN(1000))
		if rare && r.IntN(5) == 0 {
			key = pick("s0", "h0", "r0", "z0", "Forbidden")
		}
		if rare && r.IntN(10) == 0 {
			number = "text"
		}
		lines = append(lines, strings.NewReplacer("?", key, "#", number, "$", pick("WITHSCORES", "REV", "GET", "NX", "KEEPTTL")).Replace(form))
	}
	return lines
}

// callsOf returns the counts of INFO commandstats and errorstats, without their times.
func callsOf(c *conn) string {
	return regexp.MustCompile(`usec[a-z_]*=[0-9.]+|cmdstat_(info|client|diskv).*\n`).ReplaceAllString(c.text("INFO commandstats errorstats"), "")
}

func TestRepeatsEqualTheirCommandsOneByOne(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		r := rand.New(rand.NewPCG(seed.Of(t), uint64(member)))
		c, reference := g.dial(member), startGroup(t, 1).dial(0)
		both := func(line string) {
			require.NotContains(t, c.do(line)+reference.do(line), "-ERR", line)
		}
		both("ACL SETUSER app on >secret +@all ~[a-z]*")
		both("CONFIG RESETSTAT")
		for _, change := range []string{"PING", "AUTH app secret", "HELLO 3"} {
			both(change)
			for range size.Pick(40, 400) {
				lines := drawRepeats(r)
				for i, reply := range c.pipeline(lines...) {
					require.Equal(t, reference.do(lines[i]), reply, "command %d of %q", i, lines)
				}
			}
		}
		require.Equal(t, callsOf(reference), callsOf(c))
		g.AwaitEven()
		require.Equal(t, reference.do("DEBUG DIGEST"), c.do("DEBUG DIGEST"))
	})
}

// counting returns n commands, each with its number in place of %d.
func counting(format string, n int) (lines []string) {
	for i := range n {
		lines = append(lines, fmt.Sprintf(format, i))
	}
	return lines
}

func TestLogsOfCommandsShowEachRepeat(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, slowFsync)
		c, monitor := g.dial(0), g.dial(0)
		require.Equal(t, "OK", c.do("CONFIG SET slowlog-log-slower-than 0"))
		c.pipeline(counting("SET slow%d v", 5)...)
		require.Equal(t, 5, strings.Count(c.do("SLOWLOG GET -1"), `"slow`)-strings.Count(c.do("SLOWLOG GET -1"), `"slowlog-`))
		require.Equal(t, "OK", c.do("CONFIG SET slowlog-log-slower-than 10000"))

		require.Equal(t, "OK", monitor.do("MONITOR"))
		c.pipeline(counting("SET k%d v", 5)...)
		for i := range 5 {
			require.Contains(t, string(monitor.message().Str), fmt.Sprintf(`"SET" "k%d" "v"`, i))
		}
	})
}

func TestRepeatsMeetTheMemoryLimit(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 100000"))
		replies := c.pipeline(counting("SET k%d "+strings.Repeat("v", 1000), 300)...)
		stored := slices.IndexFunc(replies, func(reply string) bool { return reply != "OK" })
		require.Positive(t, stored)
		for _, reply := range replies[stored:] {
			require.Contains(t, reply, "-OOM ")
		}
		require.Equal(t, strconv.Itoa(stored), c.do("DBSIZE"))
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 0"))
	})
}

func TestRepeatsKeepTheirOrderThroughSeveralRuns(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		c.do("SETRANGE large 300000 x")
		for i, reply := range c.pipeline(counting("SET large %06d"+strings.Repeat("v", 1000)+" GET", 3000)...)[1:] {
			require.Equal(t, fmt.Sprintf(`"%06d`, i), reply[:7])
		}
	})
}

func TestARefusedRepeatStaysOutOfTheLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		log := newLoggedClients()
		c := startGroup(t, 1, log.observe).dial(0)
		require.Equal(t, "OK", c.do("ACL SETUSER app on >secret +@all ~own*"))
		require.Equal(t, "OK", c.do("AUTH app secret"))
		require.Regexp(t, "^OK, OK, -NOPERM [^,]*, OK, -ERR syntax error, OK$",
			c.exchangeAll("SET own1 v NX, SET own2 v NX, SET foreign v NX, SET own3 v NX, SET own4 v NONSENSE, SET own5 v NX"))
		log.of(t, "own5 v NX")
		require.Zero(t, log.count("foreign"))
		require.Zero(t, log.count("NONSENSE"))
	})
}
