// Package sidecar runs diskvd proxy. It only carries bytes between sockets and package proxy, which makes all decisions.
//
// One lock guards that package. A goroutine that has read something takes the lock and passes its bytes. It then writes what has become
// due itself, as far as that cannot block, because waking another goroutine would cost more than the rest of a command.
package sidecar

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/verdict"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/host"
	"diskv/internal/sys/loglimit"
	"diskv/internal/sys/names"
	"diskv/kv"
)

// Options describe a proxy. A zero number selects its default.
type Options struct {
	Members         []string
	TLS             *certs.Source // toward the members; nil: none
	SourceTLS       certs.Files   // toward the Redis of a move, if that has TLS
	Patience        time.Duration // see [proxy.Options]
	MaxBuffers      int64         // the same
	CloseOnGap      bool          // the same
	MaxClients      int
	ShutdownTimeout time.Duration
	Logger          *slog.Logger
	// LimitHeap gets the bytes below which the garbage collector should keep the process. It may be nil.
	LimitHeap func(bytes int64)
}

// Defaults of the options.
const (
	DefaultMaxClients      = 10000
	DefaultShutdownTimeout = 10 * time.Second
)

// dialTimeout bounds the connection to a member.
const dialTimeout = 3 * time.Second

// abortTime is the time after the shutdown timeout in which the proxy returns jobs and acknowledges replies.
const abortTime = time.Second

// Server is a running proxy.
type Server struct {
	opts  Options
	start time.Time
	ctx   context.Context //nolint:containedctx // ends all sockets when the server stops
	stop  context.CancelFunc
	tasks sync.WaitGroup
	// accepting ends when the server begins to drain.
	accepting     context.Context //nolint:containedctx // ends the connections that have no side yet, and those at Redis
	stopAccepting context.CancelFunc
	// buffers has the large buffers that no reader uses.
	buffers chan []byte
	credits chan struct{}     // see [unread]
	sparse  *loglimit.Limiter // logs the failures that each connection may repeat

	mu       sync.Mutex
	core     *proxy.Proxy
	clock    clock
	clients  int
	draining bool
	aborted  bool
	probes   map[string]context.CancelFunc // by address
	checks   courier
	receipts courier
	fresh    freshAnswers
	side     *side
	shown    shown
	heap     int64 // the last value for LimitHeap
}

// shown is what the log has last said about the group.
type shown struct {
	member  string
	cluster string
	foreign []string
	trouble time.Duration // since when no member has been ready, or since the last warning
	warned  bool
	gaps    int64 // of [proxy.Counts]
}

// New returns a server that does nothing yet.
func New(o Options) *Server {
	o.MaxClients = cmp.Or(o.MaxClients, DefaultMaxClients)
	o.Patience = cmp.Or(o.Patience, proxy.DefaultPatience)
	o.MaxBuffers = cmp.Or(o.MaxBuffers, proxy.DefaultMaxBuffers)
	o.ShutdownTimeout = cmp.Or(o.ShutdownTimeout, DefaultShutdownTimeout)
	s := &Server{opts: o, start: time.Now(), probes: make(map[string]context.CancelFunc)}
	s.buffers = make(chan []byte, largeBuffers)
	for range largeBuffers {
		s.buffers <- make([]byte, largeBuffer)
	}
	s.sparse = loglimit.New(o.Logger)
	s.credits = make(chan struct{}, o.MaxBuffers/pipeBuffer)
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.accepting, s.stopAccepting = context.WithCancel(s.ctx)
	s.side = s.newSide(relay.Primary{})
	s.core = proxy.New(proxy.Options{
		Members: o.Members, Catalog: kv.ProxyCatalog(), Name: rand.Text(), Patience: o.Patience, MaxBuffers: o.MaxBuffers, CloseOnGap: o.CloseOnGap,
	})
	return s
}

// Serve serves the clients of a listener until ctx ends, and then finishes their commands. It closes the listener. It fails if the members
// are not those of a single group.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	defer s.tasks.Wait()
	defer s.stop()
	defer l.Close()
	s.tasks.Go(func() { s.accept(l) })
	ticks := time.NewTicker(proxy.TickInterval)
	defer ticks.Stop()
	var deadline, end <-chan time.Time
	for stopping := ctx.Done(); ; {
		ended, err := s.tick()
		if ended || err != nil {
			return err
		}
		select {
		case <-ticks.C:
		case <-stopping:
			s.opts.Logger.Info("stopping", "cause", context.Cause(ctx))
			_ = l.Close()
			s.drain()
			stopping, deadline = nil, time.After(s.opts.ShutdownTimeout)
		case <-deadline:
			status := s.status()
			s.opts.Logger.Warn("some commands have not finished within --shutdown-timeout: the jobs of their pops are lost unless a member answers now",
				"connections", status.Open+status.Settling)
			s.abort()
			end = time.After(abortTime)
		case <-end:
			return nil
		}
	}
}

// lock gives the caller the core, at the present time.
func (s *Server) lock() {
	s.mu.Lock()
	now := time.Now()
	s.core.Advance(s.clock.read(now.Sub(s.start), time.Duration(now.UnixNano()-s.start.UnixNano())))
}

// unlock carries out the wishes of all changed connections, and gives up the core.
func (s *Server) unlock() {
	var few [4]*writer
	for {
		due := few[:0]
		for c := s.core.Changed(); c != nil; c = s.core.Changed() {
			due = c.Driver.(*client).follow(due)
		}
		s.mu.Unlock()
		if len(due) == 0 {
			return
		}
		for _, w := range due {
			w.try()
		}
		s.mu.Lock()
		for _, w := range due {
			w.goOn()
		}
	}
}

// tick does the periodic work, and returns whether a draining server has ended.
func (s *Server) tick() (ended bool, err error) {
	s.lock()
	defer s.unlock()
	members := s.core.Members()
	s.updateProbes(members.Addresses())
	if q, due := s.core.TakeQuestion(); due {
		s.tasks.Go(func() { s.askForMembers(q) })
	}
	s.followSide()
	s.checkLinks()
	s.sendReceipts()
	s.reportClusters(members)
	s.report(members)
	status := s.core.Status()
	s.reportGaps(status.Gaps)
	s.limitHeap(status.Buffers)
	settled := status.Settling == 0 && (status.Receipts == 0 || !members.Ready())
	return s.draining && (s.clients == 0 || s.aborted) && settled, members.Refusal()
}

// limitHeap keeps full buffers from growing fourfold with their garbage. A fixed limit would be too low for many clients, or a large value.
func (s *Server) limitHeap(buffers int64) {
	const base, step = 24 << 20, 8 << 20
	perClient := int64(32 << 10)
	if s.opts.TLS != nil {
		perClient += 64 << 10 // TLS keeps the buffer of its largest records
	}
	heap := base + int64(s.clients)*perClient + 2*max(buffers, s.opts.MaxBuffers)
	heap = (heap + step - 1) / step * step
	if s.opts.LimitHeap != nil && heap != s.heap {
		s.heap = heap
		s.opts.LimitHeap(heap)
	}
}

// reportClusters logs the addresses of other clusters, and a change of the proxy's own.
func (s *Server) reportClusters(members *proxy.Members) {
	cluster, foreign := members.Cluster(), members.Foreign()
	if s.shown.cluster != "" && cluster != s.shown.cluster {
		s.opts.Logger.Warn("the members now answer as another cluster, as after a restore, so the proxy closes all connections and serves that one",
			"cluster_id", cluster, "former_cluster_id", s.shown.cluster)
	}
	if len(foreign) > 0 && !slices.Equal(foreign, s.shown.foreign) {
		s.opts.Logger.Warn("some addresses belong to another cluster, and get no commands: correct --members, or restart the proxy if that cluster has replaced its own",
			"addresses", foreign, "own_cluster_id", cluster)
	}
	s.shown.cluster, s.shown.foreign = cluster, foreign
}

// reportGaps logs the subscribers that have lost their member since the last call.
func (s *Server) reportGaps(total int64) {
	if fresh := total - s.shown.gaps; fresh > 0 && s.opts.CloseOnGap {
		s.opts.Logger.Warn("subscribers may have missed messages, so their connections were closed", "connections", fresh)
	} else if fresh > 0 {
		s.opts.Logger.Warn("subscribers may have missed messages: remove --close-on-gap=false if they must learn of that", "connections", fresh)
	}
	s.shown.gaps = total
}

// report logs the changes of the group.
func (s *Server) report(members *proxy.Members) {
	const quiet, again = 3 * time.Second, time.Minute
	log, now := s.opts.Logger, time.Since(s.start)
	if member := members.Current(); member != s.shown.member {
		log.Info("using a member", "address", member, "others", cmp.Or(members.Trouble(), "ready"))
		s.shown.member = member
	}
	if !members.Ready() {
		if waited := now - s.shown.trouble; waited >= again || waited >= quiet && !s.shown.warned {
			effect := "so commands wait"
			if members.Redis().Address != "" {
				effect = "so the proxy stays with Redis"
			}
			log.Warn("no member is ready, "+effect+": check --members and diskvctl status", "members", members.Trouble())
			s.shown.trouble, s.shown.warned = now, true
		}
		return
	}
	s.shown.trouble, s.shown.warned = now, false
}

func (s *Server) drain() {
	s.lock()
	defer s.unlock()
	s.draining = true
	s.stopAccepting()
	s.core.Drain(s.opts.ShutdownTimeout)
}

func (s *Server) abort() {
	s.lock()
	defer s.unlock()
	s.aborted = true
	s.core.Abort()
}

func (s *Server) accept(l net.Listener) {
	const pause = 100 * time.Millisecond
	for {
		socket, err := l.Accept()
		if errors.Is(err, net.ErrClosed) || s.ctx.Err() != nil {
			return
		}
		if err != nil {
			s.opts.Logger.Warn("cannot accept a connection: raise the limit of open files", "error", err)
			time.Sleep(pause)
			continue
		}
		if serve := s.admit(socket); serve != nil {
			s.tasks.Go(serve)
		} else {
			_, _ = socket.Write([]byte("-" + verdict.TooManyClients + "\r\n"))
			_ = socket.Close()
		}
	}
}

// admit returns the function that serves a new socket, or nil if there are too many.
func (s *Server) admit(socket net.Conn) (serve func()) {
	s.lock()
	defer s.unlock()
	if s.clients >= s.opts.MaxClients {
		return nil
	}
	s.clients++
	if !s.core.Members().Settled() {
		return func() { s.direct(socket) }
	}
	return newClient(s, socket).serve
}

// leave notes that an admitted socket is closed.
func (s *Server) leave() {
	s.lock()
	defer s.unlock()
	s.clients--
}

// dial connects to a member. socket is below TLS, if there is any. Closing it never blocks.
func (s *Server) dial(ctx context.Context, address string) (conn, socket net.Conn, err error) {
	network, target := "tcp", address
	if path, isLocal := strings.CutPrefix(address, "unix:"); isLocal {
		network, target = "unix", path
	}
	socket, err = names.Shared().Dial(ctx, &net.Dialer{Timeout: dialTimeout}, network, target)
	if err != nil || s.opts.TLS == nil {
		return socket, socket, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	below := &tlsSocket{Conn: socket, raw: host.SocketOf(socket)}
	secure := tls.Client(below, certs.For(s.opts.TLS.Config(), address))
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = socket.Close()
		return nil, nil, err
	}
	return tlsSource{secure, below}, socket, nil
}
