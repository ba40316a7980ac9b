package sidecar

import (
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// readSlowly sends a command, and reads 70 KB of its reply each second until the test ends.
func (r *rig) readSlowly(command string) {
	a := r.connect()
	a.send(command)
	done := make(chan struct{})
	var reading sync.WaitGroup
	reading.Go(func() {
		for {
			_, _ = io.CopyN(io.Discard, a.conn, 70_000)
			select {
			case <-done:
				return
			case <-time.After(time.Second):
			}
		}
	})
	r.t.Cleanup(func() {
		close(done)
		_ = a.conn.Close()
		reading.Wait()
	})
	time.Sleep(500 * time.Millisecond)
}

func TestASlowReaderStallsNobody(t *testing.T) {
	virtual(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := rigFor(t, inproc.Start(t, 1), Options{MaxBuffers: 1 << 20})
		a := r.connect()
		a.check("SETRANGE large 8000000 x; SETRANGE part 500000 x", ":8000001 :500001")
		r.readSlowly("GET large")
		start := time.Now()
		require.Greater(t, len(a.do("GET part")), 500_000)
		require.Less(t, time.Since(start), time.Second)
		time.Sleep(10 * time.Second)
		require.Zero(t, r.proxy.status().Evicted)

		start = time.Now()
		require.Greater(t, len(a.do("GET large")), 8_000_000)
		require.Less(t, time.Since(start), time.Second)
		require.Less(t, r.proxy.status().Buffers, int64(2<<20))
		require.Zero(t, r.proxy.status().Evicted)
	})
}

func TestASlowReaderOfAKeptReplyGivesWay(t *testing.T) {
	virtual(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := rigFor(t, inproc.Start(t, 1), Options{MaxBuffers: 1 << 20})
		a := r.connect()
		a.check("SETRANGE one 8000000 x; SETRANGE two 8000000 x", ":8000001 :8000001")
		r.readSlowly("GETDEL one")
		start := time.Now()
		require.Greater(t, len(a.do("GETDEL two")), 8_000_000)
		require.Less(t, time.Since(start), 7*time.Second, "only one reply at a time may exceed the limit")
		require.Regexp(t, "--max-buffers.* reads a large reply slowly", r.log.String())
	})
}

func TestAPipelineMayPrecedeAllReads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := rigFor(t, inproc.Start(t, 1), Options{MaxBuffers: 24 << 20})
		a, key, value := r.connect(), strings.Repeat("k", 1000), strings.Repeat("v", 5000)
		a.check("SET "+key+" "+value, "+OK")
		const commands = 8000
		a.send(strings.Repeat("GET "+key+";", commands) + "INCR n")
		closeWrite(a.conn)
		for range commands {
			require.Equal(t, "$5000\r\n"+value+"\r\n", a.read(1))
		}
		a.expect(2, ":1 EOF")
		require.NotContains(t, r.log.String(), "--max-buffers")

		_, _ = io.WriteString(r.connect().conn, strings.Repeat("GET "+key+"\r\n", 5*commands))
		r.await("the eviction", func(s status) bool { return s.Evicted == 1 && s.Buffers == 0 })
		require.Regexp(t, "--max-buffers.*its pipeline does not fit", r.log.String())
	})
}

func TestManyConnectionsShareTheLimit(t *testing.T) {
	virtual(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const limit, connections = 1 << 20, 200
		r := rigFor(t, inproc.Start(t, 1), Options{MaxBuffers: limit})
		var most int64
		apps, value := make([]*app, connections), strings.Repeat("x", 100<<10)
		for i := range apps {
			apps[i] = r.connect()
			apps[i].check("PING", "+PONG")
		}
		note := func() {
			time.Sleep(time.Second)
			most = max(most, r.proxy.status().Buffers)
		}
		command := string(resp.AppendCommand(nil, resp.Words("SET k "+value)...))
		for _, part := range []string{command[:len(command)-10], command[len(command)-10:]} {
			for _, a := range apps {
				_, err := io.WriteString(a.conn, part)
				require.NoError(t, err)
			}
			note()
		}
		for _, a := range apps {
			a.expect(1, "+OK")
			a.check("SUBSCRIBE c", "*3 $9 subscribe $1 c :1")
		}
		admin, start := dial(t, r.Addrs[0]), time.Now()
		admin.do(strings.Repeat("PUBLISH c "+value+";", 4) + "PING")
		note()
		var reading sync.WaitGroup
		heard := make([]int, connections)
		for i, a := range apps {
			reading.Go(func() { heard[i] = strings.Count(a.read(4), value) })
		}
		reading.Wait()
		require.Equal(t, slices.Repeat([]int{4}, connections), heard)
		require.Less(t, time.Since(start), 3*time.Second, "the turn passes on without a pause")
		require.Less(t, most, int64(2*limit+connections*(12<<10)))
		require.Zero(t, r.proxy.status().Evicted)
	})
}
