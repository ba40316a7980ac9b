package server_test

import (
	"bufio"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
)

// answering starts a server that writes the result of answer for each command. It returns its address, and a function that stops it.
func answering(t *testing.T, answer func(line string) string) (addr string, stop func()) {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
			go func() {
				in := resp.NewCommandReader(bufio.NewReader(conn), resp.Options{})
				for args, err := in.ReadCommand(); err == nil; args, err = in.ReadCommand() {
					_, _ = conn.Write([]byte(answer(strings.Trim(fmt.Sprintf("%s", args), "[]"))))
				}
			}()
		}
	}()
	stop = func() {
		_ = l.Close()
		<-stopped
	}
	t.Cleanup(stop)
	return l.Addr().String(), stop
}

// answerAsSource is the part of a Redis without keys, which stands at a position.
func answerAsSource(line string, at backlog.Position, info string) string {
	switch name, _, _ := strings.Cut(line, " "); {
	case name == "INFO":
		return string(resp.AppendBulkString(nil, info))
	case line == "PSYNC ? -1":
		return fmt.Sprintf("+FULLRESYNC %v %d\r\n$18\r\nREDIS0009\xff%s", at.ID, at.Offset, strings.Repeat("\x00", 8))
	case name == "PSYNC":
		return "+CONTINUE\r\n"
	case name == "REPLCONF" && !strings.Contains(line, "ACK"):
		return "+OK\r\n"
	}
	return ""
}

func TestMoveFollowsAFailoverAndTakesOverTheHistory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		end := backlog.Position{ID: backlog.ID{7}, Offset: 1000}
		source := func(line string) string { return answerAsSource(line, end, "") }
		first, _ := answering(t, source)
		second, _ := answering(t, source)
		var primary atomic.Value
		primary.Store(first)
		sentinel, _ := answering(t, func(string) string {
			return string(resp.AppendStrings(resp.AppendArray(nil, 2), strings.Split(primary.Load().(string), ":")...))
		})
		g := steadyGroup(t, 3, withSentinel)
		at := g.follower()
		c, events := g.dial(at), dial(t, g.opts[at].SentinelListen)
		edit := func(e switchover.Edit) string { return c.args("DISKV.MIGRATE", string(e.Append(nil))) }
		words := func(addr string) string { return strings.Replace(addr, ":", " ", 1) }
		psync := func() string {
			server := g.dial(at)
			require.Equal(t, "OK", server.do("REPLCONF listening-port 6379 capa psync2"))
			return server.do(fmt.Sprintf("PSYNC %v %d", end.ID, end.Offset+1))
		}
		awaitEvent := func(text string) {
			for heard := ""; !strings.Contains(heard, text); { // the election may have caused others
				heard = events.next()
			}
		}
		c.eventually("DISKV.MIGRATE", "\\x00", true) // the member has the feature level
		events.do("SUBSCRIBE +switch-master")
		require.Equal(t, "OK", c.do("CONFIG SET slowlog-log-slower-than 0"))

		require.Equal(t, "OK", edit(switchover.Edit{Phase: switchover.Following, Source: first, Notes: "sesame", Sentinels: switchover.Sentinels{Master: "m", Addresses: sentinel}}))
		require.NotContains(t, c.do("SLOWLOG GET 100"), "sesame")
		awaitEvent(words(first) + `"]`)
		awaitInfo(c, "source_state:streaming")
		primary.Store(second)
		awaitEvent("mymaster " + words(first) + " " + words(second))
		require.Contains(t, c.do("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"), strings.Split(second, ":")[1])

		require.Equal(t, "OK", edit(switchover.Edit{Version: 1, Phase: switchover.Switching, Source: second}))
		awaitInfo(c, "migration_phase:switching")
		require.Contains(t, psync(), "-NOMASTERLINK")
		require.Equal(t, "OK", edit(switchover.Edit{Version: 2, Phase: switchover.Switched, At: end}))
		awaitEvent("mymaster " + words(second) + " ")
		require.Contains(t, psync(), "CONTINUE")
		require.Contains(t, c.do("DISKV.SWITCHOVER returning x"), "-NOPERM")
	})
}

func TestStandbyLearnsMembersThatJoinLater(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		end := backlog.Position{ID: backlog.ID{7}, Offset: 1000}
		joined, _ := answering(t, func(line string) string {
			if line == "DISKV.ROUTES IDENTITY" {
				return string(resp.AppendStrings(resp.AppendArray(nil, 2), "cluster_id", "c"))
			}
			return answerAsSource(line, end, "cluster_id:c\r\n")
		})
		polls := make(chan struct{}, 100)
		named, stop := answering(t, func(line string) string {
			if strings.HasPrefix(line, "INFO replication") {
				polls <- struct{}{}
				return answerAsSource(line, end, "cluster_id:c\r\npeer1:address="+joined+",connected=1\r\n")
			}
			return answerAsSource(line, end, "cluster_id:c\r\n")
		})
		c := startGroup(t, 1).dial(0)
		require.Equal(t, "OK", c.do("REPLICAOF "+strings.Replace(named, ":", " ", 1)))
		<-polls
		<-polls // the standby has read the first reply
		stop()
		awaitInfo(c, "source_partial_syncs:1")
	})
}

func TestAMemberTriesASourceWithoutACopy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var refusal atomic.Value
		refusal.Store("-ERR PSYNC FAILOVER can't be sent to a master.\r\n")
		source, stop := answering(t, func(line string) string {
			replies := map[string]string{
				"AUTH right": "+OK\r\n", "AUTH wrong": "-WRONGPASS no\r\n", "AUTH secret": "-ERR unknown command 'AUTH' 'secret'\r\n",
				"INFO server": "$8\r\nrun_id:r\r\n", "REPLCONF odd": "-ERR syntax error\r\n", "PSYNC ? -1 FAILOVER": refusal.Load().(string),
			}
			assert.Contains(t, replies, line)
			return replies[line]
		})
		sentinel, _ := answering(t, func(string) string { return "*2\r\n$1\r\nh\r\n$1\r\n1\r\n" })
		g := steadyGroup(t, 3)
		c := g.dial(g.follower())
		c.eventually("DISKV.MIGRATE", "\\x00", true)
		try := func(password string) string {
			start := switchover.Edit{Source: source, Login: upstream.Login{Password: password}, Sentinels: switchover.Sentinels{Master: "m", Addresses: sentinel}}
			return c.args("DISKV.MIGRATE", "TRY", string(start.Append(nil)))
		}
		require.Equal(t, "OK", c.do("CONFIG SET slowlog-log-slower-than 0"))
		require.Equal(t, `["r" "" "h:1"]`, try("right"))
		require.Equal(t, `["" "the login failed: WRONGPASS no" "h:1"]`, try("wrong"))
		require.NotContains(t, try("secret")+c.do("SLOWLOG GET 100"), "secret")
		refusal.Store("-NOPERM no psync\r\n")
		require.Equal(t, `["r" "NOPERM no psync" "h:1"]`, try("right"))
		stop()
		require.Contains(t, try("right"), "refused")
		require.NotContains(t, c.text("INFO replication"), "source_state")
		require.Contains(t, c.do("DISKV.MIGRATE TRY x"), "-ERR decode")

		require.Equal(t, "OK", c.do("ACL SETUSER ada on >pw +@all -replicaof"))
		require.Equal(t, "OK", c.do("AUTH ada pw"))
		require.Regexp(t, "^-NOPERM .*'replicaof'", try("right"))
		require.Regexp(t, "^-NOPERM .*'replicaof'", c.do("DISKV.MIGRATE"), "the state has the password of the source")
	})
}
