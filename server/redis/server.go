// Package redis serves the connections of Redis clients. It accepts them, and puts each one together from four parts
// below server/internal, none of which knows this package:
//
//   - conn owns the socket and its buffers.
//   - session owns the user, the database and the transaction.
//   - pipeline owns the order of replies, retries and forwarding.
//   - handlers answer the commands outside the log.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package redis

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/tracking"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
	"diskv/internal/sys/host"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/internal/admin"
	"diskv/server/internal/auth"
	"diskv/server/internal/cluster"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
	"diskv/server/internal/duty"
	"diskv/server/internal/handlers"
	"diskv/server/internal/limits"
	"diskv/server/internal/pipeline"
	"diskv/server/internal/pubsub"
	"diskv/server/internal/replicas"
	"diskv/server/internal/session"
	"diskv/server/internal/settings"
	"diskv/server/internal/stats"
	"diskv/server/internal/tracer"
	"diskv/server/monitor"
	"diskv/server/node"
	"diskv/server/route"
)

// Server holds the clients of one member.
type Server struct {
	opts     *config.Options
	node     *node.Node
	router   *route.Router
	cluster  *cluster.Member
	metrics  *monitor.Metrics
	commands *handlers.Table

	// What each of the four parts shares among all connections.
	pool      *conn.Pool
	realm     *session.Realm
	pipelines *pipeline.Member
	handlers  *handlers.Member

	admin       *admin.Service
	users       *auth.Users
	aclLog      *auth.Log
	replicas    *replicas.Hub
	settings    *settings.Values
	limits      *limits.Limits
	broker      *pubsub.Broker
	subscribers *pubsub.Counts
	monitors    tracer.Monitors
	tracked     tracking.Counts
	latency     stats.Latency
	traffic     stats.Traffic
	explainAt   atomic.Int64 // the uptime from which explainRefusal logs again

	// Only the event loop uses these.
	duties   *duty.Duties
	listener *pubsub.Listener

	background sync.WaitGroup
	shutdowns  chan net.Conn // capacity 1
}

// Commands returns all commands of a member with these options.
func Commands(o *config.Options) *kv.Table { return handlers.TableOf(o).Table.Table }

// New returns a server without clients.
func New(n *node.Node, router *route.Router, metrics *monitor.Metrics) (*Server, error) {
	o := n.Options()
	srv := &Server{
		opts: o, node: n, router: router, cluster: cluster.NewMember(n, router), metrics: metrics, shutdowns: make(chan net.Conn, 1),
		commands: handlers.TableOf(o), handlers: new(handlers.Member), settings: settings.New(), broker: pubsub.NewBroker(o.MaxMemoryBytes),
		limits: limits.New(o, func() release.Level { return router.View().Level }, int(unsafe.Sizeof(command.Command{}))),
	}
	srv.openServices()
	if err := srv.openPool(); err != nil {
		return nil, err
	}
	if err := srv.openParts(); err != nil {
		srv.Close()
		return nil, err
	}
	srv.background.Go(func() { srv.pool.Sweep(srv.eachSecond) })
	srv.background.Go(func() { srv.broker.Run(srv.pool.Closed(), srv.relayLogged) })
	srv.background.Go(func() { srv.replicas.Run(srv.pool.Closed()) })
	srv.background.Go(srv.handlers.WatchViews)
	srv.background.Go(srv.watchUsers)
	srv.background.Go(srv.shareFiles)
	return srv, nil
}

// openServices creates what works without connections.
func (srv *Server) openServices() {
	n := srv.node
	srv.duties = duty.New(n, srv.metrics, &srv.traffic)
	n.OnIndexDropped(srv.metrics.CountOverrun) // to the operator, it is an FT.CREATE that was refused late
	srv.subscribers = pubsub.NewCounts(n, srv.broker)
	srv.listener = pubsub.NewListener(n, srv.broker)
	srv.replicas = replicas.NewHub(n, srv.router, srv.settings)
	srv.aclLog = auth.NewLog(&srv.settings.Denials, &srv.traffic.Denied)
	srv.admin = admin.New(admin.Member{
		Host: srv.handlers, Node: n, Router: srv.router, Cluster: srv.cluster, Metrics: srv.metrics,
		Settings: srv.settings, Traffic: &srv.traffic, Latency: &srv.latency, Broker: srv.broker, Tracked: &srv.tracked, Replicas: srv.replicas,
	})
	srv.metrics.Replicas = srv.replicas.Lag
	srv.metrics.Feed = srv.replicas
	srv.metrics.Info = srv.admin.Info
}

func (srv *Server) openPool() (err error) {
	o := srv.opts
	srv.settings.Unprotected.Store(o.Unprotected)
	most := sizing.Clients(host.OpenFiles(), int64(o.MaxClients))
	srv.settings.MaxClients.Store(most)
	if most < int64(o.MaxClients) {
		srv.node.Logger().Warn("the limit of open files allows fewer clients than --max-clients: raise it with ulimit -n", "clients", most, "max clients", o.MaxClients)
	}
	least := srv.limits.At(release.First).Reader()
	env := conn.Env{
		Loop: srv.node, Options: o, Settings: srv.settings, Memory: srv.node.Reserve(),
		Traffic: &srv.traffic, Sockets: &srv.metrics.Clients, Unsent: &srv.metrics.UnsentBytes, SlowClients: &srv.metrics.SlowClients,
		Reader: resp.Options{
			MaxBulk: least.Bulk, MaxCommand: least.Command, MaxArgs: least.Args,
			Raised: func() resp.Limits { return srv.limits.Now().Reader() },
		},
	}
	srv.pool, err = conn.NewPool(env, func(used func() int64, least int64) conn.Account { return srv.node.Reserve().Open(used, least) })
	return err
}

// openParts reads the member's files, and prepares sessions, pipelines and handlers.
func (srv *Server) openParts() error {
	removed, err := srv.adoptFiles()
	if err != nil {
		return err
	}
	srv.users, err = auth.Open(srv.node, srv.router, srv.admin, srv.commands.Catalog, srv.pool.Stopping, srv.pool.Closed())
	if err != nil {
		return err
	}
	srv.node.Reserve().Open(srv.broker.Bytes, 0) // the broker has a fixed limit, but the other accounts must leave it that memory
	srv.realm = session.NewRealm(session.Env{
		Options: srv.opts, Settings: srv.settings, Limits: srv.limits, Users: srv.users, Denials: srv.aclLog, Node: srv.node, Router: srv.router,
	})
	srv.limitQueues(&srv.realm.Queues)
	srv.pipelines = pipeline.NewMember(pipeline.Env{
		Node: srv.node, Router: srv.router, Cluster: srv.cluster, Pool: srv.pool, Dispatcher: srv.node.Loop().Dispatcher(),
		Options: srv.opts, Settings: srv.settings, Limits: srv.limits, Removed: removed,
		Broker: srv.broker, Subscribers: srv.subscribers, Monitors: &srv.monitors,
		Metrics: srv.metrics, Traffic: &srv.traffic, Latency: &srv.latency,
	}, srv.node.Reserve())
	srv.node.OnRound(srv.pipelines.Facts)
	srv.pipelines.Shortage.Notes = srv.node
	srv.node.OnNote(srv.pipelines.Shortage.Receive)
	*srv.handlers = handlers.Member{
		Options: srv.opts, Commands: srv.commands, Node: srv.node, Router: srv.router, Cluster: srv.cluster, Pool: srv.pool, Pipelines: srv.pipelines,
		Cursors: srv.pipelines.Cursors,
		Admin:   srv.admin, Monitor: monitor.New(srv.node, srv.router, srv.metrics, srv), Replicas: srv.replicas, Users: srv.users, Denials: srv.aclLog,
		Broker: srv.broker, Subscribers: srv.subscribers, Monitors: &srv.monitors, Tracking: srv.openTracking(),
	}
	return nil
}

// The limits of accounts in a full member, in bytes.
const (
	leastTracked = 4 << 20
	leastQueued  = 16 << 20
	leastWatched = 1 << 20
)

// watchShare is the divisor of the spare memory for watched keys. Connections, subscriptions and tracking need the rest.
const watchShare = 10

// limitQueues bounds the open transactions. Where the data leaves little, those beside the one that grows get half of leastQueued.
func (srv *Server) limitQueues(queues *session.Queues) {
	free := srv.node.Reserve()
	account := free.Open(queues.Bytes, leastQueued/2)
	queues.Limit = func() int64 { return max(account.Limit(), min(free.Spare()/2, leastQueued)) }
	queues.Most = func() int64 { return max(free.Spare()/2, leastQueued) } // EXEC copies a transaction
	queues.MostWatched = func() int64 { return max(free.Spare()/watchShare, leastWatched) }
}

// openTracking returns the table of tracked keys. It is full for ever, so it leaves half of its limit to the users that come and go.
func (srv *Server) openTracking() (table *tracking.Table) {
	account := srv.node.Reserve().Open(func() int64 { return table.Bytes() }, 2*leastTracked)
	return tracking.NewTable(&srv.settings.TrackedKeys, func() int64 { return account.Limit() / 2 }, &srv.tracked)
}

// BeginRound runs on the event loop, before it takes new batches.
func (srv *Server) BeginRound(r *replica.Replica) {
	srv.traceScripts(r)
	srv.duties.BeginRound(r)
	srv.pipelines.BeginRound(r)
	srv.users.SeedPassword(r)
}

// BeforeReplies runs on the event loop, before it finishes requests.
func (srv *Server) BeforeReplies(r *replica.Replica) {
	srv.admin.WatchMembers()
	srv.handlers.Invalidate(r)
	srv.listener.Follow(r)
	srv.updateUsers(r)
}

// EndRound runs on the event loop, after it has finished requests.
func (srv *Server) EndRound(r *replica.Replica, now time.Duration) {
	srv.pool.EndRound()
	srv.replicas.EndRound(r, now)
	srv.pipelines.EndRound(r, now)
	srv.duties.EndRound(r, now)
	srv.subscribers.Renew(r, now)
}

// traceScripts shows the commands of this round's scripts to all monitors.
func (srv *Server) traceScripts(r *replica.Replica) {
	if !srv.opts.Shardmaster() {
		store := node.StoreOf(r)
		store.TraceScripts(srv.monitors.ForScripts(store))
	}
}

// relayLogged sends the publications of logged commands to the members of all other groups.
func (srv *Server) relayLogged(logged []kv.Publication) {
	others := srv.router.OtherGroups()
	for _, p := range logged {
		srv.router.RelayLater(others, resp.AppendCommand(nil, []byte("PUBLISH"), p.Channel, p.Payload))
	}
}

func (srv *Server) eachSecond() {
	srv.sampleTraffic()
	if srv.settings.MinReplicas.Load() > 0 {
		srv.node.Post(srv.pipelines.CountReplicas)
	}
}

// sampleTraffic renews the rates of INFO.
func (srv *Server) sampleTraffic() {
	t := &srv.traffic
	t.Meter.Sample(srv.node.Uptime(), stats.Flow{
		Commands: float64(srv.metrics.Processed()), BytesIn: float64(t.BytesIn.Load()), BytesOut: float64(t.BytesOut.Load()),
		FromSource: float64(srv.metrics.SourceBytes.Load()), ToReplicas: float64(srv.replicas.BytesOut.Load()),
	})
}

// Monitor returns the monitor that describes this server.
func (srv *Server) Monitor() *monitor.Monitor { return srv.handlers.Monitor }

// Connections implements [monitor.Clients].
func (srv *Server) Connections(yield func(monitor.Origin, monitor.Usage) bool) {
	srv.handlers.Connections(yield)
}

// Shutdowns delivers the connection of a client that has sent SHUTDOWN. The receiver stops the member, and
// closes the connection last, because a script takes that as the sign that it may start the next process.
func (srv *Server) Shutdowns() <-chan net.Conn { return srv.shutdowns }

// Drain accepts no more commands. It waits for the replies to the current ones, until
// the deadline.
func (srv *Server) Drain(deadline context.Context) {
	srv.pool.Stop()
	idle := make(chan struct{})
	go func() {
		srv.pool.Wait()
		close(idle)
	}()
	select {
	case <-idle:
	case <-deadline.Done():
	case <-srv.node.Done():
	}
}

// Close sends the finished replies, closes every connection and waits for the clients'
// goroutines. The event loop must not be running.
func (srv *Server) Close() {
	srv.broker.Close()
	srv.pool.Close()
	srv.background.Wait()
	select {
	case unheard := <-srv.shutdowns:
		_ = unheard.Close()
	default:
	}
}
