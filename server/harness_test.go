package server_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/server/transport"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

// patience limits the wait for events that are certain to happen.
const patience = time.Minute

// group holds the nodes of a test in this process, on unix sockets.
type group struct {
	*inproc.Group
	t     testing.TB
	opts  []server.Options // opts, nodes and logs come from Group
	nodes []*inproc.Node
	logs  []*inproc.Log

	password string // with which dial logs in; empty: none
}

// newGroup prepares a group without starting it.
func newGroup(tb testing.TB, size int, changes ...func(*server.Options)) *group {
	tb.Helper()
	withHTTP := func(o *server.Options) { o.HTTP = "127.0.0.1:0" }
	g := inproc.New(tb, size, append([]func(*server.Options){withHTTP}, changes...)...)
	return groupOf(tb, g)
}

func groupOf(tb testing.TB, g *inproc.Group) *group {
	tb.Helper()
	return &group{Group: g, t: tb, opts: g.Options, nodes: g.Nodes, logs: g.Logs}
}

// startGroup starts a group and waits until it serves.
func startGroup(tb testing.TB, size int, changes ...func(*server.Options)) *group {
	tb.Helper()
	g := newGroup(tb, size, changes...)
	for i := range size {
		g.start(i)
	}
	g.awaitReady()
	return g
}

// steadyGroup is like startGroup, but its leader stays. It is for tests without
// requirements on time.
func steadyGroup(tb testing.TB, size int, changes ...func(*server.Options)) *group {
	tb.Helper()
	unhurried := func(o *server.Options) { o.HTTP, o.Replica.RequestTimeout = "127.0.0.1:0", patience }
	return groupOf(tb, inproc.StartSteady(tb, size, append([]func(*server.Options){unhurried}, changes...)...))
}

func (g *group) start(i int)          { g.t.Helper(); g.Run(i) }
func (g *group) tryStart(i int) error { return g.TryRun(i) } //nolint:unparam // as start
func (g *group) halt(i int) error     { return g.Halt(i) }
func (g *group) stop(i int)           { g.t.Helper(); g.Stop(i) }
func (g *group) awaitReady()          { g.t.Helper(); g.AwaitReady() }
func (g *group) leader() int          { g.t.Helper(); return g.Leader() }

// follower returns the index of a follower.
func (g *group) follower() int { return (g.leader() + 1) % len(g.nodes) }

func (g *group) dial(i int) *conn {
	g.t.Helper()
	c := dial(g.t, g.nodes[i].Addr())
	if g.password != "" {
		c.await("OK", "AUTH "+g.password)
	}
	return c
}

// dialLeader returns a client whose method do follows the leader. Outside a steady group the
// leader may change at any time.
func (g *group) dialLeader() *conn {
	g.t.Helper()
	c := g.dial(g.leader())
	c.follows = g
	return c
}

// conn is a client that fails the test on errors.
type conn struct {
	*process.Conn
	t       testing.TB
	follows *group // see dialLeader
}

func dial(tb testing.TB, addr string) *conn {
	tb.Helper()
	c, err := process.Dial(addr)
	require.NoError(tb, err)
	tb.Cleanup(c.Close)
	c.Timeout = patience
	return &conn{Conn: c, t: tb}
}

// do sends a command, given as words, and returns the reply in one line, in the format
// of redis-cli.
func (c *conn) do(words string) string {
	c.t.Helper()
	for end := time.Now().Add(patience); ; {
		reply := c.args(strings.Fields(words)...)
		undone := strings.HasPrefix(reply, "-MOVED ") || strings.HasPrefix(reply, "-CLUSTERDOWN ") || strings.HasPrefix(reply, "-TRYAGAIN ")
		if c.follows == nil || !undone || time.Now().After(end) {
			return reply
		}
		c.Close()
		c.Conn = c.follows.dialLeader().Conn
	}
}

// text sends a command and returns the text of its reply.
func (c *conn) text(words string) string {
	c.t.Helper()
	v, err := c.Do(strings.Fields(words)...)
	require.NoError(c.t, err)
	return string(v.Str)
}

func (c *conn) args(args ...string) string {
	c.t.Helper()
	require.NoError(c.t, c.Send(args...))
	return c.receive()
}

func (c *conn) receive() string {
	c.t.Helper()
	v, err := c.Receive()
	require.NoError(c.t, err)
	return show(v)
}

// pipeline sends commands in one write and returns their replies.
func (c *conn) pipeline(lines ...string) []string {
	c.t.Helper()
	// The first reply may come after a sync for each command.
	defer func(usual time.Duration) { c.Timeout = usual }(c.Timeout)
	c.Timeout += time.Duration(len(lines)) * 50 * time.Millisecond
	var raw []byte
	for _, l := range lines {
		var args [][]byte
		for _, w := range strings.Fields(l) {
			args = append(args, []byte(w))
		}
		raw = resp.AppendCommand(raw, args...)
	}
	require.NoError(c.t, c.SendRaw(string(raw), len(lines)))
	var replies []string
	for range lines {
		replies = append(replies, c.receive())
	}
	return replies
}

func (c *conn) requireClosed() {
	c.t.Helper()
	if c.SendRaw("", 1) != nil {
		return // both directions are closed
	}
	v, err := c.Receive()
	require.Error(c.t, err, "the connection is closed, but there is %s", show(v))
	require.NotErrorIs(c.t, err, os.ErrDeadlineExceeded, "the connection is closed")
}

func show(v resp.Value) string {
	switch v.Kind {
	case resp.KindSimple, resp.KindVerbatim:
		return string(v.Str)
	case resp.KindBulk:
		return quote(v.Str)
	case resp.KindInt:
		return strconv.FormatInt(v.Int, 10)
	case resp.KindNull:
		return "nil"
	case resp.KindError:
		return "-" + string(v.Str)
	case resp.KindArray, resp.KindSet, resp.KindMap:
		var all []string
		for _, e := range v.Elems {
			all = append(all, show(e))
		}
		open := map[resp.Kind]string{resp.KindArray: "[", resp.KindSet: "~[", resp.KindMap: "%["}[v.Kind]
		return open + strings.Join(all, " ") + "]"
	}
	return fmt.Sprintf("%c?", v.Kind)
}

// quote is strconv.Quote, which takes seconds for the largest values of these tests.
//
//go:norace
func quote(text []byte) string {
	for _, b := range text {
		if b < ' ' || b > '~' || b == '"' || b == '\\' {
			return strconv.Quote(string(text))
		}
	}
	return `"` + string(text) + `"`
}

// get sends a GET request to the HTTP address of a node.
func (g *group) get(i int, path string) (int, string) {
	g.t.Helper()
	c := http.Client{Timeout: patience}
	r, err := c.Get("http://" + g.nodes[i].HTTPAddr() + path)
	require.NoError(g.t, err)
	defer func() { _ = r.Body.Close() }()
	b, err := io.ReadAll(r.Body)
	require.NoError(g.t, err)
	return r.StatusCode, string(b)
}

// exchange sends the lines in before, and reads one reply to each. Then it sends line
// and returns exactly n bytes of the answer.
func exchange(t *testing.T, addr, line string, n int, before ...string) string {
	t.Helper()
	network, path, err := transport.ParseAddress(addr)
	require.NoError(t, err)
	c, err := sockets.Dial(network, path)
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	require.NoError(t, c.SetDeadline(time.Now().Add(patience)))
	for _, b := range before {
		_, err = io.WriteString(c, b)
		require.NoError(t, err)
		_, err = resp.NewReplyReader(c, resp.ReplyOptions{}).ReadReply()
		require.NoError(t, err)
	}
	_, err = io.WriteString(c, line)
	require.NoError(t, err)
	b := make([]byte, n)
	_, err = io.ReadFull(c, b)
	require.NoError(t, err)
	return string(b)
}

func rawListener(t *testing.T, path string) net.Listener {
	t.Helper()
	l, err := sockets.Listen("unix", path)
	require.NoError(t, err)
	return l
}

// accept waits for the next connection.
func accept(tb testing.TB, l net.Listener) net.Conn {
	tb.Helper()
	giveUp := time.AfterFunc(patience, func() { _ = l.Close() })
	defer giveUp.Stop()
	c, err := l.Accept()
	require.NoError(tb, err)
	return c
}

// awaitLog waits until a node has logged a text.
func (g *group) awaitLog(i int, text string) {
	g.t.Helper()
	require.Eventually(g.t, inproc.BackOff(func() bool { return strings.Contains(g.logs[i].String(), text) }), patience, time.Millisecond, text)
}
