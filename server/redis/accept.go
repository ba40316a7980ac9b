package redis

import (
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/internal/conn"
	"diskv/server/internal/handlers"
	"diskv/server/internal/pubsub"
	"diskv/server/internal/session"
	"diskv/server/transport"
)

const (
	// crowdTimeout limits the wait for the first byte on a connection above the limit. A peer sends it at once.
	crowdTimeout = time.Second
	// refusalTimeout limits the life of a refused connection.
	refusalTimeout = 5 * time.Second
)

// port has the commands and the channels of the main port, or of the Sentinel port.
type port struct {
	commands *handlers.Table
	broker   *pubsub.Broker
	sentinel bool
}

// Accept takes over a new connection. It closes the connection if there are too many or
// the member is stopping.
func (srv *Server) Accept(socket net.Conn) {
	srv.accept(socket, port{commands: srv.commands, broker: srv.broker})
}

// OpenSentinel returns the function that takes over the connections of --sentinel-listen.
func (srv *Server) OpenSentinel() (accept func(net.Conn)) {
	at := port{commands: srv.handlers.SentinelTable(), broker: pubsub.NewBroker(srv.opts.MaxMemoryBytes, srv.memory), sentinel: true}
	view := srv.router.View()
	srv.background.Go(func() { srv.cluster.AnnounceViews(at.broker, view, srv.pool.Closed()) })
	srv.background.Go(func() { srv.cluster.AnnounceFailures(at.broker, srv.pool.Closed()) })
	return func(socket net.Conn) { srv.accept(socket, at) }
}

func (srv *Server) accept(socket net.Conn, at port) {
	needsLogin := srv.opts.TLSAuthClients || !srv.realm.NeedsNoLogin(srv.users.Roster(), socket.RemoteAddr())
	srv.pool.Accept(socket, needsLogin, func(placed net.Conn) { srv.greet(placed, at) })
}

// greet reads the first byte of a connection. It passes a member to the transport, and
// serves a client.
func (srv *Server) greet(socket net.Conn, at port) {
	most := min(srv.settings.MaxClients.Load(), srv.memory.MaxClients())
	crowded := srv.metrics.Clients.Load() > most
	patience := time.Duration(srv.settings.IdleTimeout.Load()) * time.Second
	if crowded {
		patience = crowdTimeout
	}
	if patience > 0 {
		_ = socket.SetReadDeadline(time.Now().Add(patience))
	}
	var first [1]byte
	err := net.ErrClosed
	if !srv.pool.Stopping() { // checked last, as in conn.Input.Read
		_, err = io.ReadFull(socket, first[:])
	}
	member := false
	if err == nil {
		socket, member = srv.admit(socket, first[:])
		if socket == nil {
			srv.traffic.Rejected.Add(1)
			return
		}
	}
	if at.sentinel && (member || transport.IsPeer(first[0])) {
		_ = socket.Close() // members talk to the main port
		return
	}
	if err == nil && transport.IsPeer(first[0]) {
		_ = socket.SetReadDeadline(time.Time{})
		conn.LeaveLobby(socket)
		srv.node.AcceptPeer(transport.Prepend(socket, first[:]))
		return
	}
	if member { // it forwards for clients that a full leader has left to it; the rest of the crowd is for peers
		crowded = srv.metrics.Clients.Load() > srv.settings.MaxClients.Load()+conn.Crowd/2
	}
	switch {
	case crowded && !errors.Is(err, io.EOF):
		srv.traffic.Rejected.Add(1)
		srv.explainRefusal(most)
		_ = socket.SetWriteDeadline(time.Now().Add(crowdTimeout))
		_, _ = socket.Write(resp.AppendError(nil, verdict.TooManyClients))
	case err == nil:
		if !member {
			srv.pool.KeepAlive(socket)
			srv.router.AwaitSettings()
		}
		srv.traffic.Connections.Add(1)
		shutdown := srv.serve(srv.pool.NewConn(socket, first[:]), at, member)
		if shutdown {
			select {
			case srv.shutdowns <- socket:
				return
			default: // another client was first
			}
		}
	}
	_ = socket.Close()
}

// explainRefusal logs once a minute that the memory, and not --max-clients, sets the most clients. Libraries know the error by its text.
func (srv *Server) explainRefusal(most int64) {
	now, due := int64(srv.node.Uptime()), srv.explainAt.Load()
	if most >= srv.settings.MaxClients.Load() || now < due {
		return
	}
	first := srv.explainAt.CompareAndSwap(due, now+int64(time.Minute))
	if first {
		srv.node.Logger().Warn("a connection was refused, because no more fit beside the data: close some, or raise --max-memory", "connections", most)
	}
}

// serve puts the parts of a client together, and runs them until the connection ends.
func (srv *Server) serve(c *conn.Conn, at port, member bool) (shutdown bool) {
	defer c.Release()
	s := srv.realm.Open(c, session.Port{Table: at.commands.Table, Broker: at.broker, Sentinel: at.sentinel}, member)
	defer s.Close()
	p := srv.pipelines.Open(c, s)
	defer p.AwaitRefund()
	h := srv.handlers.Open(at.commands, s, c, p, p.Replies())
	defer h.Close()
	p.Attach(h)
	c.Serve()
	if s.Replica != nil {
		s.Replica()
	}
	return s.StopsMember
}

// admit passes TLS and the challenge of a member. It replaces first by the first byte after
// them. It returns nil after it has closed the connection.
func (srv *Server) admit(socket net.Conn, first []byte) (_ net.Conn, member bool) {
	var err error
	refusal := ""
	switch config := srv.opts.ServerTLS(); {
	case config == nil && transport.IsTLS(first[0]):
		refusal = "DENIED this member has no TLS: see --tls-cert-file"
	case transport.IsTLS(first[0]):
		socket, err = transport.AcceptTLS(socket, config)
		if err != nil {
			return nil, false
		}
		_, err = io.ReadFull(socket, first)
	case config != nil && srv.atLocalSocket(socket):
	case config != nil && (!transport.IsChallenge(first[0]) || !sameMachine(socket)): // a member dials itself without TLS
		refusal = "DENIED this member accepts only TLS"
	}
	switch {
	case err != nil || refusal != "":
	case !transport.IsChallenge(first[0]):
		refusal = srv.refuseWithoutSecret(socket, first[0])
	case srv.opts.ClusterSecret.VerifyAny(socket, srv.router.PeerAddr(paxos.ReplicaID(srv.opts.Index)), srv.opts.OwnAddress(), srv.opts.Listen):
		member = true
		conn.LeaveLobby(socket)
		_, err = io.ReadFull(socket, first)
	default:
		err = net.ErrClosed
	}
	if refusal != "" {
		turnAway(socket, first, refusal)
	}
	if err != nil || refusal != "" {
		_ = socket.Close()
		return nil, false
	}
	return socket, member
}

// atLocalSocket reports whether a connection has come through a unix socket beside --listen.
func (srv *Server) atLocalSocket(socket net.Conn) bool {
	address := socket.LocalAddr().Network() + ":" + socket.LocalAddr().String()
	return address != srv.opts.Listen && slices.ContainsFunc(srv.opts.Sockets, func(s config.Socket) bool { return s.Address == address })
}

func sameMachine(socket net.Conn) bool {
	remote, tcp := socket.RemoteAddr().(*net.TCPAddr)
	return !tcp || remote.IP.IsLoopback() || remote.IP.Equal(socket.LocalAddr().(*net.TCPAddr).IP)
}

// refuseWithoutSecret returns the reason against a connection without a proof of the secret, or
// an empty string.
func (srv *Server) refuseWithoutSecret(socket net.Conn, first byte) string {
	if transport.IsPeer(first) && srv.opts.ClusterSecret != "" {
		return "this node accepts only members with its secret; check --cluster-secret-file and --peers"
	}
	if !srv.users.Roster().Loaded {
		if srv.electsItself() {
			srv.users.AwaitLoaded(srv.opts.Replica.RequestTimeout)
		}
	}
	return srv.realm.ShutsOut(socket.RemoteAddr())
}

// electsItself reports whether the member is a whole group, and leads a moment after its
// start. In a sharded cluster or with a cluster secret, a new one first needs a connection from diskvctl init.
func (srv *Server) electsItself() bool {
	view := srv.router.View()
	if !view.Alone() {
		return false
	}
	if view.Plain() && !srv.opts.AwaitsInit() || srv.opts.Bootstrap && srv.node.Dir().Identity().Made {
		return true
	}
	s, err := srv.node.Status()
	return err == nil && s.Identity.Phase != replica.PhaseForming
}

// turnAway sends a refusal before the close of a connection.
func turnAway(socket net.Conn, first []byte, refusal string) {
	_ = socket.SetDeadline(time.Now().Add(refusalTimeout))
	if transport.IsPeer(first[0]) {
		transport.Refuse(transport.Prepend(socket, first), refusal)
		return
	}
	_, _ = socket.Write(resp.AppendError(nil, refusal))
	_, _ = socket.Read(make([]byte, resp.DefaultBuffer)) // a close with unread bytes could destroy the refusal
}
