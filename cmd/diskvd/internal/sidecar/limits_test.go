package sidecar

import (
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestTheEndOfAWorkerIsSeenBehindItsPipeline(t *testing.T) {
	virtual(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := rigFor(t, inproc.Start(t, 1), Options{MaxBuffers: 12 << 20})
		admin, set := dial(t, r.Addrs[0]), "SET k "+strings.Repeat("x", 10_000)+"\r\n"
		work := func(megabytes int) (worker *app, err error) {
			worker = r.connect()
			_ = worker.conn.SetWriteDeadline(time.Now().Add(time.Second))
			_, err = io.WriteString(worker.conn, "BLPOP q 0\r\n"+strings.Repeat(set, 100*megabytes))
			r.awaitBlocked(1)
			return worker, err
		}
		worker, err := work(10)
		require.NoError(t, err)
		require.NoError(t, worker.conn.Close())
		r.awaitBlocked(0)

		worker, err = work(24)
		require.Error(t, err, "the limit stops the input")
		admin.check("RPUSH q job", ":1")
		r.await("the refund", func(s status) bool { return s.Refunds == 1 && s.Evicted == 1 })
		require.NotContains(t, worker.read(1), "job")
		admin.check("LPOP q; EXISTS k", "$3 job :0")

		_, _ = work(24)
		r.await("the eviction without a job", func(s status) bool { return s.Evicted == 2 && s.Buffers == 0 })
		require.Contains(t, r.log.String(), "behind its blocking command")
	})
}

func TestAFullMemberLeavesNewLinksToAnother(t *testing.T) {
	scenario(t, 3, func(r *rig, admin *app) {
		old := r.connect()
		old.check("INCR n", ":1")
		id := old.do("CLIENT ID")
		for dial(r.t, r.Addrs[0]).do("PING") == "+PONG\r\n" {
		}
		a, killed, value := r.connect(), r.connect(), strings.Repeat("x", 10_000)
		a.check("SET k "+value+"; GETDEL k", "+OK $10000 "+value)
		killed.check("CLIENT SETNAME killed", "+OK")
		r.await("the receipt", func(s status) bool { return s.Receipts == 0 })
		require.Equal(r.t, id, old.do("CLIENT ID"), "the links that work stay")
		require.Zero(r.t, r.proxy.status().moves)

		time.Sleep(3 * time.Second)
		kill := "CLIENT KILL ID " + strings.Trim(killed.do("CLIENT ID"), ":\r\n")
		a.check(kill, ":1")
		killed.expect(1, "EOF")

		r.gates[1].set(func() { r.gates[1].frozen = true })
		start := time.Now()
		a.check("INCR n", ":2")
		require.True(r.t, bubble.Real || time.Since(start) < 2*time.Second, time.Since(start))
		admin.check("GET n", "$1 2")
	}, func(o *server.Options) { o.MaxClients = 30 }, inproc.Joinable)
}

func TestSubscriptionsAreBounded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := rigFor(t, inproc.Start(t, 1), Options{MaxBuffers: 1 << 20})
		a, name := r.connect(), strings.Repeat("x", 50_000)
		for range 20 {
			require.NotContains(t, a.do("SUBSCRIBE "+name+"; SUBSCRIBE "+name+"; UNSUBSCRIBE "+name), "-ERR")
		}
		for i := range 10 {
			require.NotContains(t, a.do("SSUBSCRIBE "+name+strconv.Itoa(i)), "-ERR")
		}
		require.Greater(t, r.proxy.status().Buffers, int64(500_000))
		r.connect().check("SUBSCRIBE c", "*3 $9 subscribe $1 c :1")
		a.send("SUBSCRIBE " + name)
		require.Regexp(t, "^-ERR .*--max-buffers.*\r\nEOF$", a.read(2))
		r.await("the memory", func(s status) bool { return s.Buffers < 1000 })
	})
}

func TestAPrefixDoesNotCountAsArguments(t *testing.T) {
	scenario(t, 1, func(r *rig, _ *app) {
		a := r.connect()
		args := slices.Repeat([][]byte{[]byte("k")}, resp.DefaultMaxArgs)
		args[0] = []byte("INCR") // its refusal costs little
		_, err := a.conn.Write(resp.AppendCommand(nil, args...))
		require.NoError(r.t, err)
		require.Contains(r.t, a.read(1), "wrong number of arguments")
	})
}
