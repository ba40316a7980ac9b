// Package redis serves the connections of Redis clients.
//
// A client resolves each command once (request.go). Commands of the state machine reach
// the event loop in batches (batch.go). Every other command has a handler in the file of
// its topic (commands.go). The packages below server/internal hold the parts that need no
// access to a client: pub/sub, tracking, the duties of the loop, and the commands of operators.
//
// Each client has a goroutine, which may block anywhere. While a client sends only small
// commands for this member, its goroutine sleeps and a poller serves it (polling.go).
package redis

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"diskv/internal/push"
	"diskv/internal/release"
	"diskv/internal/tracking"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/dispatch"
	"diskv/server/internal/admin"
	"diskv/server/internal/auth"
	"diskv/server/internal/barrier"
	"diskv/server/internal/cluster"
	"diskv/server/internal/duty"
	"diskv/server/internal/limits"
	"diskv/server/internal/pubsub"
	"diskv/server/internal/readers"
	"diskv/server/internal/replicas"
	"diskv/server/internal/reserve"
	"diskv/server/internal/settings"
	"diskv/server/internal/stats"
	"diskv/server/internal/tracer"
	"diskv/server/lobby"
	"diskv/server/monitor"
	"diskv/server/node"
	"diskv/server/route"
)

// Server holds the clients of one member.
type Server struct {
	opts     *config.Options
	node     *node.Node
	router   *route.Router
	member   *cluster.Member
	metrics  *monitor.Metrics
	monitor  *monitor.Monitor
	commands *commandTable
	removed  []*kv.Spec // by rename-command
	admin    *admin.Service
	replicas *replicas.Hub
	pollers  pollers

	// Only the event loop uses these.
	duties     *duty.Duties
	listener   *pubsub.Listener
	tracking   *tracking.Table
	dispatcher *dispatch.Dispatcher
	heldWaits  []node.Input // enter when nothing holds them any more

	settings    *settings.Values
	broker      *pubsub.Broker
	subscribers *pubsub.Counts
	tracked     tracking.Counts
	latency     stats.Latency
	traffic     stats.Traffic

	// The memory of all connections.
	limits   *limits.Limits
	unsent   unsentReplies
	readers  *readers.Pool
	partial  partialCommands
	pushed   *push.Memory
	waiting  *reserve.Account // of the dispatcher
	visitors visitors
	lobby    *lobby.Lobby

	users       *auth.Users
	unconfirmed unconfirmedClients
	aclLog      *auth.Log

	pause       pauses
	monitors    tracer.Monitors
	nextID      atomic.Uint64
	blocked     atomic.Int64 // see setBlocked
	fewReplicas atomic.Bool  // this member leads, and lacks the followers of min-replicas-to-write
	stopping    atomic.Bool  // set before the deadlines of all connections

	mu      sync.Mutex
	conns   map[net.Conn]*client // nil before the first byte
	serving sync.WaitGroup

	closed   chan struct{}
	sweeping sync.WaitGroup
	timing   bool // the [timeouts] of some client count; used by the sweeper
}

// New returns a server without clients.
func New(n *node.Node, router *route.Router, metrics *monitor.Metrics) (*Server, error) {
	o := n.Options()
	srv := &Server{
		opts: o, node: n, router: router, member: cluster.NewMember(n, router), metrics: metrics,
		commands: commandsOf(o), settings: settings.New(), broker: pubsub.NewBroker(o.MaxMemoryBytes),
		limits: limits.New(o, func() release.Level { return router.View().Level }, int(unsafe.Sizeof(command{}))),
		conns:  make(map[net.Conn]*client), closed: make(chan struct{}),
	}
	srv.openAccounts(n.Reserve())
	srv.duties = duty.New(n, srv.settings, metrics, &srv.traffic, func(now time.Duration) bool { return srv.pause.Load().lasts(now) })
	srv.subscribers = pubsub.NewCounts(n, srv.broker)
	srv.replicas = replicas.NewHub(n, router, srv.settings)
	metrics.Replicas, metrics.Feed = srv.replicas.Lag, srv.replicas
	srv.listener = pubsub.NewListener(n, srv.broker)
	srv.tracking = tracking.NewTable(&srv.settings.TrackedKeys, &srv.tracked)
	srv.admin = admin.New(admin.Member{
		Host: adminHost{srv}, Node: n, Router: router, Cluster: srv.member, Metrics: metrics,
		Settings: srv.settings, Traffic: &srv.traffic, Latency: &srv.latency, Broker: srv.broker, Tracked: &srv.tracked, Replicas: srv.replicas,
	})
	srv.lobby = lobby.New(max(o.MaxMemoryBytes/lobbyShare, minLobbyMemory))
	srv.unconfirmed.added = make(chan struct{}, 1)
	srv.aclLog = auth.NewLog(&srv.settings.Denials, &srv.traffic.Denied)
	metrics.Info = srv.admin.Info
	srv.monitor = monitor.New(n, router, metrics, srv)
	srv.settings.Unprotected.Store(o.Unprotected)
	most := fittingClients(int64(o.MaxClients))
	srv.settings.MaxClients.Store(most)
	if most < int64(o.MaxClients) {
		n.Logger().Warn("the limit of open files allows fewer clients than --max-clients: raise it with ulimit -n", "clients", most, "max clients", o.MaxClients)
	}
	err := srv.adoptFiles()
	if err != nil {
		return nil, err
	}
	if srv.users, err = auth.Open(n, router, srv.admin, srv.commands.catalog, &srv.stopping, srv.closed); err != nil {
		return nil, err
	}
	for range pollerCount() {
		p, err := newPoller(n)
		if err != nil {
			srv.Close()
			return nil, err
		}
		srv.pollers = append(srv.pollers, p)
	}
	srv.sweeping.Go(srv.sweep)
	srv.sweeping.Go(func() { srv.broker.Run(srv.closed, srv.relayLogged) })
	srv.sweeping.Go(func() { srv.replicas.Run(srv.closed) })
	srv.sweeping.Go(srv.watchViews)
	srv.sweeping.Go(srv.watchUsers)
	srv.sweeping.Go(srv.shareFiles)
	return srv, nil
}

// self returns the id of this member.
func (srv *Server) self() paxos.ReplicaID { return paxos.ReplicaID(srv.opts.Index) }

// BeginRound runs on the event loop, before it takes new batches.
func (srv *Server) BeginRound(r *replica.Replica) {
	srv.traceScripts(r)
	srv.duties.BeginRound(r)
	srv.trimReaders(r)
	srv.unsent.turn(r)
	srv.users.SeedPassword(r)
}

// BeforeReplies runs on the event loop, before it finishes requests.
func (srv *Server) BeforeReplies(r *replica.Replica) {
	srv.invalidate(r)
	srv.listener.Follow(r)
	srv.updateUsers(r)
	srv.updateDispatcher(r)
}

// EndRound runs on the event loop, after it has finished requests.
func (srv *Server) EndRound(r *replica.Replica, now time.Duration) {
	for _, p := range srv.pollers {
		p.endRound()
	}
	srv.replicas.EndRound(r, now)
	srv.serveWaiters(r)
	srv.duties.EndRound(r, now)
	srv.subscribers.Renew(r, now)
	if len(srv.unsent.parked) > 0 || len(srv.heldWaits) > 0 { // no input announces their turn
		srv.node.TickBy(now + node.TickInterval)
	}
}

// clients returns the served clients, the oldest first.
func (srv *Server) clients() []*client {
	srv.mu.Lock()
	all := slices.Collect(maps.Values(srv.conns))
	srv.mu.Unlock()
	all = slices.DeleteFunc(all, func(c *client) bool { return c == nil })
	slices.SortFunc(all, func(a, b *client) int { return cmp.Compare(a.id, b.id) })
	return all
}

// Drain accepts no more commands. It waits for the replies to the current ones, until
// the deadline.
func (srv *Server) Drain(deadline context.Context) {
	srv.stop()
	idle := make(chan struct{})
	go func() {
		srv.serving.Wait()
		close(idle)
	}()
	select {
	case <-idle:
	case <-deadline.Done():
	case <-srv.node.Done():
	}
}

// stop stops reading commands.
func (srv *Server) stop() {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	srv.stopping.Store(true)
	for conn, c := range srv.conns {
		_ = conn.SetReadDeadline(time.Now())
		_ = conn.SetWriteDeadline(time.Now().Add(stopTimeout))
		if c != nil {
			c.polling.recall()
		}
	}
}

// Close sends the finished replies, closes every connection and waits for the clients'
// goroutines. The event loop must not be running.
func (srv *Server) Close() {
	srv.broker.Close()
	srv.stop()
	for _, p := range srv.pollers {
		p.close()
	}
	close(srv.closed)
	srv.serving.Wait()
	srv.sweeping.Wait()
}

// catchUp reports whether this member has applied all acknowledged writes within a limit.
func (srv *Server) catchUp(limit time.Duration) bool {
	return barrier.Await(srv.node, limit, srv.closed)
}
