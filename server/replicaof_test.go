package server_test

import (
	"bufio"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// scriptedSource is a Redis whose test plays its part of the replication. It refuses INFO.
type scriptedSource struct {
	t        *testing.T
	listener net.Listener
	conn     net.Conn
	in       *resp.CommandReader
	offset   int
	texts    map[string]string // replies by command, in place of the usual ones
}

func newScriptedSource(t *testing.T) *scriptedSource {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return &scriptedSource{t: t, listener: l}
}

func (s *scriptedSource) replicaOf() string {
	return "REPLICAOF " + strings.Replace(s.listener.Addr().String(), ":", " ", 1)
}

// accept answers the next connection up to PSYNC, and returns its commands.
func (s *scriptedSource) accept() []string {
	s.t.Helper()
	return s.acceptUntil("PSYNC")
}

// acceptUntil is accept up to a command that has a text, or to PSYNC.
func (s *scriptedSource) acceptUntil(last string) (commands []string) {
	s.t.Helper()
	conn, err := s.listener.Accept()
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close() })
	require.NoError(s.t, conn.SetDeadline(time.Now().Add(patience)))
	s.conn, s.in = conn, resp.NewCommandReader(bufio.NewReader(conn), resp.Options{})
	for {
		commands = append(commands, s.next())
		name, _, _ := strings.Cut(commands[len(commands)-1], " ")
		if text, ok := s.texts[name]; ok {
			s.write(string(resp.AppendBulkString(nil, text)))
			if name == last {
				return commands
			}
			continue
		}
		switch name {
		case "PSYNC":
			return commands
		case "INFO":
			s.write("-NOPERM no INFO\r\n")
		default:
			s.write("+OK\r\n")
		}
	}
}

func (s *scriptedSource) next() string {
	s.t.Helper()
	args, err := s.in.ReadCommand()
	require.NoError(s.t, err)
	return strings.Trim(fmt.Sprintf("%s", args), "[]")
}

func (s *scriptedSource) write(text string) {
	s.t.Helper()
	_, err := s.conn.Write([]byte(text))
	require.NoError(s.t, err)
}

// copy answers PSYNC with an RDB of these records, which a mark ends.
func (s *scriptedSource) copy(records string) { s.copyOf("id", records) }

// copyOf is copy for a replication id.
func (s *scriptedSource) copyOf(id, records string) {
	mark := strings.Repeat("m", 40)
	s.offset = 1000
	s.write("\n+FULLRESYNC " + id + " 1000\r\n\n\n$EOF:" + mark + "\r\nREDIS0009" + records + "\xff" + strings.Repeat("\x00", 8) + mark)
}

// stream sends commands.
func (s *scriptedSource) stream(lines ...string) {
	var b []byte
	for _, line := range lines {
		words := strings.Fields(line)
		b = resp.AppendStrings(resp.AppendArray(b, len(words)), words...)
	}
	s.offset += len(b)
	s.write(string(b))
}

// wait is WAIT: it returns when the group has acknowledged the whole stream.
func (s *scriptedSource) wait() {
	s.t.Helper()
	s.stream("REPLCONF GETACK *")
	for ack := ""; !strings.HasPrefix(ack, fmt.Sprint("REPLCONF ACK ", s.offset, " ")); {
		ack = s.next()
	}
}

// awaitInfo waits until INFO replication has a text, and returns the section.
func awaitInfo(c *conn, text string) (info string) {
	c.t.Helper()
	require.Eventually(c.t, inproc.BackOff(func() bool {
		info = c.text("INFO replication")
		return strings.Contains(info, text)
	}), patience, 5*time.Millisecond, text)
	return info
}

// pushed returns the next message that no command has asked for.
func pushed(c *conn) string {
	c.t.Helper()
	require.NoError(c.t, c.SendRaw("", 1))
	return c.receive()
}

func TestReplicaOfAtAFollower(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g, source := steadyGroup(t, 3, func(o *server.Options) { o.Forward = true }), newScriptedSource(t)
		at := g.follower()
		c, leader, subscriber, monitor := g.dial(at), g.dial(g.leader()), g.dial(at), g.dial(at)
		subscriber.do("SUBSCRIBE news")
		monitor.do("MONITOR")
		for _, member := range []*conn{c, leader} {
			require.Equal(t, "OK", member.do("CONFIG SET slowlog-log-slower-than 0"))
			require.Equal(t, "OK", member.do("CONFIG SET masteruser mover masterauth hunter2"))
		}
		require.Equal(t, "OK", c.do("SET old 1"))
		require.Equal(t, "OK", c.do(source.replicaOf()))
		require.Equal(t, "OK Already connected to specified master", leader.do(source.replicaOf()))
		require.Contains(t, c.do("SET old 2"), "-READONLY ")

		require.Equal(t, []string{"AUTH mover hunter2", "INFO", "REPLCONF capa eof capa psync2", "REPLCONF version 9.2.0", "PSYNC ? -1"}, source.accept())
		source.copy("\x00\x01n\x011")
		source.stream("PING", "MULTI", "INCR n", "PUBLISH news hello", "EXEC")
		source.wait()
		require.Equal(t, `[nil "2"]`, c.do("MGET old n"))
		require.Equal(t, `["message" "news" "hello"]`, pushed(subscriber))
		awaitInfo(c, fmt.Sprintf("slave_repl_offset:%d\r\n", source.offset))
		require.Regexp(t, fmt.Sprintf(`^\["slave" "127.0.0.1" \d+ "connected" %d\]$`, source.offset), c.do("ROLE"))
		require.Contains(t, c.do("CONFIG GET replicaof"), "127.0.0.1 ")
		require.Contains(t, c.args("CONFIG", "SET", "replicaof", ""), "send the command REPLICAOF NO ONE")
		_, metrics := g.get(at, "/metrics")
		require.Contains(t, metrics, "diskv_source_link_up 1")
		var received int
		for i := range g.nodes {
			_, count, _ := strings.Cut(g.dial(i).text("INFO stats"), "total_net_repl_input_bytes:")
			n, err := strconv.Atoi(strings.Fields(count)[0])
			require.NoError(t, err)
			received += n
		}
		const aroundTheStream = 134 // the reply to PSYNC, and the copy with its marks
		require.Equal(t, aroundTheStream+source.offset-1000, received)

		require.NoError(t, source.conn.Close())
		require.Contains(t, source.accept(), fmt.Sprint("PSYNC id ", source.offset+1))
		source.write("+CONTINUE next\r\n")
		source.stream("INCR n")
		stopsAt := source.offset
		source.stream("TS.ADD private $ 1", "INCR n")
		info := awaitInfo(c, "source_state:stopped")
		require.Contains(t, info, fmt.Sprintf(`at offset %d of the stream, diskv lacks the command TS.ADD "private"`, stopsAt))
		require.Equal(t, `"3"`, c.do("GET n"))
		g.awaitLog(at, "TS.ADD")
		require.Eventually(t, func() bool {
			_, page := g.get(at, "/cluster.json")
			require.NotContains(t, page, "private")
			return strings.Contains(page, "The import has stopped") && strings.Contains(page, "TS.ADD")
		}, patience, 50*time.Millisecond)

		require.Equal(t, "OK", c.do(source.replicaOf()))
		require.Contains(t, source.accept(), "PSYNC ? -1")
		source.copy("\x00\x01k\x01v\x63\x01x")
		awaitInfo(c, "in the full copy")
		require.Equal(t, "OK", c.do("SLAVEOF NO ONE"))
		require.Equal(t, "[\"3\" nil]", c.do("MGET n k"))
		require.Equal(t, "4", c.do("INCR n"))

		shown := c.do("CONFIG GET *auth") + c.do("SLOWLOG GET 1000") + leader.do("SLOWLOG GET 1000") + c.text("INFO everything")
		for line := ""; !strings.Contains(line, `"INCR" "n"`); shown += line {
			line = pushed(monitor)
		}
		for _, log := range g.logs {
			shown += log.String()
		}
		require.NotContains(t, shown, "hunter2")
	})
}

func TestFullCopyInvalidatesTrackedKeysWhenItBecomesVisible(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g, source := steadyGroup(t, 3, forwarding), newScriptedSource(t)
		c := g.dial(g.leader())
		require.Equal(t, []string{"OK", "OK"}, c.pipeline("SET k old", source.replicaOf()))
		awaitInfo(g.dial(g.follower()), "source_state:connecting") // it has applied the SET
		caches := []*conn{g.tracked(g.leader(), ""), g.tracked(g.follower(), ""), g.tracked(g.follower(), "BCAST")}
		source.accept()
		file := "REDIS0009\x00\x01k\x03new\xff" + strings.Repeat("\x00", 8)
		source.write(fmt.Sprintf("+FULLRESYNC id 1000\r\n$%d\r\n%s", len(file), file[:len(file)-9]))
		awaitInfo(c, "source_state:copying")
		for _, cache := range caches {
			require.Equal(t, `"old"`, cache.do("GET k"))
		}
		source.write(file[len(file)-9:])
		for i, cache := range caches {
			cache.awaitPush(">invalidate " + []string{`["k"]`, `["k"]`, "nil"}[i])
			require.Equal(t, `"new"`, cache.do("GET k"))
		}
	})
}

func TestReplicaOfRefusals(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		require.Equal(t, "OK", c.do("REPLICAOF no one"))
		require.Equal(t, "-ERR Invalid master port", c.do("REPLICAOF localhost 70000"))
		require.Contains(t, c.do("REPLICAOF redis://localhost 6379"), "without a scheme")
		source := newScriptedSource(t)
		for _, line := range []string{"DISKV.FOLLOW " + source.listener.Addr().String(), "DISKV.SOURCELOGIN USER u"} {
			require.Contains(t, c.do(line), "member", line)
		}
		require.Equal(t, "OK", c.do("ACL SETUSER default -replicaof"))
		require.Contains(t, c.do(source.replicaOf()), "-NOPERM ")
		require.Contains(t, c.text("INFO replication"), "role:master")

		sharded := groupOf(t, inproc.StartSharded(t, inproc.StartShardmasters(t, 1), 1, 1)).dial(0)
		require.Contains(t, sharded.do(source.replicaOf()), "diskvctl import")
	})
}
