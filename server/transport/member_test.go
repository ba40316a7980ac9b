package transport

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/sockets"
)

const (
	patience = time.Minute
	often    = 2 * time.Millisecond
)

// boots is the boot id of the newest member.
var boots atomic.Uint64

// member is one process of a group: a listening socket, a transport, and a record of
// its callbacks.
type member struct {
	*Transport
	listener net.Listener

	mu       sync.Mutex
	payloads [][]byte // in order of arrival
	heard    int
	lost     int
	inUse    []string
	cluster  uint64
	log      bytes.Buffer
}

// Write records log lines.
func (m *member) Write(b []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.log.Write(b)
}

// get reads a field of m under its lock.
func get[T any](m *member, of func(m *member) T) T {
	m.mu.Lock()
	defer m.mu.Unlock()
	return of(m)
}

func (m *member) received() int {
	return get(m, func(m *member) int { return len(m.payloads) })
}

func (m *member) first() []byte {
	return get(m, func(m *member) []byte { return m.payloads[0] })
}

// refusal returns the reason why the first peer refuses the connection, or "".
func (m *member) refusal() string {
	_, reason, _ := strings.Cut(m.Status()[0].Problem, "peer refused the connection: ")
	return reason
}

// Send queues one payload and dispatches it.
func (t *Transport) Send(to uint8, lane Lane, payload []byte) error {
	defer t.Dispatch()
	return t.Queue(to, lane, payload)
}

func (m *member) losses() int { return get(m, func(m *member) int { return m.lost }) }
func (m *member) logged() string {
	return get(m, func(m *member) string { return m.log.String() })
}

// hosts counts the loopback addresses of this process.
var hosts atomic.Uint32

// addresses returns n free addresses. Each has its own IP address, so that no other socket
// takes the port before a member listens.
func addresses(t *testing.T, network string, n int) []string {
	t.Helper()
	var all []string
	for i := range n {
		if network == "unix" {
			all = append(all, "unix:"+filepath.Join(t.TempDir(), "s"))
			continue
		}
		l, err := sockets.Listen("tcp", fmt.Sprintf("127.%d.%d.%d:0", 1+os.Getpid()/256%250, os.Getpid()%256, 1+hosts.Add(1)%250))
		require.NoError(t, err)
		defer l.Close()
		all = append(all, l.Addr().String())
		require.Len(t, all, i+1)
	}
	return all
}

// start starts member self of the group at peers, with options changed by with. The end
// of the test stops it.
func start(t *testing.T, peers []string, self uint8, with func(o *Options)) *member {
	t.Helper()
	m := &member{}
	o := Options{
		Group: 7, Self: self, Peers: peers,
		Cluster: func() uint64 { return get(m, func(m *member) uint64 { return m.cluster }) },
		Receive: func(_ uint8, payload []byte) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.payloads = append(m.payloads, payload)
		},
		Heard: func(uint8) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.heard++
		},
		Lost: func(uint8) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.lost++
		},
		InUse: func(_ uint8, reason string) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.inUse = append(m.inUse, reason)
		},
		BootID: boots.Add(1),
		Logger: slog.New(slog.NewTextHandler(m, nil)),
	}
	if with != nil {
		with(&o)
	}
	var err error
	m.Transport, err = New(o)
	require.NoError(t, err)
	network, rest, err := ParseAddress(peers[self])
	require.NoError(t, err)
	m.listener, err = sockets.Listen(network, rest)
	require.NoError(t, err)
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			conn, err := m.listener.Accept()
			if err != nil {
				return
			}
			accepting.Go(func() { m.hand(conn) })
		}
	})
	t.Cleanup(func() {
		m.stop()
		accepting.Wait()
	})
	m.Start()
	return m
}

// hand checks the first byte of a connection, as a server does.
func (m *member) hand(conn net.Conn) {
	first := make([]byte, 1)
	_, err := io.ReadFull(conn, first)
	if err == nil && IsChallenge(first[0]) && m.o.Credentials.Secret.Verify(conn, m.o.Peers[m.o.Self]) {
		_, err = io.ReadFull(conn, first)
	}
	if err != nil || !IsPeer(first[0]) {
		_ = conn.Close()
		return
	}
	m.Accept(Prepend(conn, first))
}

func (m *member) stop() {
	_ = m.listener.Close()
	m.Close()
}

// pair starts two members and waits until they are connected in both directions.
func pair(t *testing.T, network string, with func(o *Options)) (a, b *member) {
	t.Helper()
	peers := addresses(t, network, 2)
	a, b = start(t, peers, 0, with), start(t, peers, 1, with)
	connected(t, a)
	connected(t, b)
	return a, b
}

func connected(t *testing.T, m *member) {
	t.Helper()
	require.Eventually(t, func() bool { return m.Status()[0].Connected }, patience, often, "not connected")
}

// raw is a connection to a member on which the test sends its own bytes.
type raw struct {
	net.Conn
	t *testing.T
}

// dialRaw connects to m and sends first.
func dialRaw(t *testing.T, m *member, first []byte) raw {
	t.Helper()
	conn, err := sockets.Dial(m.listener.Addr().Network(), m.listener.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	r := raw{conn, t}
	r.send(first)
	return r
}

// greeted connects to m, which is member 0, as member 1.
func greeted(t *testing.T, m *member) raw {
	t.Helper()
	h := Hello{Group: m.o.Group, From: 1, To: 0, Size: uint8(len(m.o.Peers)), Version: 1}
	r := dialRaw(t, m, appendHello([]byte(Magic), h))
	require.True(t, r.reply().Accepted)
	return r
}

func (r raw) send(b []byte) {
	r.t.Helper()
	_, err := r.Write(b)
	require.NoError(r.t, err)
}

func (r raw) reply() helloReply {
	r.t.Helper()
	body, err := readGreeting(r, kindReply, maxReplySize)
	require.NoError(r.t, err)
	reply, err := decodeReply(body)
	require.NoError(r.t, err)
	return reply
}

func (r raw) frame() (frameHead, []byte) {
	r.t.Helper()
	head := make([]byte, frameHeadSize)
	_, err := io.ReadFull(r, head)
	require.NoError(r.t, err)
	h, err := decodeFrameHead(head)
	require.NoError(r.t, err)
	body := make([]byte, h.length)
	_, err = io.ReadFull(r, body)
	require.NoError(r.t, err)
	require.Equal(r.t, frameSum(head, body), h.sum)
	return h, body
}

// closedByPeer discards incoming bytes until the other side closes the connection.
func (r raw) closedByPeer() {
	r.t.Helper()
	_, err := io.Copy(io.Discard, r)
	var timeout net.Error
	if err != nil {
		require.ErrorAs(r.t, err, &timeout)
		require.False(r.t, timeout.Timeout(), "still open")
	}
}

// piped returns an option that dials through unbuffered pipes. accept returns the other
// end of the next pipe, after the greeting. The test then reads from it at its own
// pace.
func piped(t *testing.T) (with func(o *Options), accept func() raw) {
	t.Helper()
	conns := make(chan net.Conn)
	over := make(chan struct{})
	t.Cleanup(func() { close(over) })
	with = func(o *Options) {
		o.Dial = dialPipe(conns, over)
	}
	accept = func() raw {
		t.Helper()
		var r raw
		select {
		case conn := <-conns:
			r = raw{conn, t}
		case <-time.After(patience):
			require.Fail(t, "nobody dials")
		}
		t.Cleanup(func() { _ = r.Close() })
		magic := make([]byte, len(Magic))
		_, err := io.ReadFull(r, magic)
		require.NoError(t, err)
		require.Equal(t, Magic, string(magic))
		_, err = readGreeting(r, kindHello, helloSize)
		require.NoError(t, err)
		r.send(encodeReply(helloReply{Accepted: true, Version: 1}))
		return r
	}
	return with, accept
}
