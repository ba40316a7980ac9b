package server_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// bigBytes is a size of a string whose GET continues on a view.
const bigBytes = 1_200_000

// fillForLongReads stores the string big and the sorted set z. It returns their replies, in RESP2.
func fillForLongReads(t *testing.T, c *conn) (big, z string) {
	t.Helper()
	require.Equal(t, fmt.Sprint(bigBytes), c.do(fmt.Sprintf("SETRANGE {k}big %d x", bigBytes-1)))
	var members []string
	for i := range 40 {
		member := fmt.Sprintf("%030000d", i)
		require.Equal(t, "1", c.do(fmt.Sprintf("ZADD {k}z %d.5 %s", i, member)))
		members = append(members, fmt.Sprintf(`"%s" "%d.5"`, member, i))
	}
	return `"` + strings.Repeat(`\x00`, bigBytes-1) + `x"`, "[" + strings.Join(members, " ") + "]"
}

// requireLongReads tries long reads among other commands of a connection.
func requireLongReads(t *testing.T, c *conn, big, z string) {
	t.Helper()
	const ranked = "ZRANGE {k}z 0 -1 WITHSCORES"
	for _, try := range [][2]string{
		{"SET {k} 1,GET {k},MGET {k}big {k},GET {k}," + ranked + ",SET {k} 2,GET {k}", `OK "1" [` + big + ` "1"] "1" ` + z + ` OK "2"`},
		{"MULTI," + ranked + ",XREAD STREAMS {k}none 0,GET {k},EXEC", "OK QUEUED QUEUED QUEUED [" + z + ` nil "2"]`},
		{"WATCH {k},MULTI," + ranked + ",EXEC", "OK OK QUEUED [" + z + "]"},
		{"MULTI,PING," + ranked + ",EXEC", "OK QUEUED QUEUED [PONG " + z + "]"},
		{"EXISTS" + strings.Repeat(" {k}z {k}none", 2000), "2000"},
		{"SUNION" + strings.Repeat(" {k}none", 4000) + " {k}z", "-WRONGTYPE Operation against a key holding the wrong kind of value"},
	} {
		got := strings.Join(c.pipeline(strings.Split(try[0], ",")...), " ")
		require.Equal(t, try[1], got, "%.60s", try[0])
	}
	require.NoError(t, c.SendRaw("CLIENT REPLY SKIP\r\nGET {k}big\r\nPING\r\n", 1))
	require.Equal(t, "PONG", c.receive())
}

func TestLongReadsAtEveryMember(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		big, z := fillForLongReads(t, g.dial(g.leader()))
		requireLongReads(t, g.dial(g.leader()), big, z)
		requireLongReads(t, g.served(g.follower()), big, z)

		c := g.dial(g.follower())
		require.Equal(t, "OK", c.do("READONLY"))
		c.do("HELLO 3")
		v, err := c.Do("ZRANGE", "{k}z", "0", "-1", "WITHSCORES")
		require.NoError(t, err)
		require.Len(t, v.Elems, 40)
		require.InDelta(t, 39.5, v.Elems[39].Elems[1].Double, 0)
	})
}

func TestInvalidationFollowsAStreamedReply(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, reader := g.dial(0), rawConn(t, g.nodes[0].Addr())
		c.do("SETRANGE big 7999999 x")
		_, err := io.WriteString(reader, "HELLO 3\r\nCLIENT TRACKING ON\r\nGET big\r\n")
		require.NoError(t, err)
		require.Eventually(t, func() bool { return strings.Contains(c.text("INFO stats"), "tracking_total_keys:1\r\n") }, patience, time.Millisecond)
		require.Equal(t, "OK", c.do("SET big short"))
		replies := resp.NewReplyReader(reader, resp.ReplyOptions{})
		var last [2]resp.Value
		for range 4 {
			last[0] = last[1]
			last[1], err = replies.ReadReply()
			require.NoError(t, err)
		}
		require.Len(t, last[0].Str, 8_000_000)
		require.Equal(t, resp.KindPush, last[1].Kind)
	})
}

// awaitClients waits until a member has that many clients.
func awaitClients(t *testing.T, c *conn, n int64) {
	t.Helper()
	require.Eventually(t, func() bool { return number(t, c.text("INFO clients"), "connected_clients") == n }, patience, 5*time.Millisecond)
}

// A reader never finishes its reply while the data is overwritten.
func TestReaderOfAnOldViewLosesItsConnection(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 512 << 20 })
		c := g.dial(0)
		require.Equal(t, "8000000", c.do("SETRANGE big 7999999 x"))
		for i := range 20 { // the copies share their pages, so the test needs little memory
			require.Equal(t, "1", c.do(fmt.Sprint("COPY big ", i)))
		}
		overwrite := func(from, to int) {
			for i := from; i < to; i++ {
				require.Equal(t, "OK", c.do(fmt.Sprint("SET ", i, " short")))
			}
		}
		begin := func() net.Conn {
			reader := rawConn(t, g.nodes[0].Addr())
			_, err := io.WriteString(reader, "MGET"+strings.Repeat(" big", 10_000)+"\r\n")
			require.NoError(t, err)
			_, err = io.CopyN(io.Discard, reader, 1)
			require.NoError(t, err)
			return reader
		}
		old := begin()
		overwrite(0, 15)
		_, err := io.CopyN(io.Discard, old, 50_000_000)
		require.NoError(t, err, "120 MB may stay pinned, and a reply may exceed every budget")
		young := begin()
		overwrite(15, 20)
		g.awaitLog(0, "the oldest reader was disconnected")
		awaitClients(t, c, 2)
		_, err = io.Copy(io.Discard, old)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
		_, err = io.CopyN(io.Discard, young, 20_000_000)
		require.NoError(t, err)

		require.NoError(t, young.Close())
		awaitClients(t, c, 1)
		g.awaitNoReaders(0)
	})
}

func TestLongReadsPassAnotherGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cl := startCluster(t, 2, forwarding)
		big, z := fillForLongReads(t, cl.groups[0].dial(0))
		for _, g := range cl.groups {
			got := g.dial(0).pipeline("GET {k}big", "ZRANGE {k}z 0 -1 WITHSCORES", "STRLEN {k}none")
			require.True(t, slices.Equal([]string{big, z, "0"}, got))
		}
	})
}

// awaitNoReaders waits until no long read of a member holds memory.
func (g *group) awaitNoReaders(i int) {
	g.t.Helper()
	require.Eventually(g.t, func() bool {
		_, metrics := g.get(i, "/metrics")
		return strings.Contains(metrics, "unsent_reply_bytes 0\n")
	}, patience, 20*time.Millisecond)
}
