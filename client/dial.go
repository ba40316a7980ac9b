package client

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"

	"diskv/internal/redis/verdict"
)

// dial fills a slot with a connection to a member.
func (n *network) dial(addr string, nd *node, s *slot, d *dialing) {
	d.conn, d.err = n.enter(addr)
	if n.ctx.Err() != nil {
		d.err = ErrClosed
	}
	nd.down.Store(d.err != nil)
	s.mu.Lock()
	s.conn, s.dialing = d.conn, nil
	s.mu.Unlock()
	close(d.done)
}

// enter connects to a member, through a given address if one leads to it.
func (n *network) enter(addr string) (*conn, error) {
	via, at := n.trust.entrance(addr)
	if via != "" {
		c, id, err := n.open(via)
		if err == nil && id.place == at {
			return c, nil
		}
		if refusesLogin(err) {
			return nil, err
		}
		if err == nil { // a load balancer has chosen another member
			c.fail(errUnwanted)
		}
		n.trust.closeEntrance(at)
	}
	c, _, err := n.open(addr)
	return c, err
}

// open connects to an address, checks the server and logs in.
func (n *network) open(addr string) (*conn, *identity, error) {
	ctx, cancel := context.WithTimeout(n.ctx, n.opt.DialTimeout)
	defer cancel()
	c, err := n.link(ctx, addr)
	if err != nil {
		return nil, nil, err
	}
	id, err := n.check(n.ctx, c) // StallTimeout limits each of its questions
	if err != nil {
		c.fail(err)
		return nil, nil, err
	}
	return c, id, nil
}

// link starts a connection to an address. It ends with the network.
func (n *network) link(ctx context.Context, addr string) (*conn, error) {
	nc, err := n.dialAddress(ctx, addr)
	if err == nil && n.opt.TLS != nil {
		nc, err = n.encrypt(ctx, nc, addr)
	}
	if err != nil {
		return nil, err
	}
	c := newConn(nc, &n.opt)
	c.addr = addr
	stop := context.AfterFunc(n.ctx, func() { c.fail(ErrClosed) })
	if !n.start(c.write) || !n.start(func() { defer stop(); c.read() }) {
		c.fail(ErrClosed)
		return nil, ErrClosed
	}
	return c, nil
}

// check identifies the server of a connection, and logs in unless it belongs to another
// cluster.
func (n *network) check(ctx context.Context, c *conn) (*identity, error) {
	given := n.trust.isGiven(c.addr)
	id, err := identify(ctx, c)
	is := unproven
	if err == nil {
		is, err = n.trust.judge(c.addr, id)
	}
	if err == nil && is == unclear {
		err = n.clarify(ctx, c, id)
		is = member
	}
	switch {
	case refusesLogin(err) && !given:
		return nil, foreignLoginError{err}
	case err != nil:
		return nil, err
	case is == member || given || n.trust.resembles(id):
		err = n.logIn(ctx, c)
	}
	c.proven.Store(err == nil && is == member)
	return id, err
}

// foreignLoginError is a refused login at a server that may belong to another cluster. It hides
// the reply, which would end a call with [ErrLogin].
type foreignLoginError struct{ error }

// clarify returns nil if an unclear server is a member. It logs in only if the server demands that.
func (n *network) clarify(ctx context.Context, c *conn, id *identity) error {
	err := id.examine(ctx, c)
	if verdict.CodeOf(err) == codeNoLogin {
		err = n.logIn(ctx, c)
		if err == nil {
			err = id.examine(ctx, c)
		}
	}
	if err != nil {
		return err
	}
	return n.trust.settle(c.addr, id, n.leadsBack(ctx, id))
}

// leadsBack decides about a server in a sharded cluster without a common id, because one of
// them has not reached its shardmasters. It follows the server's addresses of the groups that
// the client knows. Without any answer, only a second id for one group counts against the server.
func (n *network) leadsBack(ctx context.Context, id *identity) bool {
	ctx, cancel := context.WithTimeout(ctx, n.opt.DialTimeout/2)
	known := n.trust.knownGroups()
	_, rival := known[id.group]
	answers := make(chan bool, 1)
	var asking sync.WaitGroup
	asked := 0
	for group, want := range known {
		if group == id.group || asked >= maxWitnesses {
			continue
		}
		for _, addr := range id.groups[group] {
			asked++
			asking.Go(func() {
				if got := n.clusterAt(ctx, addr); got != 0 {
					select {
					case answers <- got == want:
					default:
					}
					cancel()
				}
			})
		}
	}
	asking.Wait()
	cancel()
	select {
	case ours := <-answers:
		return ours
	default:
		return !rival
	}
}

// maxWitnesses is about the most addresses that leadsBack asks.
const maxWitnesses = 6

// clusterAt returns the cluster id of the server at an address, or 0.
func (n *network) clusterAt(ctx context.Context, addr string) uint64 {
	c, err := n.link(ctx, addr)
	if err != nil {
		return 0
	}
	defer c.fail(errUnwanted)
	id, err := identify(ctx, c)
	if err != nil {
		return 0
	}
	return id.cluster
}

// admit checks a connection again while its server is unproven. Only a question about the
// server itself may go to an unproven one at an advertised address.
func (n *network) admit(ctx context.Context, c *conn, question bool) error {
	if c.proven.Load() {
		return nil
	}
	if _, err := n.check(ctx, c); err != nil {
		if ctx.Err() == nil {
			c.fail(err)
		}
		return err
	}
	if !c.proven.Load() && !question && !n.trust.isGiven(c.addr) {
		return fmt.Errorf("%w, or it or the given member has no cluster id yet", ErrOtherCluster)
	}
	return nil
}

// dialAddress connects to host:port or unix:/path.
func (n *network) dialAddress(ctx context.Context, addr string) (net.Conn, error) {
	if n.opt.Dial != nil {
		return n.opt.Dial(ctx, addr)
	}
	network := "tcp"
	if path, ok := strings.CutPrefix(addr, "unix:"); ok {
		network, addr = "unix", path
	}
	return n.names.Dial(ctx, new(net.Dialer), network, addr)
}
