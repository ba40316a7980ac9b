package conn

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/push"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/internal/mempool"
	"diskv/server/internal/settings"
	"diskv/server/internal/stats"
	"diskv/server/lobby"
	"diskv/server/node"
	"diskv/tests/support/bubble"
)

// fakeLoop executes a batch at once.
type fakeLoop struct {
	pool    *Pool
	started time.Time
	mu      sync.Mutex
}

func (l *fakeLoop) Run(inputs ...node.Input) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, in := range inputs {
		in(nil)
	}
	l.pool.EndRound()
	return true
}

func (l *fakeLoop) Post(inputs ...node.Input) bool { return l.Run(inputs...) }
func (l *fakeLoop) AfterRound(func()) bool         { return false }
func (l *fakeLoop) Uptime() time.Duration          { return time.Since(l.started) + 1 }
func (l *fakeLoop) MinFreeDisk() int64             { return testMinFree }
func (l *fakeLoop) Logger() *slog.Logger           { return slog.New(slog.DiscardHandler) }

// echo answers each command with its first word. The word "call" runs a function of the test first.
type echo struct {
	conn   *Conn
	call   func(*Conn)
	word   string
	err    error
	batch  []string
	polled atomic.Int64
}

func (e *echo) Take(args [][]byte, err error) {
	e.err = err
	if err == nil {
		e.word = string(args[0])
	}
}

func (e *echo) Do() {
	if e.err != nil {
		e.word = e.conn.In.Farewell(e.err)
		e.conn.Quit()
	} else if e.word == "call" {
		e.call(e.conn)
	}
	e.batch = append(e.batch, e.word)
	e.Finish()
}

func (e *echo) Try() bool {
	if e.err != nil || e.word == "call" {
		return false
	}
	e.polled.Add(1)
	e.batch = append(e.batch, e.word)
	return true
}

func (e *echo) Finish() {
	for _, word := range e.batch {
		e.conn.Out.Append([]byte(word + "\n"))
	}
	e.batch = nil
}

func (e *echo) TryFinish(time.Duration) bool {
	e.Finish()
	return true
}

func (e *echo) Batch() (int, node.Input) {
	return len(e.batch), func(*replica.Replica) { e.conn.BatchDone() }
}

func (e *echo) Detachable() bool   { return false }
func (e *echo) MayReconnect() bool { return true }

func (e *echo) WantsMore() bool { return false }
func (e *echo) AwaitMore() bool { return false }
func (e *echo) Pollable() bool  { return true }
func (e *echo) Traits() Traits  { return Traits{} }
func (e *echo) YieldToReply()   {}
func (e *echo) Quit()           {}

// testAccount is the ceiling of most kinds of memory.
const testAccount = 8 << 20

// testMinFree is the free space below which the disk is low.
const testMinFree = 1 << 20

// peer is the client's end of a served connection.
type peer struct {
	*echo
	t      *testing.T
	socket net.Conn
	lines  *bufio.Scanner
}

func connect(t *testing.T, call func(*Conn)) *peer {
	t.Helper()
	return join(t, startPool(t), call)
}

func startPool(t *testing.T) *Pool {
	t.Helper()
	o := &config.Options{Dir: t.TempDir(), Listen: "127.0.0.1:0", Group: 1, MaxMemoryBytes: 1 << 30}
	require.NoError(t, o.Complete())
	loop := &fakeLoop{started: time.Now()}
	pool, err := NewPool(Env{
		Loop: loop, Options: o, Settings: settings.New(), Traffic: new(stats.Traffic), Memory: mempool.New(8*testAccount, 1<<30),
		Sockets: new(atomic.Int64), Unsent: new(atomic.Int64), SlowClients: new(atomic.Int64),
		Lobby: lobby.New(testAccount),
	})
	require.NoError(t, err)
	loop.pool = pool
	go pool.Sweep(func() {})
	t.Cleanup(func() {
		pool.Close()
		require.Zero(t, pool.Memory.Total()+pool.Unsent.Load()+pool.Owed()+pool.pushed.Bytes()+pool.spool.bytes.Load(), "memory of a client that is gone")
	})
	return pool
}

// join connects a client to a pool.
func join(t *testing.T, pool *Pool, call func(*Conn)) *peer {
	t.Helper()
	near, far := bubble.Connect(t)
	e := &echo{conn: pool.NewConn(far, nil), call: call}
	e.conn.Attach(e)
	e.conn.SetLoggedIn(true)
	pool.Accept(far, false, func(net.Conn) {
		defer far.Close()
		defer e.conn.Release()
		e.conn.Serve()
	})
	t.Cleanup(func() {
		pool.Stop()
		pool.Wait()
	})
	return &peer{e, t, near, bufio.NewScanner(near)}
}

func (p *peer) send(text string) {
	p.t.Helper()
	_, err := io.WriteString(p.socket, text)
	require.NoError(p.t, err)
}

// next returns the next line, or "closed".
func (p *peer) next() string {
	if !p.lines.Scan() {
		return "closed"
	}
	return p.lines.Text()
}

func TestLargeRepliesBorrowTheirBuffer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const lines = 200
		line := strings.Repeat("x", 999)
		capacities := make(chan int, 2)
		p := connect(t, func(c *Conn) {
			capacities <- cap(c.Out.buf)
			c.Out.Expect(lines * 1000)
			c.Out.Append([]byte(strings.Repeat(line+"\n", lines)))
			capacities <- cap(c.Out.buf)
		})
		for range 2 {
			p.send("a\r\ncall\r\n")
			require.Equal(t, "a", p.next())
			var rest []string
			for range lines + 1 {
				rest = append(rest, p.next())
			}
			require.Equal(t, "call", strings.ReplaceAll(strings.Join(rest, ""), line, ""))
			require.Less(t, <-capacities, FlushBytes, "the last one has gone back")
			require.Equal(t, 4*FlushBytes, <-capacities)
		}
	})
}

func TestIdleClientKeepsNoBufferOfMediumReplies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		capacities := make(chan int, 1)
		p := connect(t, func(c *Conn) { capacities <- cap(c.Out.buf) })
		word := strings.Repeat("x", 40_000)
		p.send(word + "\r\n")
		require.Equal(t, word, p.next())
		p.send("call\r\n")
		require.LessOrEqual(t, <-capacities, keptOutput)
	})
}

// A batch goes on with its replies after a failed send.
func TestNothingFollowsHalfAReply(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		pool := startPool(t)
		pool.Options.ReplyTimeout = time.Second
		sent := make(chan bool, 1)
		p := join(t, pool, func(c *Conn) {
			c.Out.Append([]byte(strings.Repeat("x", 32<<20)))
			sent <- c.Out.Send()
		})
		p.send("call\r\n")
		require.False(t, <-sent)
		require.NoError(t, p.socket.SetReadDeadline(time.Now().Add(time.Minute)))
		got, err := io.ReadAll(p.socket)
		require.NoError(t, err)
		require.Empty(t, strings.Trim(string(got), "x"))
	})
}

func TestMessageWaitsForTheReplyUnderWay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := connect(t, func(c *Conn) {
			c.Push(&push.Message{Body: []byte("during\n")})
			time.Sleep(10 * time.Millisecond)
		})
		p.send("call\r\n")
		require.Equal(t, []string{"call", "during"}, []string{p.next(), p.next()})
		p.conn.Push(&push.Message{Body: []byte("idle\n")})
		require.Equal(t, "idle", p.next())
	})
}

func TestWholePipelineMayPrecedeItsFirstRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, word := connect(t, nil), strings.Repeat("x", 1000)
		p.send(strings.Repeat(word+"\r\n", 3000))
		for range 3000 {
			require.Equal(t, word, p.next())
		}
	})
}

func TestBrokenProtocolEndsTheConnectionAfterEarlierReplies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := connect(t, nil)
		p.send("a\r\n*1\r\n?\r\nb\r\n")
		require.Equal(t, "a", p.next())
		require.Contains(t, p.next(), "Protocol error")
		require.Equal(t, "closed", p.next())
	})
}

func TestHalfACommandTimesOutOnlyWithoutALogin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := connect(t, func(c *Conn) { c.SetLoggedIn(false) })
		require.Zero(t, p.conn.In.patience())
		if bubble.Real {
			return // the rest takes minutes
		}
		p.send("ha")
		time.Sleep(2 * settings.LoginTimeout)
		p.send("lf\r\ncall\r\nha")
		require.Equal(t, []string{"half", "call"}, []string{p.next(), p.next()})
		require.Contains(t, p.next(), "half a command and then nothing for 1m0s")
	})
}

func TestOnlyAnEmptyOutputAdoptsAReply(t *testing.T) {
	o, reply := new(Output), make([]byte, keptPart+1, 2*keptPart)
	require.False(t, o.Adopt(reply[:keptPart]), "the next reply would overwrite it")
	require.True(t, o.Adopt(reply))
	require.Same(t, &reply[0], &o.Since(0)[0])
	require.False(t, o.Adopt(reply))
	o.Append([]byte("x"))
	require.Zero(t, reply[:len(reply)+1][len(reply)], "the memory behind it is not the output's")
}
