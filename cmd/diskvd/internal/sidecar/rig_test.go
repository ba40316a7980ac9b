package sidecar

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/respconn"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestMain(m *testing.M) {
	bubble.SaveCPU()
	m.Run()
}

// rig is a proxy that reaches each member of a group through a gate.
type rig struct {
	*inproc.Group
	t       *testing.T
	gates   []*gate
	proxy   *Server
	address string
	log     inproc.Log
	stop    context.CancelFunc
	ended   chan error
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	return l
}

func newRig(t *testing.T, size int, changes ...func(*server.Options)) *rig {
	t.Helper()
	asDiskvd := func(o *server.Options) { o.Forward = true }
	return rigFor(t, inproc.Start(t, size, append(changes, asDiskvd)...), Options{})
}

func rigFor(t *testing.T, g *inproc.Group, o Options) *rig {
	t.Helper()
	r := &rig{Group: g, t: t, ended: make(chan error, 1)}
	for _, address := range g.Addrs {
		r.gates = append(r.gates, newGate(t, address))
		o.Members = append(o.Members, r.gates[len(r.gates)-1].address)
	}
	o.Logger = slog.New(slog.NewTextHandler(&r.log, nil))
	l := listen(t)
	r.proxy, r.address = New(o), l.Addr().String()
	var ctx context.Context
	ctx, r.stop = context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() { r.ended <- r.proxy.Serve(ctx, l) })
	t.Cleanup(func() {
		r.stop()
		serving.Wait()
	})
	return r
}

func (r *rig) await(what string, holds func(status) bool) {
	r.t.Helper()
	require.Eventually(r.t, func() bool { return holds(r.proxy.status()) }, time.Minute, 5*time.Millisecond, what)
}

// awaitBlocked waits until the first member has so many blocked clients.
func (r *rig) awaitBlocked(n int) {
	r.t.Helper()
	field := "blocked_clients:" + strconv.Itoa(n) + "\r"
	admin := dial(r.t, r.Addrs[0])
	defer admin.conn.Close()
	require.Eventually(r.t, func() bool { return strings.Contains(admin.do("INFO clients"), field) }, time.Minute, 5*time.Millisecond)
}

// gate carries the connections to one member, and harms the relays among them.
type gate struct {
	address string

	mu     sync.Mutex
	cuts   []cut // the first one applies to the present relays
	passed [2]int
	mute   bool // replies on relays vanish
	frozen bool // nothing passes on any connection
	relays []*passage
	late   []func() // deliver what the cuts have held back
}

// cut ends a relay after so many further bytes in one direction.
type cut struct {
	direction int
	bytes     int
}

const toMember, fromMember = 0, 1

type passage struct {
	ends    [2]net.Conn // the source of each direction
	relay   bool
	lost    [2]bool // the bytes of a direction vanish
	severed bool    // the proxy's end is closed, but the member does not know
}

// newGate returns a gate that spreads the connections over its targets, as a load balancer does.
func newGate(t *testing.T, targets ...string) *gate {
	t.Helper()
	l := listen(t)
	g := &gate{address: l.Addr().String()}
	var all sync.WaitGroup
	all.Go(func() {
		for n := 0; ; n++ {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := respconn.Dial(context.Background(), targets[n%len(targets)], time.Second, nil)
			if err != nil {
				_ = near.Close()
				continue
			}
			p := &passage{ends: [2]net.Conn{near, far}}
			all.Go(func() { g.carry(p, toMember) })
			all.Go(func() { g.carry(p, fromMember) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		g.set(func() { g.frozen = false })
		g.deliverLate()
		all.Wait()
	})
	return g
}

func (g *gate) set(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
}

func (g *gate) carry(p *passage, direction int) {
	buffer := make([]byte, 16<<10)
	for {
		n, err := p.ends[direction].Read(buffer)
		for frozen := true; frozen; {
			if g.set(func() { frozen = g.frozen }); frozen {
				time.Sleep(10 * time.Millisecond)
			}
		}
		passing, severed, cuts := g.admit(p, direction, buffer[:n])
		if len(passing) > 0 {
			_, _ = p.ends[1-direction].Write(passing)
		}
		if cuts {
			_ = p.ends[toMember].Close()
		}
		if err != nil && !severed && direction == toMember {
			closeWrite(p.ends[fromMember])
		} else if err != nil && direction == fromMember {
			_ = p.ends[toMember].Close()
			_ = p.ends[fromMember].Close()
		}
		if err != nil {
			return
		}
	}
}

// admit returns the bytes that pass, and whether the passage is severed, or is to be now.
func (g *gate) admit(p *passage, direction int, data []byte) (passing []byte, severed, cuts bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !p.relay && bytes.HasPrefix(data, []byte("*2\r\n$11\r\nDISKV.RELAY")) {
		p.relay = true
		g.relays = append(g.relays, p)
	}
	switch {
	case !p.relay:
		return data, false, false
	case p.severed || p.lost[direction] || g.mute && direction == fromMember:
		return nil, p.severed, false
	}
	g.passed[direction] += len(data)
	if len(g.cuts) == 0 || g.cuts[0].direction != direction {
		return data, false, false
	}
	left := g.cuts[0].bytes
	if left >= len(data) {
		g.cuts[0].bytes -= len(data)
		return data, false, false
	}
	g.cuts = g.cuts[1:]
	var held []byte
	if direction == toMember {
		held = bytes.Clone(data[left:])
	}
	g.sever(p, held)
	return data[:left], true, true
}

func (g *gate) sever(p *passage, held []byte) {
	p.severed = true
	g.late = append(g.late, func() {
		_, _ = p.ends[fromMember].Write(held)
		time.Sleep(10 * time.Millisecond)
		_ = p.ends[fromMember].Close()
	})
}

// cutNow ends all relays at the proxy's side. The member keeps its side until deliverLate.
func (g *gate) cutNow() {
	g.set(func() {
		for _, p := range g.relays {
			g.sever(p, nil)
			_ = p.ends[toMember].Close()
		}
		g.relays, g.mute = nil, false
	})
}

// silence lets the bytes of the present relays vanish in one direction. Both sides keep their sockets.
func (g *gate) silence(direction int) {
	g.set(func() {
		for _, p := range g.relays {
			p.lost[direction] = true
		}
	})
}

// deliverLate gives the member the rest of each cut round, as if it had thawed.
func (g *gate) deliverLate() {
	var late []func()
	g.set(func() { late, g.late = g.late, nil })
	for _, deliver := range late {
		deliver()
	}
}

// app is a connection that returns replies as they are.
type app struct {
	t    *testing.T
	conn net.Conn
	in   *resp.ReplyReader
	seen bytes.Buffer
}

func dial(t *testing.T, address string) *app {
	t.Helper()
	conn, err := respconn.Dial(t.Context(), address, time.Second, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	a := &app{t: t, conn: conn}
	a.in = resp.NewReplyReader(io.TeeReader(conn, &a.seen), resp.ReplyOptions{})
	return a
}

func (r *rig) connect() *app { return dial(r.t, r.address) }

// send sends the commands of a pipeline, which semicolons separate, and returns their number.
func (a *app) send(pipeline string) (commands int) {
	a.t.Helper()
	var encoded []byte
	for line := range strings.SplitSeq(pipeline, ";") {
		args, ok := resp.SplitInline([]byte(line))
		require.True(a.t, ok)
		encoded = resp.AppendCommand(encoded, args...)
		commands++
	}
	_, err := a.conn.Write(encoded)
	require.NoError(a.t, err)
	return commands
}

// read returns the next replies. The end of the connection is "EOF".
func (a *app) read(replies int) string {
	a.t.Helper()
	_ = a.conn.SetReadDeadline(time.Now().Add(time.Hour))
	var text string
	for range replies {
		_, err := a.in.ReadReply()
		if err != nil {
			return text + err.Error()
		}
		text += string(a.seen.Next(a.seen.Len() - a.in.Buffered()))
	}
	return text
}

func (a *app) do(pipeline string) string {
	a.t.Helper()
	return a.read(a.send(pipeline))
}

// expect requires the next replies, with a space for each line end.
func (a *app) expect(replies int, want string) {
	a.t.Helper()
	require.Equal(a.t, want, strings.TrimSpace(strings.ReplaceAll(a.read(replies), "\r\n", " ")))
}

func (a *app) check(pipeline, want string) {
	a.t.Helper()
	a.expect(a.send(pipeline), want)
}
