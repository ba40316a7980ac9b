package transport

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
)

// world is a network of machines with an IP address each, and a DNS that changes only when the test says so.
// An address without a machine drops all packets.
type world struct {
	t      *testing.T
	peers  []string
	secret Secret

	mu       sync.Mutex
	dns      map[string]string   // IP address by "host:port"
	machines map[string]*machine // by IP address
	dialled  []string            // each target so far
	sockets  []net.Conn
}

// machine runs one process.
type machine struct {
	*member
	ip       string
	listen   string
	source   string // the IP address from which its connections seem to come
	local    string // the IP address that its own sockets report
	gone     atomic.Bool
	mistaken atomic.Int32 // hellos for another member
}

func newWorld(t *testing.T, size int) *world {
	t.Helper()
	w := &world{t: t, secret: "the secret of this test", dns: map[string]string{}, machines: map[string]*machine{}}
	for i := range size {
		w.peers = append(w.peers, fmt.Sprintf("member%d.test:7379", i))
	}
	t.Cleanup(func() {
		for _, conn := range w.sockets {
			_ = conn.Close()
		}
	})
	return w
}

// newMachine returns a machine at a new IP address.
func (w *world) newMachine() *machine {
	listen := addresses(w.t, "tcp", 1)[0]
	ip, _, _ := net.SplitHostPort(listen)
	return &machine{ip: ip, listen: listen, source: ip, local: ip}
}

func (w *world) plugIn(m *machine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.machines[m.ip] = m
}

// point sets the answer of DNS for a member. An empty one is "no such host".
func (w *world) point(index int, ip string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dns[w.peers[index]] = ip
}

// A quirk changes a machine before its member starts.
type quirk func(w *world, index int, m *machine)

func inDNS(w *world, index int, m *machine) { w.point(index, m.ip) }

// behindNAT gives connections a source address that drops packets.
func behindNAT(w *world, _ int, m *machine) { m.source = w.newMachine().ip }

// unaware hides the machine's address from its own sockets.
func unaware(w *world, _ int, m *machine) { m.local = w.newMachine().ip }

// boot starts a member on a new machine.
func (w *world) boot(index int, quirks ...quirk) *machine {
	w.t.Helper()
	m := w.newMachine()
	for _, q := range quirks {
		q(w, index, m)
	}
	w.plugIn(m)
	m.member = start(w.t, slices.Repeat([]string{m.listen}, len(w.peers)), uint8(index), func(o *Options) {
		o.Peers = w.peers
		o.Credentials.Secret = w.secret
		o.Mistaken = func(Hello) { m.mistaken.Add(1) }
		o.Dial = func(ctx context.Context, target string) (net.Conn, error) { return w.dial(ctx, m, target) }
	})
	return m
}

// bootAll starts a group with a correct DNS, and lets it run for a moment.
func (w *world) bootAll() (group []*machine) {
	w.t.Helper()
	for i := range w.peers {
		group = append(group, w.boot(i, inDNS))
	}
	w.requireWhole(group...)
	if !bubble.Real {
		time.Sleep(3 * time.Second)
	}
	return group
}

// stranger points the name of a member at a port where only the test accepts.
func (w *world) stranger(index int) net.Listener {
	w.t.Helper()
	m := w.newMachine()
	l, err := sockets.Listen("tcp", m.listen)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { _ = l.Close() })
	w.plugIn(m)
	w.point(index, m.ip)
	return l
}

// shutDown stops a member, which closes its connections. Its address drops packets from then on.
func (w *world) shutDown(m *machine) {
	w.mu.Lock()
	delete(w.machines, m.ip)
	w.mu.Unlock()
	m.stop()
}

func (w *world) dial(ctx context.Context, from *machine, target string) (net.Conn, error) {
	w.mu.Lock()
	w.dialled = append(w.dialled, target)
	ip, _, _ := net.SplitHostPort(target)
	if slices.Contains(w.peers, target) {
		ip = w.dns[target]
	}
	to := w.machines[ip]
	w.mu.Unlock()
	switch {
	case ip == "":
		return nil, &net.DNSError{Err: "no such host", Name: target, IsNotFound: true}
	case to == nil || to.gone.Load() || from.gone.Load():
		<-ctx.Done()
		return nil, ctx.Err()
	}
	conn, err := sockets.DialWith(ctx, &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from.source)}}, "tcp", to.listen)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sockets = append(w.sockets, conn)
	return cable{conn, from, to}, nil
}

// requireWhole waits until both lanes work between any two members. In virtual time, that may take three seconds.
func (w *world) requireWhole(group ...*machine) {
	w.t.Helper()
	limit := 3 * time.Second
	if bubble.Real {
		limit = patience
	}
	round := boots.Add(1)
	require.Eventually(w.t, func() bool {
		whole := true
		for _, from := range group {
			for _, to := range group {
				for _, lane := range []Lane{LaneControl, LaneBulk} {
					text := fmt.Sprint(round, from.ip, " ", lane)
					if from != to && !to.has(text) {
						_ = from.Send(to.o.Self, lane, []byte(text))
						whole = false
					}
				}
			}
		}
		return whole
	}, limit, 20*time.Millisecond)
}

func (m *machine) has(text string) bool {
	return get(m.member, func(m *member) bool {
		return slices.ContainsFunc(m.payloads, func(payload []byte) bool { return string(payload) == text })
	})
}

// cable is the dialler's end of a connection. It carries nothing, not even a close, once a machine is gone.
type cable struct {
	net.Conn
	from, to *machine
}

func (c cable) cut() bool           { return c.from.gone.Load() || c.to.gone.Load() }
func (c cable) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.from.local)} }

func (c cable) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || !c.cut() {
			return n, err
		}
	}
}

func (c cable) Write(b []byte) (int, error) {
	if c.cut() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c cable) Close() error {
	if c.from.gone.Load() {
		return c.SetDeadline(time.Now())
	}
	return c.Conn.Close()
}
