package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"diskv/internal/redis/resp"
	"diskv/shard"
)

// Options are the settings of a client. A zero value selects the default.
type Options struct {
	// User and Password log each connection in. An empty User means the default user.
	User, Password string
	// FallbackPassword, if not empty, is sent to a member that refuses Password. It bridges
	// a change of the password.
	FallbackPassword string
	// TLS, if not nil, encrypts each connection. Without a ServerName it expects the host of
	// the member's address.
	TLS *tls.Config
	// Dial connects to "host:port" or "unix:/path". The default uses net.Dialer, and
	// keeps the last addresses of a name while its name server is silent.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Connections is the number of connections to each member for reads. The
	// client opens as many again for writes, and for migrating shards. Default
	// 2.
	Connections int
	// MaxWrites limits concurrent writes; further writes wait. Each needs a
	// session, which the cluster keeps for an hour. Default 1024.
	MaxWrites int
	// MaxReplyBytes limits the size of one reply. Default 1 GiB, which holds the largest value,
	// or ten million elements.
	MaxReplyBytes int64
	// DialTimeout limits the time to connect. Default 2 s.
	DialTimeout time.Duration
	// StallTimeout is the time without a byte after which a connection with
	// outstanding requests counts as lost. The default of 10 s is longer than a
	// server takes to report an unknown outcome.
	StallTimeout time.Duration
	// FailFast makes Open return at once when no member answers. By default
	// Open retries until its context ends.
	FailFast bool
}

func (o *Options) setDefaults() {
	o.Connections = cmp.Or(max(o.Connections, 0), 2)
	o.MaxWrites = cmp.Or(max(o.MaxWrites, 0), 1024)
	o.MaxReplyBytes = cmp.Or(max(o.MaxReplyBytes, 0), 1<<30)
	o.DialTimeout = cmp.Or(max(o.DialTimeout, 0), 2*time.Second)
	o.StallTimeout = cmp.Or(max(o.StallTimeout, 0), 10*time.Second)
}

// Client is a client of a cluster. It is safe for concurrent use.
type Client struct {
	net       *network
	routes    *routes
	refresher *refresher
	sessions  sessions
	writing   chan struct{} // a semaphore with MaxWrites places
}

// Open connects to a cluster through any of its members, given as "host:port"
// or "unix:/path". One reachable member is enough, and Open waits for one until
// ctx ends. After Open has returned, ctx has no effect on the client.
func Open(ctx context.Context, addrs ...string) (*Client, error) {
	return Options{}.Open(ctx, addrs...)
}

// Open is [Open] with settings.
func (o Options) Open(ctx context.Context, addrs ...string) (*Client, error) {
	if err := checkAddresses(addrs); err != nil {
		return nil, err
	}
	o.setDefaults()
	n := newNetwork(o, newTrust(addrs))
	c := &Client{
		net: n, routes: newRoutes(),
		sessions: sessions{use: sessionUse, stop: sessionStop},
		writing:  make(chan struct{}, o.MaxWrites),
	}
	c.refresher = &refresher{net: n, routes: c.routes, kick: make(chan struct{}, 1)}
	if err := o.reach(ctx, c.refresher.describe); err != nil {
		n.close()
		return nil, err
	}
	n.start(c.refresher.run)
	return c, nil
}

// reach calls ask until a member answers or ctx ends. It returns the error of
// the last attempt that ctx did not interrupt.
func (o *Options) reach(ctx context.Context, ask func(context.Context) error) error {
	var pause backoff
	var failure error
	for {
		err := ask(ctx)
		if err == nil {
			return nil
		}
		if refusesLogin(err) {
			return fmt.Errorf("%w: %w", ErrLogin, err)
		}
		if failure == nil || ctx.Err() == nil {
			failure = err
		}
		if o.FailFast || ctx.Err() != nil {
			return fmt.Errorf("no member answers: %w", failure)
		}
		pause.wait(ctx)
	}
}

func checkAddresses(addrs []string) error {
	if len(addrs) == 0 {
		return errors.New("no address: name at least one member of the cluster")
	}
	for _, a := range addrs {
		if err := shard.CheckAddress(a); err != nil {
			return err
		}
	}
	return nil
}

// Close closes all connections and waits for the client's goroutines to end.
// Pending calls fail with [ErrClosed]; writes that were already sent fail with
// [ErrUnknownOutcome] as well.
func (c *Client) Close() { c.net.close() }

// call returns a call for the group that owns a shard.
func (c *Client) call(what string, lane int, encoded []byte, id shard.ID) *call {
	return &call{
		what: what, encoded: encoded,
		lane:   func() int { return c.routes.lane(id, lane) },
		target: func() *group { return c.routes.group(id) },
		moved: func(addr string) bool {
			if c.routes.moved(id, addr) {
				c.refresher.learn(nil)
			}
			return true
		},
		learn:  c.refresher.learn,
		moving: func(is bool) { c.routes.setMoving(id, is) },
	}
}

// anyShard returns a shard whose group is known. It routes commands that any
// group can answer.
func (c *Client) anyShard() shard.ID {
	for i := range c.routes.of {
		if c.routes.of[i].Load() != nil {
			return shard.ID(i)
		}
	}
	return 0
}

// Ask sends one command to one member, once, and returns the reply. Use it for
// questions about that member, such as INFO. It follows no redirects and is not
// for writes. The client keeps its connections to that member, even outside its routes.
// For a server of another cluster it returns [ErrOtherCluster].
func (c *Client) Ask(ctx context.Context, addr string, words ...string) (Value, error) {
	if nd := c.net.node(addr); nd != nil {
		nd.asked.Store(true)
	}
	return c.net.ask(ctx, addr, Query(words...))
}

func (n *network) ask(ctx context.Context, addr string, cmd Command) (Value, error) {
	if err := cmd.check(); err != nil {
		return Value{}, err
	}
	v, _, err := n.send(ctx, addr, laneRead, true, resp.AppendCommand(nil, cmd.Args...), nil)
	if err == nil {
		err = v.Err()
	}
	if err != nil {
		return v, fmt.Errorf("%s: %w", addr, err)
	}
	return v, nil
}

// Group describes a replica group from the client's routes.
type Group struct {
	Leader  string // the member that the client takes for the leader
	Members []string
	Shards  []shard.Range // ascending
}

// Groups asks the cluster for its groups and returns them in the order of their
// first shard.
func (c *Client) Groups(ctx context.Context) ([]Group, error) {
	// A separate refresher, because the turn of the client's own one belongs to
	// its goroutine.
	fresh := &refresher{net: c.net, routes: c.routes}
	if err := fresh.describe(ctx); err != nil {
		return nil, fmt.Errorf("no member answers: %w", err)
	}
	return c.routes.describe(), nil
}
