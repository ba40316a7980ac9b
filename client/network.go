package client

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/sys/names"
)

// network holds a client's connections, by address, and its goroutines.
type network struct {
	opt    Options
	trust  *trust
	names  *names.Cache
	ctx    context.Context // ends on close
	cancel context.CancelFunc

	mu      sync.Mutex
	closed  bool
	running sync.WaitGroup // call Add with mu held, and never after close
	nodes   map[string]*node
}

// node holds the connections to one member. A server answers each connection in
// order, so slow commands have their own connections. A read never waits for
// the sync of another goroutine's write.
type node struct {
	lanes [lanes]lane
	asked atomic.Bool // by Client.Ask, which may leave state on a connection
	down  atomic.Bool // the last dial has failed
}

// The lanes of a node. Each has its own connections.
const (
	laneRead = iota
	laneWrite
	// laneMoving carries commands for migrating shards. The new owner delays
	// them until the shard has arrived, and all later commands on the same
	// connection with them.
	laneMoving
	lanes
)

func onLaneRead() int { return laneRead }

// lane is a few connections that take turns.
type lane struct {
	next  atomic.Uint32
	slots []slot
}

// slot holds one connection, or the attempt to make one.
type slot struct {
	mu      sync.Mutex
	conn    *conn
	dialing *dialing
}

// dialing is a connection attempt that several callers may await.
type dialing struct {
	done chan struct{}
	conn *conn
	err  error
}

func newNetwork(o Options, t *trust) *network {
	n := &network{opt: o, trust: t, names: names.New(), nodes: make(map[string]*node)}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}

// start runs f on a goroutine that close waits for. After close it does nothing
// and returns false.
func (n *network) start(f func()) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return false
	}
	n.running.Go(f)
	return true
}

func (n *network) close() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.cancel() // ends every connection and every wait
	n.running.Wait()
	n.names.Close()
}

// node returns the node for an address, or nil after close.
func (n *network) node(addr string) *node {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return nil
	}
	nd := n.nodes[addr]
	if nd == nil {
		nd = new(node)
		for i := range nd.lanes {
			nd.lanes[i].slots = make([]slot, n.opt.Connections)
		}
		n.nodes[addr] = nd
	}
	return nd
}

// keep closes the connections to unwanted nodes, except to nodes with
// outstanding requests.
func (n *network) keep(wanted func(addr string) bool) {
	n.mu.Lock()
	unwanted := maps.Clone(n.nodes)
	maps.DeleteFunc(unwanted, func(addr string, nd *node) bool { return nd.asked.Load() || wanted(addr) })
	n.mu.Unlock()
	for addr, nd := range unwanted {
		if !nd.idle() { // without n.mu: connect locks the slot first, then n.mu
			continue
		}
		n.mu.Lock()
		if n.nodes[addr] == nd {
			delete(n.nodes, addr)
		}
		n.mu.Unlock()
		nd.close()
	}
}

func (nd *node) each(f func(s *slot)) {
	for i := range nd.lanes {
		for j := range nd.lanes[i].slots {
			s := &nd.lanes[i].slots[j]
			s.mu.Lock()
			f(s)
			s.mu.Unlock()
		}
	}
}

func (nd *node) idle() bool {
	idle := true
	nd.each(func(s *slot) {
		idle = idle && s.dialing == nil && (s.conn == nil || s.conn.idle())
	})
	return idle
}

func (nd *node) close() {
	nd.each(func(s *slot) {
		if s.conn != nil {
			s.conn.fail(errUnwanted)
			s.conn = nil
		}
	})
}

// exchange sends a command to a member of the cluster once. See [conn.exchange].
func (n *network) exchange(ctx context.Context, addr string, lane int, encoded []byte, giveUp func() bool) (v Value, sent bool, err error) {
	return n.send(ctx, addr, lane, false, encoded, giveUp)
}

// send is exchange, also for a question about the server itself: see [network.admit].
func (n *network) send(ctx context.Context, addr string, lane int, question bool, encoded []byte, giveUp func() bool) (v Value, sent bool, err error) {
	for {
		c, err := n.connect(ctx, addr, lane, giveUp)
		if err == nil {
			err = n.admit(ctx, c, question)
		}
		if err == nil {
			v, sent, err = c.exchange(ctx, encoded, giveUp)
		}
		if err == nil || sent || !errors.Is(err, errUnwanted) {
			return v, sent, err
		}
	}
}

// connect returns the next connection of a lane. It dials if there is none, and calls
// giveUp meanwhile, as [conn.exchange] does.
func (n *network) connect(ctx context.Context, addr string, lane int, giveUp func() bool) (*conn, error) {
	nd := n.node(addr)
	if nd == nil {
		return nil, ErrClosed
	}
	l := &nd.lanes[lane]
	c, d := n.begin(addr, nd, &l.slots[l.next.Add(1)%uint32(len(l.slots))])
	switch {
	case c != nil:
		return c, nil
	case d == nil:
		return nil, ErrClosed
	}
	for {
		select {
		case <-d.done:
			return d.conn, d.err
		case <-ctx.Done():
			return nil, ended(ctx)
		case <-time.After(slowAfter):
			if giveUp != nil && giveUp() {
				return nil, errSlow
			}
		}
	}
}

// begin returns the connection of a slot, or an attempt to make one. After close it returns
// neither.
func (n *network) begin(addr string, nd *node, s *slot) (*conn, *dialing) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != nil && !s.conn.broken() {
		return s.conn, nil
	}
	s.conn = nil
	if s.dialing == nil {
		d := &dialing{done: make(chan struct{})}
		if n.start(func() { n.dial(addr, nd, s, d) }) {
			s.dialing = d
		}
	}
	return nil, s.dialing
}
