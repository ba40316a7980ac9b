package server

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"diskv/internal/sys/sockets"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/internal/follow"
	"diskv/server/internal/graphs"
	"diskv/server/internal/idle"
	"diskv/server/internal/inherit"
	"diskv/server/join"
	"diskv/server/lobby"
	"diskv/server/monitor"
	"diskv/server/node"
	"diskv/server/redis"
	"diskv/server/route"
)

// Options configure a member.
type Options = config.Options

// Node is one member in this process, with its directory, its peers and its clients.
type Node struct {
	opts     Options
	metrics  *monitor.Metrics
	node     *node.Node
	listener net.Listener
	others   []net.Listener // of Options.Sockets
	http     net.Listener   // nil without --http
	sentinel net.Listener   // nil without --sentinel-listen
	router   *route.Router
	redis    *redis.Server
}

// Open locks and checks the directory, loads its data and opens the listening sockets.
// Every error names the faulty option or file. With Options.Join, an empty member first waits
// for its place; [join.Run] does that with a context.
func Open(o Options) (*Node, error) {
	if err := join.Run(context.Background(), o); err != nil {
		return nil, err
	}
	join.Resume(&o)
	err := o.Complete()
	if err == nil {
		err = o.LoadTLS()
	}
	if err == nil {
		err = redis.CheckFiles(&o)
	}
	if err != nil {
		return nil, err
	}
	n := &Node{opts: o, metrics: monitor.NewMetrics(redis.Commands(&o), o.SlowSync)}
	n.node, err = node.Open(&n.opts, n.metrics.ObserveSync)
	if err != nil {
		return nil, err
	}
	n.node.OnColdRead(n.metrics.ObserveColdRead)
	if err := n.connect(); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// connect opens the sockets and creates the parts above the event loop.
func (n *Node) connect() (err error) {
	err = n.listenForClients()
	if err != nil {
		return err
	}
	if n.opts.SentinelListen != "" {
		n.sentinel, err = listen("--sentinel-listen", n.opts.SentinelListen, false)
		if err != nil {
			return err
		}
	}
	if n.opts.HTTP != "" {
		n.http, err = sockets.Listen("tcp", n.opts.HTTP)
		if err != nil {
			return listenError("--http", err)
		}
		n.http = lobby.Listen(n.http, maxHTTPConnections)
		if config := n.opts.ServerTLS(); config != nil {
			n.http = tls.NewListener(n.http, config)
		}
	}
	n.router = route.New(n.node, n.Addr())
	n.redis, err = redis.New(n.node, n.router, n.metrics)
	return err
}

// Close releases a node that was opened but will not run.
func (n *Node) Close() { _ = n.close() }

// close releases all parts, and returns the failure that ended the event loop, if any.
func (n *Node) close() error {
	for _, l := range append(n.clientListeners(), n.http, n.sentinel) {
		if l != nil {
			_ = l.Close()
		}
	}
	if n.router != nil {
		n.router.Close() // first, so that no client waits for another member
	}
	if n.redis != nil {
		n.redis.Close()
	}
	return n.node.Close()
}

// Run serves with an opened node until ctx ends, a client sends SHUTDOWN, or the node fails. If the node loses its
// disk, Run opens the same directory again, and the next node recovers its data from the
// other members. Run does the same for as long as a member of a group cannot read its disk.
func Run(ctx context.Context, n *Node) error {
	for {
		err := n.run(ctx)
		if !node.Reopens(err) {
			return err
		}
		n, err = Open(n.opts)
		if err != nil {
			return err
		}
	}
}

// Run is the function [Run] as a method.
func (n *Node) Run(ctx context.Context) error { return Run(ctx, n) }

// run serves until ctx ends, the disk fails or the member is retired. When ctx ends, run transfers the
// leadership, closes the log and returns nil.
func (n *Node) run(ctx context.Context) error {
	logger, id := n.node.Logger(), n.Recovered().Identity
	logger.Info("serving", "listen", n.Addr(), "dir", n.node.Dir().Path(), "boot", id.Boot, "phase", id.Phase.String())
	follower, sentinels := follow.New(n.node, &n.metrics.SourceBytes), follow.NewSentinelWatcher(n.node)
	builder := graphs.New(n.node)
	n.node.Start(node.Hooks{
		BeforeInputs: n.redis.BeginRound, BeforeOutput: n.router.Step,
		BeforeSend: func(r *replica.Replica) {
			n.router.Publish(r)
			n.redis.BeforeReplies(r)
		},
		AfterOutput: func(r *replica.Replica, now time.Duration) {
			n.redis.EndRound(r, now)
			follower.Watch(r)
			sentinels.Watch(r)
			builder.Watch(r)
		},
		Decided: n.metrics.ObserveDecided,
	})
	n.router.Start()
	var serving sync.WaitGroup
	for _, l := range n.clientListeners() {
		serving.Go(func() { n.acceptLoop(l, n.redis.Accept) })
	}
	if n.sentinel != nil {
		accept := n.redis.OpenSentinel()
		serving.Go(func() { n.acceptLoop(n.sentinel, accept) })
	}
	serving.Go(func() { n.redis.Monitor().Run(n.http) })
	serving.Go(func() { idle.Watch(n.node) })
	serving.Go(follower.Run)
	serving.Go(sentinels.Run)
	serving.Go(builder.Run)
	serving.Go(inherit.New(n.node, n.router).Run)

	select {
	case <-ctx.Done():
		logger.Info("stopping", "cause", context.Cause(ctx))
		n.drain()
		n.node.SecureFiles()
	case client := <-n.redis.Shutdowns():
		defer client.Close()
		logger.Info("stopping", "cause", "SHUTDOWN", "client", client.RemoteAddr())
		n.drain()
		n.node.SecureFiles()
	case <-n.node.Retired():
		n.drain()
	case <-n.node.Done():
	}
	n.node.Stop()
	n.refuseClients()
	if n.sentinel != nil {
		_ = n.sentinel.Close()
	}
	serving.Wait()
	if err := n.close(); err != nil {
		return err
	}
	logger.Info("stopped")
	return nil
}

// drain hands the leadership over, and lets the commands of clients end.
func (n *Node) drain() {
	deadline, cancel := context.WithTimeout(context.Background(), n.opts.ShutdownTimeout)
	defer cancel()
	n.node.RetireLease()
	n.node.TransferLeadership(deadline)
	n.refuseClients()
	brief, end := n.node.UnlessLong(deadline)
	defer end()
	n.redis.Drain(brief)
}

// Status describes the member. It fails when the member is stopping.
func (n *Node) Status() (node.Status, error) { return n.node.Status() }

// Recovered returns the status that Open has restored from the directory. Call it
// before Run.
func (n *Node) Recovered() replica.Status { return n.node.Recovered() }
