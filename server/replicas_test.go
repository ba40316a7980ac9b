package server_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/server/transport"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// feedConn is a connection that acts as a replica.
type feedConn struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader

	id     string
	offset int
}

// dialFeed connects to a member, and sends commands that it must accept.
func (g *group) dialFeed(t *testing.T, member int, greeting ...string) *feedConn {
	t.Helper()
	network, address, err := transport.ParseAddress(g.nodes[member].Addr())
	require.NoError(t, err)
	c, err := sockets.Dial(network, address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	require.NoError(t, c.SetDeadline(time.Now().Add(patience)))
	f := &feedConn{t: t, conn: c, in: bufio.NewReader(c)}
	for _, line := range greeting {
		require.Equal(t, "+OK", f.ask(line))
	}
	return f
}

func (f *feedConn) send(line string) {
	_, err := io.WriteString(f.conn, line+"\r\n")
	require.NoError(f.t, err)
}

// ask sends a command until the member has no passing reason to refuse it.
func (f *feedConn) ask(line string) (reply string) {
	for reply = "; try again"; strings.HasSuffix(reply, "; try again"); reply = f.line() {
		f.send(line)
	}
	return reply
}

func (f *feedConn) line() (line string) {
	for line == "" {
		text, err := f.in.ReadString('\n')
		require.NoError(f.t, err)
		line = strings.TrimRight(text, "\r\n")
	}
	return line
}

// fullCopy asks for a full copy, and describes it like file.
func (f *feedConn) fullCopy() string {
	_, err := fmt.Sscanf(f.ask("PSYNC ? -1"), "+FULLRESYNC %s %d", &f.id, &f.offset)
	require.NoError(f.t, err)
	return f.file(f.line())
}

// file reads a file after its head, and returns its magic, its libraries and its keys.
func (f *feedConn) file(head string) string {
	content := f.bulk(head)
	words := []string{string(content[:9])}
	require.NoError(f.t, rdb.ReadFile(bufio.NewReader(bytes.NewReader(content)), func(r *rdb.Record) error {
		if r.Type == rdb.RecordFunction {
			words = append(words, "library")
		} else if r.Type == rdb.RecordValue && r.Last {
			words = append(words, fmt.Sprintf("%d/%s", r.DB, r.Key))
		}
		return nil
	}))
	return strings.Join(words, " ")
}

func (f *feedConn) bulk(head string) []byte {
	size, err := strconv.Atoi(strings.TrimPrefix(head, "$"))
	require.NoError(f.t, err)
	content := make([]byte, size)
	_, err = io.ReadFull(f.in, content)
	require.NoError(f.t, err)
	return content
}

// continueFrom asks for the feed after the position of another connection, and returns the status.
func (f *feedConn) continueFrom(old *feedConn) string {
	f.id, f.offset = old.id, old.offset
	return f.ask(fmt.Sprint("PSYNC ", f.id, " ", f.offset+1))
}

// next returns the next command besides PING.
func (f *feedConn) next() string {
	for {
		n, err := strconv.Atoi(strings.TrimPrefix(f.line(), "*"))
		require.NoError(f.t, err)
		var words [][]byte
		for range n {
			words = append(words, f.bulk(f.line()))
		}
		_, _ = f.in.Discard(2)
		f.offset += len(resp.AppendCommand(nil, words...))
		if string(words[0]) != "PING" {
			return string(bytes.Join(words, []byte(" ")))
		}
	}
}

// rest returns all bytes until the member closes the connection.
func (f *feedConn) rest() string {
	b, err := io.ReadAll(f.in)
	require.NoError(f.t, err)
	return string(b)
}

func TestAReplicaContinuesAtEveryMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, func(o *server.Options) { o.Replica.IdleTime = time.Hour }) // the log stays
		require.Equal(t, "OK", g.dialLeader().do("SET old v"))
		f := g.dialFeed(t, g.follower())
		require.Equal(t, "REDIS0009 0/old", f.fullCopy())
		first := *f

		for i := range g.nodes {
			require.Equal(t, strconv.Itoa(i+1), g.dialLeader().do("INCR n"))
			next := g.dialFeed(t, i, "REPLCONF capa eof capa psync2")
			require.Equal(t, "+CONTINUE "+f.id, next.continueFrom(f))
			require.Equal(t, fmt.Sprint("SET n ", i+1), next.next())
			f = next
		}

		// The replay of the log fills the backlog again.
		restarted := g.follower()
		g.stop(restarted)
		g.start(restarted)
		g.awaitReady()
		f = g.dialFeed(t, restarted)
		require.Equal(t, "+CONTINUE", f.continueFrom(&first))
		require.Equal(t, "SET n 1", f.next())

		first.offset += 1 << 20
		require.Contains(t, g.dialFeed(t, restarted).continueFrom(&first), "+FULLRESYNC "+f.id)
	})
}

func TestInfoAndRoleShowReplicas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c := g.dialLeader()
		require.Contains(t, c.text("INFO replication"), "repl_backlog_active:0")
		f := g.dialFeed(t, 0, "REPLCONF listening-port 6380 ip-address standby.example")
		f.fullCopy()
		require.Equal(t, "OK", c.do("SET k v"))
		require.Equal(t, "SET k v", f.next())
		f.send(fmt.Sprint("REPLCONF ACK ", f.offset, " FACK 0"))
		line := fmt.Sprintf("feed_replica0:ip=standby.example,port=6380,state=online,offset=%d,", f.offset)
		require.Eventually(t, inproc.BackOff(func() bool { return strings.Contains(c.text("INFO replication"), line) }), patience, time.Millisecond)

		info := c.text("INFO")
		for _, field := range []string{"master_replid:" + f.id, "connected_slaves:0", "repl_backlog_active:1", "sync_full:1"} {
			require.Contains(t, info, field+"\r\n")
		}
		require.Contains(t, c.do("ROLE"), fmt.Sprintf(`[["standby.example" "6380" "%d"]]`, f.offset))
		require.Contains(t, c.text("CLIENT LIST TYPE replica"), "flags=S")
		require.Equal(t, "1", c.do("CLIENT KILL TYPE replica"))
		require.Eventually(t, inproc.BackOff(func() bool { return strings.Contains(c.text("INFO replication"), "feed_replicas:0") }), patience, time.Millisecond)
	})
}

func TestACopyAloneLeavesTheFeedOff(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		c := g.dialLeader()
		require.Equal(t, `"l"`, c.args("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)"))
		require.Equal(t, "1", c.do("HSETEX h EX 1000 FIELDS 1 f v"))
		for options, want := range map[string]string{
			"capa eof":                  "REDIS0012 library 0/h",
			"version 9.0.0":             "VALKEY080 library 0/h",
			"rdb-filter-only functions": "REDIS0010 library",
		} {
			f := g.dialFeed(t, g.follower(), "REPLCONF rdb-only 1 "+options)
			require.Equal(t, want, f.file(f.ask("SYNC")))
			require.Empty(t, f.rest())
		}
		require.Contains(t, c.text("INFO replication"), "repl_backlog_active:0")
	})
}

func TestAReplicaWithoutDatesOfFieldsNeverMissesOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c, old := g.dialLeader(), g.dialFeed(t, 0)
		old.fullCopy()
		require.Equal(t, "1", c.do("HSETEX h EX 1000 FIELDS 1 f v"))
		require.NotContains(t, old.rest(), "HSET")
		g.awaitLog(0, "lacks hash fields that expire")

		again := g.dialFeed(t, 0)
		require.Contains(t, again.continueFrom(old), `-NOMASTERLINK hash "h" in database 0 cannot go to the dialect redis-7.0, which lacks hash fields that expire`)
		require.Equal(t, "OK", c.do("CONFIG SET rdb-dialect redis-7.4"))
		require.Equal(t, "+CONTINUE", again.continueFrom(old))
		require.Equal(t, []string{"MULTI", "HSET h f v"}, []string{again.next(), again.next()})
	})
}

func TestASlowReplicaIsDropped(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c := g.dialLeader()
		require.Equal(t, "OK", c.args("CONFIG", "SET", "repl-backlog-size", "1mb", "client-output-buffer-limit", "replica 2mb 0 0"))
		slow, prompt := g.dialFeed(t, 0), g.dialFeed(t, 0)
		slow.fullCopy()
		prompt.fullCopy()
		value := strings.Repeat("v", 256<<10)
		for range 24 {
			require.Equal(t, "OK", c.args("SET", "k", value))
			require.Len(t, prompt.next(), len("SET k ")+len(value))
		}
		g.awaitLog(0, "too far behind")
		require.Less(t, len(slow.rest()), 4<<20)
		require.Contains(t, g.dialFeed(t, 0).continueFrom(slow), "+FULLRESYNC")
	})
}

func TestRefusalsOfReplicas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c := g.dialLeader()
		for line, want := range map[string]string{
			"REPLCONF capa":                 "-ERR syntax error",
			"REPLCONF colour red":           "-ERR Unrecognized REPLCONF option: colour",
			"REPLCONF listening-port 70000": "-ERR value is not an integer",
			"REPLCONF ip-address a,port=1":  "-ERR REPLCONF ip-address",
			"REPLCONF version nine":         "-ERR Unrecognized version",
			"REPLCONF rdb-filter-only keys": "-ERR Unsupported rdb-filter-only",
			"PSYNC ? x":                     "-ERR value is not an integer",
			"PSYNC ? 1 FAILOVER":            "-ERR PSYNC FAILOVER",
		} {
			require.Contains(t, c.do(line), want)
		}
		require.Equal(t, "OK", c.do("ACL SETUSER app on >secret ~* +@all -@dangerous"))
		require.Equal(t, "OK", c.do("ACL SETUSER standby on >secret +psync +replconf +ping"))
		for _, line := range []string{"SYNC", "PSYNC ? -1", "REPLCONF capa eof", "DISKV.FEED x"} {
			require.Contains(t, g.dialFeed(t, 0, "AUTH app secret").ask(line), "-NOPERM")
		}
		require.Contains(t, c.text("INFO replication"), "repl_backlog_active:0")
		require.Equal(t, "REDIS0009", g.dialFeed(t, 0, "AUTH standby secret").fullCopy())
	})
}

func TestMetricsShowTheSlowestReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		metric := func(name string) int {
			_, metrics := g.get(0, "/metrics")
			_, rest, _ := strings.Cut(metrics, "\ndiskv_feed_"+name+" ")
			n, err := strconv.Atoi(strings.Fields(rest)[0])
			require.NoError(t, err)
			return n
		}
		require.Equal(t, []int{0, 0}, []int{metric("replicas"), metric("lag_bytes")})
		fast, slow, c := g.dialFeed(t, 0), g.dialFeed(t, 0), g.dial(0)
		fast.fullCopy()
		slow.fullCopy()
		acknowledge := func(f *feedConn, key string) {
			for command := ""; !strings.HasPrefix(command, "SET "+key); {
				command = f.next()
			}
			f.send(fmt.Sprint("REPLCONF ACK ", f.offset))
			awaitInfo(c, fmt.Sprintf("offset=%d,", f.offset))
		}
		const large = 100_000
		require.Equal(t, []string{"OK", "OK"}, c.pipeline("SET small v", "SET large "+strings.Repeat("v", large)))
		acknowledge(fast, "large")
		acknowledge(slow, "small")
		require.Equal(t, 2, metric("replicas"))
		require.Greater(t, metric("lag_bytes"), large)
		acknowledge(slow, "large")
		require.Eventually(t, inproc.BackOff(func() bool { return metric("lag_bytes") < large }), patience, 5*time.Millisecond)
	})
}
