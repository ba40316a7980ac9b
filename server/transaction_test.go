package server_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// script runs lines of the form "command => reply" one after the other.
func (c *conn) script(lines string) {
	c.t.Helper()
	for line := range strings.Lines(lines) {
		if command, want, ok := strings.Cut(strings.Trim(line, "\t\n"), " => "); ok {
			require.Equal(c.t, want, c.do(command), command)
		}
	}
}

// The replies are from Valkey 9.2.
func TestTransactionsAnswerAsRedisDoes(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		c.script(`
		EXEC => -ERR EXEC without MULTI
		DISCARD => -ERR DISCARD without MULTI
		UNWATCH => OK
		WATCH => -ERR wrong number of arguments for 'watch' command
		EXEC x => -ERR EXEC without MULTI

		MULTI => OK
		MULTI => -ERR Command 'multi' not allowed inside a transaction
		WATCH k => -ERR Command 'watch' not allowed inside a transaction
		CLIENT REPLY OFF => -ERR Command 'client|reply' not allowed inside a transaction
		EXEC => -EXECABORT Transaction discarded because of previous errors.

		MULTI => OK
		SET k v => QUEUED
		EXEC => [OK]

		MULTI => OK
		NOSUCH a => -ERR unknown command 'NOSUCH', with args beginning with: 'a' 
		SET k => -ERR wrong number of arguments for 'set' command
		SET k other => QUEUED
		EXEC => -EXECABORT Transaction discarded because of previous errors.
		GET k => "v"
		EXEC => -ERR EXEC without MULTI

		MULTI => OK
		SET k other => QUEUED
		EXEC x => -EXECABORT Transaction discarded because of: invalid check condition syntax
		EXEC => -ERR EXEC without MULTI
		MULTI => OK
		DISCARD x => -ERR wrong number of arguments for 'discard' command
		EXEC => -EXECABORT Transaction discarded because of previous errors.
		MULTI => OK
		ECHO => -ERR wrong number of arguments for 'echo' command
		EXEC => -EXECABORT Transaction discarded because of previous errors.
		MULTI => OK
		CLIENT NOSUCH => -ERR unknown subcommand 'NOSUCH'. Try CLIENT HELP.
		CLIENT ID x => -ERR wrong number of arguments for 'client|id' command
		EXEC => -EXECABORT Transaction discarded because of previous errors.

		MULTI => OK
		INCRBY k 1 => QUEUED
		PING => QUEUED
		ECHO hi => QUEUED
		GET k => QUEUED
		UNWATCH => QUEUED
		SELECT 0 => QUEUED
		CLIENT NO-EVICT ON => QUEUED
		EXEC => [-ERR value is not an integer or out of range PONG "hi" "v" OK OK OK]
		MULTI => OK
		PING => QUEUED
		EXEC => [PONG]
		MULTI => OK
		EXEC => []

		WATCH k => OK
		SET k w => OK
		MULTI => OK
		PING => QUEUED
		EXEC => nil
		MULTI => OK
		PING => QUEUED
		EXEC => [PONG]
		WATCH k => OK
		WATCH k => OK
		MULTI => OK
		SET k x => QUEUED
		EXEC => [OK]
		WATCH k => OK
		SET k y => OK
		UNWATCH => OK
		MULTI => OK
		SET k z => QUEUED
		EXEC => [OK]
		WATCH k => OK
		SET k y => OK
		MULTI => OK
		DISCARD => OK
		MULTI => OK
		GET k => QUEUED
		EXEC => ["y"]
		WATCH k => OK
		SET k z => OK
		EXEC => -ERR EXEC without MULTI
		MULTI => OK
		EXEC => nil

		MULTI => OK
		SET k nothing => QUEUED
		RESET => RESET
		EXEC => -ERR EXEC without MULTI
		GET k => "z"
		WATCH k => OK
		SET k y => OK
		RESET => RESET
		MULTI => OK
		GET k => QUEUED
		EXEC => ["y"]

		MULTI => OK
		DBSIZE => QUEUED
		EXEC => [1]
		MULTI => OK
		SCAN 0 => QUEUED
		SHUTDOWN => -ERR Command 'shutdown' not allowed inside a transaction
		DISKV.SESSION => -ERR Command 'diskv.session' not allowed inside a transaction
		DISKV.WATCH k => -ERR Command 'diskv.watch' not allowed inside a transaction
		EXEC => -EXECABORT Transaction discarded because of previous errors.
	`)
		require.Contains(t, c.text("CLIENT INFO"), "multi=-1 ")
		c.do("MULTI")
		c.do("GET k")
		require.Regexp(t, `flags=\w*x .* multi=1 `, g.dial(0).text("CLIENT LIST"))
		require.Equal(t, "OK", c.do("QUIT"))
		c.requireClosed()
	})
}

func TestAFailedTransactionOnTheWire(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		for version, want := range map[string]string{"2": "+QUEUED\r\n*-1\r\n", "3": "+QUEUED\r\n_\r\n"} {
			for _, line := range []string{"GET k", "PING"} { // with and without a command of the server itself
				raw := exchange(t, g.nodes[0].Addr(), line+"\r\nEXEC\r\n", len(want), "HELLO "+version+"\r\n", "WATCH k\r\n", "SET k v\r\n", "MULTI\r\n")
				require.Equal(t, want, raw)
			}
		}
		const want = "+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n$-1\r\n%7\r\n"
		raw := exchange(t, g.nodes[0].Addr(), "GET none\r\nHELLO 3\r\nGET none\r\nEXEC\r\n", len(want), "MULTI\r\n")
		require.Equal(t, want, raw, "the version changes where it is changed")
	})
}

func TestACommandOfTheServerLeavesTheNullsOfATransactionAlone(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		for line, null := range map[string]string{"GET none": "$-1", "LPOP none 2": "*-1", "BLPOP none 0": "*-1", "GEOPOS none a": "*1\r\n*-1"} {
			for _, other := range []string{"SELECT 1", "CLIENT SETNAME a"} {
				want := "*3\r\n+OK\r\n" + null + "\r\n:0\r\n"
				raw := exchange(t, g.nodes[0].Addr(), "EXEC\r\n", len(want), "MULTI\r\n", other+"\r\n", line+"\r\n", "DEL none\r\n")
				require.Equal(t, want, raw, line)
			}
		}
	})
}

func TestNullsFollowAChangeOfTheProtocolWithinATransaction(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		raw := lastWords(t, new(net.Dialer), startGroup(t, 1, overTCP).nodes[0].Addr(), []byte("MULTI\r\nHELLO 3\r\nLPOP none 2\r\nGET none\r\nEXEC\r\nQUIT\r\n"))
		require.Contains(t, raw, "\r\n_\r\n_\r\n+OK\r\n")
	})
}

func TestPipelinedTransactions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		c := g.dial(g.leader())
		var lines, want []string
		add := func(line, reply string) { lines, want = append(lines, line), append(want, reply) }
		for i := range 100 {
			add("SET before x", "OK")
			add("WATCH {n}", "OK")
			add("MULTI", "OK")
			add("INCR {n}", "QUEUED")
			add("INCR {n}", "QUEUED")
			add("EXEC", fmt.Sprintf("[%d %d]", 4*i+1, 4*i+2))
			add("MULTI", "OK")
			add("INCR {n}", "QUEUED")
			add("ECHO x", "QUEUED")
			add("INCR {n}", "QUEUED")
			add("EXEC", fmt.Sprintf("[%d %q %d]", 4*i+3, "x", 4*i+4))
			add("GET {n}", fmt.Sprintf("%q", fmt.Sprint(4*i+4)))
		}
		require.Equal(t, want, c.pipeline(lines...))
	})
}

// Followers redirect transactions, as in Redis Cluster, unless the members forward
// commands.
func TestTransactionsGoToTheLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		leader := g.leader()
		moved := "-MOVED 7629 " + g.nodes[leader].Addr()
		g.dial(g.follower()).script(`
		WATCH k => ` + moved + `
		MULTI => OK
		SET k v => ` + moved + `
		EXEC => -EXECABORT Transaction discarded because of previous errors.
		MULTI => OK
		PING => QUEUED
		EXEC => [PONG]
	`)
	})
}

// A new leader knows the changes since WATCH at the previous one.
func TestWatchOutlivesALeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, forwarding)
		leader := g.leader()
		c, other := g.dial((leader+1)%3), g.dial((leader+2)%3)
		begin := func(c *conn, key string) {
			c.script(`
			SET ` + key + ` 1 => OK
			WATCH ` + key + ` => OK
			MULTI => OK
			INCR ` + key + ` => QUEUED
			PING => QUEUED
			GET ` + key + ` => QUEUED
		`)
		}
		begin(c, "same")
		begin(other, "changed")
		require.Equal(t, "OK", g.dial(leader).do("SET changed 1"))
		g.stop(leader)
		g.leader()
		ask := g.dial((leader + 1) % 3)
		require.Eventually(t, inproc.BackOff(func() bool { return !strings.HasPrefix(ask.do("GET same"), "-") }), patience, 5*time.Millisecond)
		require.Equal(t, `[2 PONG "2"]`, c.do("EXEC"))
		require.Equal(t, "nil", other.do("EXEC"))
		begin(c, "same")
		require.Equal(t, `[2 PONG "2"]`, c.do("EXEC"))
	})
}

func TestTransactionsAreBounded(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, func(o *server.Options) { o.MaxValueBytes = 1 << 20 })
		c := g.dial(0)
		big := strings.Repeat("x", 1<<20)
		c.do("MULTI")
		require.Equal(t, "QUEUED", c.args("SET", "k", big))
		tooLarge := "-ERR a transaction can have 1572864 bytes at most: send fewer or smaller commands, or raise --max-value-bytes"
		require.Equal(t, tooLarge, c.args("SET", "k", big))
		require.Equal(t, "-EXECABORT Transaction discarded because of previous errors.", c.do("EXEC"))

		for i := range 40 {
			if reply := c.args("WATCH", fmt.Sprintf("{k}%d%s", i, big[:60_000])); reply != "OK" {
				require.Equal(t, tooLarge, reply)
				require.Greater(t, i, 20)
				return
			}
		}
		require.Fail(t, "what is watched is not bounded")
	})
}

func TestCommandsAndTransactionsMayBeLong(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		queue := func() {
			c.do("MULTI")
			replies := c.pipeline(slices.Repeat([]string{"INCR n"}, kv.MaxTransaction)...)
			require.Equal(t, []string{"QUEUED"}, slices.Compact(replies))
		}
		push := append([]string{"RPUSH", "list"}, slices.Repeat([]string{"x"}, kv.MaxFirstArgs)...)

		require.Equal(t, "131072", c.args(push...))
		queue()
		require.Equal(t, "QUEUED", c.do("INCR n"))
		require.True(t, strings.HasSuffix(c.do("EXEC"), " 16384 16385]"))
	})
}

// A key of another group aborts the transaction, as in Redis Cluster.
func TestATransactionAcrossGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		first := c.groups[0].dial(0)
		own, others := "", ""
		for i := 0; own == "" || others == ""; i++ {
			key := fmt.Sprintf("key%d", i)
			if first.do("SET "+key+" 1") == "OK" {
				own = key
			} else {
				others = key
			}
		}
		require.Equal(t, "OK", first.do("WATCH "+own))
		require.Equal(t, "OK", first.do("MULTI"))
		require.Equal(t, "QUEUED", first.do("INCR "+own))
		require.Regexp(t, "^-MOVED [0-9]+ unix:", first.do("INCR "+others))
		require.Equal(t, "-EXECABORT Transaction discarded because of previous errors.", first.do("EXEC"))

		// The shard leaves between WATCH and EXEC.
		slot := first.do("CLUSTER KEYSLOT " + own)
		require.Equal(t, "OK", first.do("WATCH "+own))
		require.Equal(t, "OK", first.do("MULTI"))
		require.Equal(t, "QUEUED", first.do("INCR "+own))
		c.change("MOVE " + slot + " 2")
		c.settle()
		require.Equal(t, "-MOVED "+slot+" "+c.groups[1].nodes[0].Addr(), first.do("EXEC"))
		require.Equal(t, "-ERR EXEC without MULTI", first.do("EXEC"))
		require.Equal(t, `"1"`, c.groups[1].dial(0).do("GET "+own))

		// The shard leaves and returns. EXEC fails, because the WATCH belongs to the
		// earlier stay.
		require.Equal(t, "OK", c.groups[1].dial(0).do("WATCH "+own))
		second := c.groups[1].dial(0)
		require.Equal(t, "OK", second.do("WATCH "+own))
		c.change("MOVE " + slot + " 1")
		c.settle()
		c.change("MOVE " + slot + " 2")
		c.settle()
		require.Equal(t, "OK", second.do("MULTI"))
		require.Equal(t, "QUEUED", second.do("INCR "+own))
		require.Equal(t, "nil", second.do("EXEC"))
	})
}

// A follower may lag. Its value could be older than the state that the leader watches.
func TestWatchedKeysAreReadFromTheLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		moved := "-MOVED 7629 " + g.nodes[g.leader()].Addr()
		require.Equal(t, "OK", g.dial(g.leader()).do("SET k v"))
		c := g.dial(g.follower())
		require.Equal(t, "OK", c.do("READONLY"))
		require.Eventually(t, func() bool { return c.do("GET k") == `"v"` }, patience, time.Millisecond)
		for _, line := range []string{"WATCH k", "DISKV.WATCH k", "DISKV.EXEC k 0 2 GET k"} {
			require.Equal(t, moved, c.do(line), line)
		}

		forwarded := steadyGroup(t, 3, forwarding)
		c = forwarded.dial(forwarded.follower())
		c.script(`
		READONLY => OK
		SET k v => OK
		WATCH k => OK
		GET k => "v"
		MULTI => OK
		GET k => QUEUED
		EXEC => ["v"]
	`)
	})
}

// The replies exceed the limit for one batch.
func TestTransactionsWithLongReplies(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		value := strings.Repeat("x", 1<<20)
		require.Equal(t, "OK", g.dial(g.leader()).args("SET", "k", value))
		for _, at := range []int{g.leader(), g.follower()} {
			for _, tracking := range []bool{false, true} {
				c := g.dial(at)
				c.do("HELLO 3")
				if tracking {
					c.do("CLIENT TRACKING ON OPTIN")
				}
				for _, lines := range [][]string{
					{"MULTI", "PING"}, {"MULTI", "DEL none{k}"}, {"WATCH k", "MULTI"}, {"WATCH k", "MULTI", "PING"},
				} {
					before := len(lines) - 1
					lines := append(slices.Clone(lines), slices.Repeat([]string{"GET k"}, 7)...)
					require.Len(t, c.pipeline(lines...), len(lines))
					require.NoError(t, c.Send("EXEC"))
					v, err := c.Receive()
					require.NoError(t, err)
					require.GreaterOrEqual(t, len(v.Elems), 7, "%v", lines[:before])
					for _, e := range v.Elems[len(v.Elems)-7:] {
						require.Len(t, e.Str, len(value))
					}
					require.Equal(t, "PONG", c.do("PING"))
				}
			}
		}
	})
}

// The command cannot be queued, so the transaction executes nothing.
func TestCommandTooLargeAbortsTransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, func(o *server.Options) { o.MaxValueBytes = 1 << 20 })
		c := g.dial(0)
		require.Equal(t, "OK", c.do("MULTI"))
		require.Equal(t, "QUEUED", c.do("SET k v"))
		require.Contains(t, c.args("SET", "k", strings.Repeat("x", 2<<20)), "--max-value-bytes")
		require.Equal(t, "-EXECABORT Transaction discarded because of previous errors.", c.do("EXEC"))
		require.Equal(t, "nil", c.do("GET k"))
	})
}

// The limit includes replies of commands that the member answers itself.
func TestRepliesOfATransactionAreBounded(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		for range 20 {
			require.Equal(t, "OK", g.dial(0).do("CLIENT SETNAME "+strings.Repeat("x", 1000)))
		}
		each := len(c.text("CLIENT LIST"))
		lines := slices.Repeat([]string{"CLIENT LIST"}, 80<<20/each)
		require.Equal(t, "OK", c.do("MULTI"))
		c.pipeline(lines...)
		require.NoError(t, c.Send("EXEC"))
		all, err := c.Receive()
		require.NoError(t, err)
		require.Len(t, all.Elems, len(lines))
		require.Less(t, len(resp.AppendValue(nil, all)), 65<<20)
		require.Contains(t, show(all.Elems[len(lines)-1]), "-ERR executed; its reply was dropped")
		require.Equal(t, "PONG", c.do("PING"))
	})
}

// A command with too many arguments cannot be queued. A transaction that exceeds the
// time limit as a whole changes nothing.
func TestExceededBudgetAbortsTransaction(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 1 << 30 })
		c := g.dial(0)
		require.Equal(t, "OK", c.do("CONFIG SET command-time-limit 100"))
		require.Equal(t, "OK", c.do("MULTI"))
		require.Equal(t, "QUEUED", c.do("INCR k"))
		require.Contains(t, c.args(append([]string{"MGET"}, slices.Repeat([]string{"k"}, 1<<20)...)...), "(--max-memory)")
		require.Equal(t, "-EXECABORT Transaction discarded because of previous errors.", c.do("EXEC"))

		require.Equal(t, "OK", c.do("MULTI"))
		require.Equal(t, "QUEUED", c.do("INCR k"))
		for i := range 10 {
			require.Equal(t, "QUEUED", c.do(fmt.Sprintf("SETRANGE {k}%d 8388607 x", i)))
		}
		require.Contains(t, c.do("EXEC"), "-ERR not executed")
		require.Equal(t, "nil", c.do("GET k"))
	})
}

func TestAPlainGroupTakesAnyKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, func(o *server.Options) { o.Forward = true })
		g.dial(g.follower()).script(`
		MSET a 1 b 2 => OK
		WATCH a b => OK
		WATCH c => OK
		MULTI => OK
		RENAME a c => QUEUED
		EVAL return(redis.call('incr',KEYS[2])) 2 c b => QUEUED
		EXEC => [OK 3]
		WATCH a b => OK
		DEL c b => 2
		MULTI => OK
		SET d 1 => QUEUED
		EXEC => nil`)
	})
}

func TestExecOfASubscriberIsDiscarded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).subscriber(0, "SUBSCRIBE news")
		require.Contains(t, c.do("EXEC"), "-EXECABORT Transaction discarded because of: Can't execute 'exec'")
	})
}

func TestExecRefusesAMessageBehindAChangeOfItsSubscription(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		for _, test := range []struct {
			before, queued string
			refused        bool
		}{
			{"PING", "SUBSCRIBE a b; PUBLISH b m", true},
			{"PING", "PSUBSCRIBE n*; PUBLISH news m", true},
			{"PING", "SUBSCRIBE a; EVAL return 0", true},
			{"SUBSCRIBE a", "UNSUBSCRIBE a; PUBLISH a m", true},
			{"SUBSCRIBE a", "UNSUBSCRIBE; PUBLISH a m", true},
			{"PSUBSCRIBE n*", "PUNSUBSCRIBE; PUBLISH news m", true},
			{"SSUBSCRIBE a", "SUNSUBSCRIBE a; SPUBLISH a m", true},
			{"CONFIG SET notify-keyspace-events KEA", "SUBSCRIBE __keyspace@0__:k; SET k v", true},
			{"CONFIG SET notify-keyspace-events KEA", "PSUBSCRIBE *:k; SET k v", true},
			{"CONFIG SET notify-keyspace-events Em", "SUBSCRIBE __keyevent@0__:keymiss; GET k", true},

			{"PING", "PUBLISH a m; SUBSCRIBE a", false},
			{"PING", "SUBSCRIBE a; PSUBSCRIBE n*; PUBLISH b m; SPUBLISH a m; SET k v; EVAL_RO return 0", false},
			{"PING", "SUBSCRIBE a; UNSUBSCRIBE a; PUBLISH a m", false},
			{"PING", "UNSUBSCRIBE; PUBLISH a m; EVAL return 0", false},
			{"PING", "SSUBSCRIBE a; SPUBLISH a m", false},
			{"PING", "PSUBSCRIBE *; SET k v", false},
			{"SUBSCRIBE a", "SUBSCRIBE a; PUBLISH a m", false},
			{"CONFIG SET notify-keyspace-events KEA", "SUBSCRIBE a; PSUBSCRIBE n*; SET k v", false},
			{"CONFIG SET notify-keyspace-events KEA", "SUBSCRIBE __keyspace@0__:k; GET k; PUBLISH b m", false},
		} {
			admin, c := g.dial(0), g.dial(0)
			admin.do("DEL ran")
			require.Equal(t, "OK", admin.args("CONFIG", "SET", "notify-keyspace-events", ""))
			c.do("HELLO 3")
			c.do(test.before)
			c.pipeline(strings.Split("MULTI; SET ran 1; "+test.queued, "; ")...)
			reply := c.do("EXEC")
			require.Equal(t, test.refused, strings.HasPrefix(reply, "-EXECABORT"), "%s: %s", test.queued, reply)
			require.Equal(t, test.refused, strings.Contains(reply, "before MULTI"), test.queued)
			require.Equal(t, test.refused, admin.do("EXISTS ran") == "0", test.queued)
			c.Close()
		}
	})
}
