package redis

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
	"diskv/internal/redis/tracking"
	"diskv/internal/state/sizing"
	"diskv/internal/sys/host"
	"diskv/internal/sys/loglimit"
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
	"diskv/server/internal/mempool"
	"diskv/server/internal/oncall"
	"diskv/server/internal/pipeline"
	"diskv/server/internal/pubsub"
	"diskv/server/internal/replicas"
	"diskv/server/internal/session"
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
	cluster  *cluster.Member
	metrics  *monitor.Metrics
	memory   *mempool.Pool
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
	onCall      *oncall.Watcher
	settings    *settings.Values
	limits      *limits.Limits
	broker      *pubsub.Broker
	recovery    *pubsub.Recovery
	subscribers *pubsub.Counts
	monitors    tracer.Monitors
	tracked     tracking.Counts
	latency     stats.Latency
	traffic     stats.Traffic
	explainAt   atomic.Int64 // the uptime from which explainRefusal logs again
	wasMaster   bool         // at the last followPromotion; only the sweeper uses it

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
		commands: handlers.TableOf(o), handlers: new(handlers.Member), settings: settings.New(), memory: n.Reserve().Pool(),
		limits: limits.New(o, int(unsafe.Sizeof(command.Command{}))),
	}
	srv.broker = pubsub.NewBroker(o.MaxMemoryBytes, srv.memory)
	srv.broker.OnAnnouncement(handlers.Announcer(router))
	srv.recovery = pubsub.NewRecovery(srv.broker, router)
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
	srv.background.Go(func() { srv.recovery.Run(srv.pool.Closed()) })
	srv.background.Go(func() { srv.replicas.Run(srv.pool.Closed()) })
	srv.background.Go(func() { srv.onCall.Run(srv.pool.Closed()) })
	srv.background.Go(srv.handlers.WatchViews)
	srv.background.Go(srv.watchUsers)
	srv.background.Go(srv.users.RemindShardmasters)
	srv.background.Go(srv.shareFiles)
	return srv, nil
}

// openServices creates what works without connections.
func (srv *Server) openServices() {
	n := srv.node
	srv.duties = duty.New(n, srv.metrics, &srv.traffic)
	srv.subscribers = pubsub.NewCounts(n, srv.broker)
	srv.router.WatchSilence(srv.subscribers.Directory.HasFallenSilent)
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
	srv.onCall = oncall.New(srv.withStore, srv.handlers.Traffic, func() string { return srv.admin.Text(oncall.ListSetting) })
	if !srv.opts.Shardmaster() {
		srv.metrics.OnCall = srv.onCall
	}
}

// withStore implements [oncall.Store].
func (srv *Server) withStore(use func(*kv.Store)) error {
	return srv.node.DoBetweenCommands(func(r *replica.Replica) { use(node.StoreOf(r)) })
}

// The connections without a login get --max-memory divided by lobbyShare, and at least the memory for about 500 logins at the same time.
const lobbyShare, leastLobby = 16, 32 << 20

func (srv *Server) openPool() (err error) {
	o := srv.opts
	srv.settings.Unprotected.Store(o.Unprotected)
	most := sizing.Clients(host.OpenFiles(), int64(o.MaxClients))
	srv.settings.MaxClients.Store(most)
	if most < int64(o.MaxClients) {
		srv.node.Logger().Warn(sizing.FewFiles, "clients", most, "max clients", o.MaxClients)
	}
	least := limits.Least(o).Reader()
	env := conn.Env{
		Loop: srv.node, Options: o, Settings: srv.settings, Memory: srv.memory, Lobby: lobby.New(max(o.MaxMemoryBytes/lobbyShare, leastLobby)),
		Traffic: &srv.traffic, Sockets: &srv.metrics.Clients, Unsent: &srv.metrics.UnsentBytes, SlowClients: &srv.metrics.SlowClients,
		Reader: resp.Options{
			MaxBulk: least.Bulk, MaxCommand: least.Command, MaxArgs: least.Args,
			Raised: srv.limits.Reader,
		},
	}
	srv.pool, err = conn.NewPool(env)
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
	srv.realm = session.NewRealm(session.Env{
		Options: srv.opts, Settings: srv.settings, Limits: srv.limits, Users: srv.users, Denials: srv.aclLog, Node: srv.node, Router: srv.router,
		Memory: srv.memory, Warn: loglimit.New(srv.node.Logger()).Warn,
	})
	srv.pipelines = pipeline.NewMember(pipeline.Env{
		Node: srv.node, Router: srv.router, Cluster: srv.cluster, Pool: srv.pool, Dispatcher: srv.node.Loop().Dispatcher(),
		Options: srv.opts, Settings: srv.settings, Limits: srv.limits, Removed: removed,
		Broker: srv.broker, Subscribers: srv.subscribers, Replicas: srv.replicas.Messages, Monitors: &srv.monitors,
		Metrics: srv.metrics, Traffic: &srv.traffic, Latency: &srv.latency, HotKeys: &srv.onCall.HotKeys,
	}, srv.node.Reserve())
	srv.node.OnRound(srv.pipelines.Facts)
	srv.pipelines.Shortage.Notes = srv.node
	srv.node.OnNote(srv.pipelines.Shortage.Receive)
	*srv.handlers = handlers.Member{
		Options: srv.opts, Commands: srv.commands, Node: srv.node, Router: srv.router, Cluster: srv.cluster, Pool: srv.pool, Pipelines: srv.pipelines,
		Cursors: srv.pipelines.Cursors, OnCall: srv.onCall,
		Admin: srv.admin, Monitor: monitor.New(srv.node, srv.router, srv.metrics, srv), Replicas: srv.replicas, Users: srv.users, Denials: srv.aclLog,
		Broker: srv.broker, Recovery: srv.recovery, Subscribers: srv.subscribers, Monitors: &srv.monitors, Tracking: srv.openTracking(),
	}
	return nil
}

// limitOf returns the changing limit of a kind of memory.
func (srv *Server) limitOf(k mempool.Kind) func() int64 {
	return func() int64 { return srv.memory.Limit(k) }
}

func (srv *Server) openTracking() *tracking.Table {
	table := tracking.NewTable(&srv.settings.TrackedKeys, srv.limitOf(mempool.Tracking), &srv.tracked)
	srv.memory.Watch(mempool.Tracking, table.Bytes)
	return table
}

// BeginRound runs on the event loop, before it takes new batches.
func (srv *Server) BeginRound(r *replica.Replica) {
	srv.traceScripts(r)
	srv.duties.BeginRound(r)
	srv.replicas.Messages.Propose(r)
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
		store.Scripts().Trace = srv.monitors.ForScripts(store.Scripts())
	}
}

// relayLogged sends the publication of a logged command to the members of all other groups.
func (srv *Server) relayLogged(p kv.Publication, label resume.Label) {
	name := "PUBLISH"
	if p.Scope == kv.ToShard {
		name = "SPUBLISH"
	}
	srv.router.RelayLater(srv.router.OtherGroups(), pipeline.AppendRelayed(nil, nil, label, []byte(name), p.Channel, p.Payload))
}

func (srv *Server) eachSecond() {
	srv.sampleTraffic()
	srv.followPromotion()
	if srv.settings.MinReplicas.Load() > 0 {
		srv.node.Post(srv.pipelines.CountReplicas)
	}
}

// followPromotion makes the clients of Sentinel read the role of a new master again. It waits a second, in which a program that polls the
// role learns it by itself. Clients of a cluster follow redirects instead.
func (srv *Server) followPromotion() {
	view := srv.router.View()
	isMaster := view.Leading && view.Move.Primary.Address == "" && !view.Sharded()
	if isMaster && srv.wasMaster {
		srv.pool.CloseToldReplica()
	}
	srv.wasMaster = isMaster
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
