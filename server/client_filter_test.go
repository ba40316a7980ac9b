package server_test

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/tests/support/bubble"
)

func TestClientFiltersSelectConnections(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startOnPort(t)
		me, a, b := g.dial(0), g.dial(0), g.dial(0)
		me.pipeline("CLIENT SETNAME me", "ACL SETUSER ada on nopass +@all")
		a.pipeline("CLIENT SETNAME a", "CLIENT SETINFO LIB-NAME go", "CLIENT SETINFO LIB-VER 9", "CLIENT CAPA other redirect", "CLIENT NO-EVICT ON")
		b.pipeline("CLIENT SETNAME b", "AUTH ada x", "SELECT 3", "CLIENT NO-EVICT ON", "CLIENT NO-TOUCH ON")
		fill := strings.NewReplacer("%a", a.do("CLIENT ID"), "%b", b.do("CLIENT ID"), "%port", clientField(t, a.text("CLIENT INFO"), "addr"))
		for filter, want := range map[string]string{
			"ID %a %b": "a b", "ID %a ID %b NAME b": "b", "NOT-ID %a %b": "me", "ID NAME a": "", "NAME a NAME b": "b", "not-name a": "me b",
			"ADDR %port": "a", "NOT-ADDR %port SKIPME yes": "b", "IP 127.0.0.1": "me a b", "IP 127.0.0": "", "NOT-LADDR x": "me a b",
			"USER ada": "b", "NOT-USER ada": "me a", "DB 3": "b", "NOT-DB 3": "me a", "TYPE primary": "", "NOT-TYPE pubsub": "me a b",
			"FLAGS e": "a b", "FLAGS Te": "b", "FLAGS N": "me", "NOT-FLAGS eT": "me a", "CAPA r": "a", "NOT-CAPA r": "me b",
			"LIB-NAME go LIB-VER 9": "a", "NOT-LIB-NAME go": "me b", "NOT-LIB-VER 9": "me b", "IDLE 100000": "", "MAXAGE 9223372036854775807": "",
		} {
			var names []string
			for _, m := range regexp.MustCompile(` name=(\w+)`).FindAllStringSubmatch(me.text("CLIENT LIST "+fill.Replace(filter)), -1) {
				names = append(names, m[1])
			}
			require.ElementsMatch(t, strings.Fields(want), names, filter)
		}
		me.script(`
		CLIENT LIST ID => -ERR syntax error
		CLIENT KILL ID x => -ERR syntax error
		CLIENT KILL NOT-ID 0 => -ERR client-id should be greater than 0
		CLIENT KILL NOT-IDLE 5 => -ERR syntax error
		CLIENT KILL FLAGS e?T => -ERR Unknown flags found in the provided filter: e?T
		CLIENT KILL NOT-DB 16 => -ERR NOT-DB number should be between 0 and 15
		CLIENT KILL FLAGS e NOT-NAME a => 1`)
		require.NotContains(t, me.text("CLIENT LIST"), "name=b")
		b.requireClosed()
		require.Equal(t, "PONG", a.do("PING"))
	})
}

func TestClientListNamesTheClientsOwnCommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startOnPort(t)
		c, observer := g.dial(0), g.dial(0)
		list := "CLIENT LIST ID " + c.do("CLIENT ID")
		for _, step := range []struct{ line, cmd, watch, answered string }{
			{"WATCH k k", "watch", "1", "2"}, {"MULTI", "multi", "1", "3"}, {"GET k", "get", "1", "3"}, {"EXEC", "exec", "0", "5"},
			{"OBJECT ENCODING k", "object|encoding", "0", "6"}, {"NOSUCH", "NULL", "0", "6"},
		} {
			c.do(step.line)
			line := observer.text(list)
			for name, want := range map[string]string{"cmd": step.cmd, "watch": step.watch, "tot-cmds": step.answered} {
				require.Equal(t, want, clientField(t, line, name), "%s after %s", name, step.line)
			}
		}
	})
}

func TestTheMemoryOfAClientIncludesWatchesAndSubscriptions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startOnPort(t)
		c, observer := g.dial(0), g.dial(0)
		list := "CLIENT LIST ID " + c.do("CLIENT ID")
		memory := func() int {
			n, err := strconv.Atoi(clientField(t, observer.text(list), "tot-mem"))
			require.NoError(t, err)
			return n
		}
		idle, name := memory(), strings.Repeat("n", 5000)
		for _, verb := range []string{"WATCH", "SUBSCRIBE"} {
			c.do(verb + " " + name)
			require.Greater(t, memory(), idle+len(name), verb)
			c.do("UN" + verb)
			require.Equal(t, idle, memory(), verb)
		}
	})
}

func TestTimeoutsMayStandForEver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startOnPort(t).dial(0)
		for _, ms := range []int64{1e13, 1 << 62} {
			require.Equal(t, "OK", c.do(fmt.Sprint("CLIENT PAUSE ", ms, " WRITE")))
			require.Contains(t, c.text("INFO clients"), "paused_actions:write")
			require.Equal(t, []string{"OK", "0", "[1 0]", "NOKEY"},
				c.pipeline("CLIENT UNPAUSE", fmt.Sprint("WAIT 0 ", ms), fmt.Sprint("WAITAOF 1 0 ", ms), fmt.Sprint("MIGRATE 127.0.0.1 0 nosuch 0 ", ms)))
		}
		require.Equal(t, "-ERR timeout is out of range", c.do(fmt.Sprint("WAIT 0 ", int64(math.MaxInt64))))
	})
}

func TestCommandlogKeepsLargeRequestsAndReplies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startOnPort(t).dial(0)
		require.Equal(t, "OK", c.do("CONFIG SET commandlog-request-larger-than 1000 commandlog-reply-larger-than 1000"))
		large := strings.Repeat("v", 1000)
		c.pipeline("SET small v", "SET k "+large, "GET small", "GET k", "AUTH "+large, "ACL SETUSER ada >"+large)
		c.pipeline("MULTI", "APPEND k "+large, "GET k", "EXEC")
		entries := func(log string) (all []string) {
			v, err := c.Do("COMMANDLOG", "GET", "-1", log)
			require.NoError(t, err)
			for _, e := range v.Elems {
				all = append(all, fmt.Sprintf("%d %.30s", e.Elems[2].Int, show(e.Elems[3])))
			}
			return all
		}
		require.Equal(t, []string{
			`1032 ["APPEND" "k" "vvvvvvvvvvvvvvv`, `1045 ["ACL" "SETUSER" "(redacted)" `, `1023 ["AUTH" "(redacted)"]`, `1029 ["SET" "k" "vvvvvvvvvvvvvvvvvv`,
		}, entries("large-request"))
		require.Equal(t, []string{`2020 ["EXEC"]`, `1009 ["GET" "k"]`}, entries("LARGE-REPLY"))
		c.script(`
		COMMANDLOG RESET large-reply => OK
		COMMANDLOG LEN large-reply => 0
		COMMANDLOG LEN large-request => 4
		COMMANDLOG LEN other => -ERR type should be one of the following: slow, large-request, large-reply`)
		require.Contains(t, c.text("LOLWUT VERSION 6"), "Redis ver. 8.0.0")
	})
}

func TestClientCanBeUnblockedRightAfterAPause(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startOnPort(t)
		c, waiter := g.dial(0), g.dial(0)
		id := waiter.do("CLIENT ID")
		require.Equal(t, "OK", c.do("CLIENT PAUSE 600000 WRITE"))
		require.NoError(t, waiter.Send("BLPOP", "k", "0"))
		require.Eventually(t, func() bool { return c.text("CLIENT LIST FLAGS b") != "" }, patience, time.Millisecond)
		require.Equal(t, []string{"0", "OK", "1"}, c.pipeline("CLIENT UNBLOCK "+id, "CLIENT UNPAUSE", "CLIENT UNBLOCK "+id))
		require.Equal(t, "nil", waiter.receive())
	})
}

func TestManyKeysCanBeWatched(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startOnPort(t)
		c, args := g.dial(0), []string{"WATCH"}
		for i := range 2 * kv.MaxWatched {
			args = append(args, fmt.Sprint(i))
		}
		require.Equal(t, "OK", c.args(args...))
		require.Equal(t, []string{"OK", "QUEUED", "[OK]"}, c.pipeline("MULTI", "SET k v", "EXEC"))
		require.Equal(t, "OK", c.args(args...))
		require.Equal(t, "OK", g.dial(0).do("SET "+args[len(args)-1]+" v"))
		require.Equal(t, []string{"OK", "QUEUED", "nil"}, c.pipeline("MULTI", "SET k v", "EXEC"))
	})
}

func TestLogsOfCommandsHideThePasswordOfTheSource(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, lagging)
		leader, follower := g.dial(g.leader()), g.dial(g.follower())
		require.Equal(t, "OK", leader.do("CONFIG SET slowlog-log-slower-than 0 commandlog-request-larger-than 0"))
		require.Equal(t, "OK", leader.do("CONFIG SET masterauth sesame"))
		require.Equal(t, "OK", follower.do("CONFIG SET masterauth sesame"))
		for _, log := range []string{"slow", "large-request"} {
			entries := leader.do("COMMANDLOG GET -1 " + log)
			require.Contains(t, entries, "masterauth")
			require.NotContains(t, entries, "sesame")
		}
	})
}
