package server_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// scriptedTarget is the other end of a MIGRATE. The test gives each reply.
type scriptedTarget struct {
	t        *testing.T
	conn     net.Conn
	commands *resp.CommandReader
}

// migrate sends MIGRATE with the arguments after the port, and accepts its connection.
func (c *conn) migrate(t *testing.T, rest string) *scriptedTarget {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	require.NoError(t, c.SendRaw("MIGRATE "+strings.Replace(l.Addr().String(), ":", " ", 1)+" "+rest+"\r\n", 1))
	conn := accept(t, l)
	t.Cleanup(func() { conn.Close() })
	return &scriptedTarget{t, conn, resp.NewCommandReader(conn, resp.Options{})}
}

// expect reads a command that begins with these words.
func (s *scriptedTarget) expect(words string) *scriptedTarget {
	s.t.Helper()
	require.NoError(s.t, s.conn.SetReadDeadline(time.Now().Add(patience)))
	args, err := s.commands.ReadCommand()
	require.NoError(s.t, err)
	for i, word := range strings.Fields(words) {
		require.Equal(s.t, word, string(args[i]))
	}
	return s
}

func (s *scriptedTarget) answer(reply string) *scriptedTarget {
	s.t.Helper()
	_, err := s.conn.Write([]byte(reply + "\r\n"))
	require.NoError(s.t, err)
	return s
}

func TestMigrateRemovesOnlyUnchangedAndAcceptedKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, func(o *server.Options) { o.Forward = true })
		c, other := g.dial(g.follower()), g.dial(g.leader())
		require.Equal(t, []string{"OK", "OK"}, other.pipeline("SELECT 1", "MSET changed 1 refused 1 moved 1"))
		require.Equal(t, "OK", c.do("SELECT 1"))

		target := c.migrate(t, `"" 5 600000 AUTH2 user KEYS KEYS changed absent refused moved`)
		target.expect("AUTH user KEYS").answer("+OK").expect("SELECT 5").answer("+OK").expect("RESTORE changed 0")
		require.Equal(t, "2", other.do("INCR changed"))
		target.answer("+OK").expect("RESTORE refused").answer("-BUSYKEY").expect("RESTORE moved").answer("+OK")
		require.Contains(t, c.receive(), `key "changed" changed during MIGRATE`)
		require.Equal(t, []string{"3", "1", "0"}, other.pipeline("INCR changed", "EXISTS refused", "EXISTS moved"))
	})
}

func TestMigrateNeedsOnlyItsOwnPermission(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := steadyGroup(t, 1).dial(0)
		for _, line := range []string{"MSET k v other v", "ACL SETUSER mover on nopass ~k +migrate", "AUTH mover x"} {
			require.Equal(t, "OK", c.do(line))
		}
		require.Contains(t, c.args("MIGRATE", "host", "1", "", "0", "0", "KEYS", "k", "other"), "-NOPERM")
		c.migrate(t, "k 0 600000").expect("SELECT").answer("+OK").expect("RESTORE k").answer("+OK")
		require.Equal(t, "OK", c.receive())
	})
}

func TestMigrateUsesTheTLSOfItsMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, client := newAuthority(t)
		member, err := certs.In(dir, "member").Load()
		require.NoError(t, err)
		l, err := sockets.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		l = tls.NewListener(l, member)
		defer l.Close()
		go func() {
			if conn, err := l.Accept(); err == nil {
				defer conn.Close()
				_, _ = io.WriteString(conn, "+OK\r\n+OK\r\n")
				_, _ = io.Copy(io.Discard, conn)
			}
		}()
		g := steadyGroup(t, 1, withTLS(dir))
		request := fmt.Sprintf("SET k v\r\nMIGRATE 127.0.0.1 %d k 0 600000\r\n", l.Addr().(*net.TCPAddr).Port)
		require.Equal(t, "+OK\r\n+OK\r\n", overTLS(g.Addrs[g.leader()], client, request))
	})
}

func TestMigrateKeepsTheKeyIfTheTargetFails(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c := g.dial(0)
		require.Equal(t, []string{"OK", "OK"}, c.pipeline("SET k v", "CONFIG SET slowlog-log-slower-than 0"))
		restoring := func() *scriptedTarget {
			return c.migrate(t, "k 0 600000").expect("SELECT").answer("+OK").expect("RESTORE")
		}

		c.migrate(t, "k 0 600000 AUTH secret").expect("AUTH secret").answer("-WRONGPASS")
		require.Equal(t, "-ERR Target instance replied with error: WRONGPASS", c.receive())
		require.Contains(t, c.do("SLOWLOG GET 1"), "(redacted)")

		restoring().answer("+QUEUED")
		require.Contains(t, c.receive(), "-IOERR")
		restoring().conn.Close()
		require.Contains(t, c.receive(), "-IOERR")

		silent, err := sockets.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer silent.Close()
		require.Contains(t, c.do("MIGRATE "+strings.Replace(silent.Addr().String(), ":", " ", 1)+" k 0 10"), "-IOERR")

		restoring()
		g.stop(0) // long before the timeout
		g.start(0)
		g.awaitReady()
		require.Equal(t, "1", g.dial(g.leader()).do("EXISTS k"))
	})
}
