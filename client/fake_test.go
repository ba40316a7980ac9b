package client_test

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
)

// fake is a scripted member. It describes itself as the leader of all shards
// and creates sessions; its script answers all other commands.
type fake struct {
	t        testing.TB
	addr     string
	peers    []string      // in DISKV.ROUTES, the leader first; default: only itself
	slots    []slots       // replaces peers if there are several groups
	slow     chan struct{} // if not nil, DISKV.ROUTES waits until it is closed
	identity action        // reply of DISKV.ROUTES IDENTITY
	mu       sync.Mutex
	script   func(n int, args []string) action
	got      [][]string // commands that reached the script, in order
	session  int
	conns    map[net.Conn]bool
	wg       sync.WaitGroup
}

// action is a scripted reaction to a command.
type action struct {
	reply string        // in wire format; empty: no reply
	after chan struct{} // the reply waits until it is closed
	close bool          // close the connection after the reply
	half  bool          // close only the sending direction
}

func fails(text string) action { return action{reply: "-" + text + "\r\n"} }
func says(reply string) action { return action{reply: reply + "\r\n"} }

var (
	ok     = says("+OK")
	lost   = action{close: true}
	silent = action{}
)

// replies returns a script with one action for each command. The last action
// repeats.
func replies(actions ...action) func(int, []string) action {
	return func(n int, _ []string) action { return actions[min(n, len(actions)-1)] }
}

func newFake(tb testing.TB, script func(n int, args []string) action) *fake {
	tb.Helper()
	dir, err := os.MkdirTemp("", "diskv")
	require.NoError(tb, err)
	path := filepath.Join(dir, "s")
	f := &fake{t: tb, addr: "unix:" + path, script: script, identity: identityOf(1), conns: make(map[net.Conn]bool)}
	f.peers = []string{f.addr}
	l, err := sockets.Listen("unix", path)
	require.NoError(tb, err)
	f.wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			f.mu.Lock()
			f.conns[c] = true
			f.mu.Unlock()
			f.wg.Go(func() { f.serve(c) })
		}
	})
	tb.Cleanup(func() {
		_ = l.Close()
		f.hangUp()
		f.wg.Wait()
		_ = os.RemoveAll(dir)
	})
	return f
}

// hangUp closes all connections.
func (f *fake) hangUp() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for c := range f.conns {
		_ = c.Close()
	}
}

// commands returns the commands that reached the script.
func (f *fake) commands() [][]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([][]string(nil), f.got...)
}

// sessions returns the number of sessions created.
func (f *fake) sessions() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.session
}

func (f *fake) serve(c net.Conn) {
	defer func() { _ = c.Close() }()
	r := resp.NewCommandReader(c, resp.Options{})
	for {
		raw, err := r.ReadCommand()
		if err != nil {
			return
		}
		args := make([]string, len(raw))
		for i, a := range raw {
			args[i] = string(a)
		}
		a := f.act(args)
		if a.after != nil {
			<-a.after
		}
		if _, err := c.Write([]byte(a.reply)); err != nil {
			return
		}
		if a.half {
			_ = c.(interface{ CloseWrite() error }).CloseWrite()
			_, _ = c.Read(make([]byte, 1)) // until the client disconnects
			return
		}
		if a.close {
			return
		}
	}
}

func (f *fake) act(args []string) action {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch strings.Join(args, " ") {
	case "DISKV.ROUTES":
		if f.slots != nil {
			return action{reply: slotsReply(f.slots...), after: f.slow}
		}
		if len(f.peers) == 0 {
			return says("*0")
		}
		return action{reply: slotsReply(slots{0, 16383, f.peers}), after: f.slow}
	case "DISKV.ROUTES IDENTITY":
		return f.identity
	case "PING":
		return says("+PONG")
	case "DISKV.SESSION":
		f.session++
		return action{reply: string(resp.AppendBulkString(nil, "session-"+strconv.Itoa(f.session)))}
	}
	f.got = append(f.got, args)
	return f.script(len(f.got)-1, args)
}

// slots is an entry of DISKV.ROUTES: a range of shards and the members of its
// group, the leader first.
type slots struct {
	first, last int64
	members     []string
}

func slotsReply(ranges ...slots) string {
	b := resp.AppendArray(nil, len(ranges))
	for _, r := range ranges {
		b = resp.AppendArray(b, 2+len(r.members))
		b = resp.AppendInt(b, r.first)
		b = resp.AppendInt(b, r.last)
		for _, m := range r.members {
			b = resp.AppendArray(b, 3)
			b = resp.AppendBulkString(b, m)
			b = resp.AppendInt(b, 0)
			b = resp.AppendBulkString(b, "id")
		}
	}
	return string(b)
}

// change modifies a fake under its lock.
func (f *fake) change(how func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	how()
}
