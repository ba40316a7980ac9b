package redis

import (
	"errors"
	"io"
	"net"
	"time"

	"golang.org/x/sys/unix"

	"diskv/internal/resp"
	"diskv/server/transport"
)

const (
	// crowd is the number of connections accepted above the limit. A peer must be able
	// to connect despite any number of clients.
	crowd = 64
	// crowdTimeout limits the wait for the first byte on such a connection. A peer
	// sends it at once.
	crowdTimeout = time.Second
	// refusalTimeout limits the life of a refused connection.
	refusalTimeout = 5 * time.Second
	// stopTimeout limits the time in which a client can read its last replies when the
	// node stops.
	stopTimeout = time.Second
	// ownFiles is the number of files that a node may open beside its clients'
	// connections.
	ownFiles = 256
)

// clientsWithin returns the number of clients that a process with this limit of open
// files can serve. The log must never lack a file.
func clientsWithin(files uint64, want int64) int64 {
	if files >= uint64(want)+ownFiles+crowd {
		return want
	}
	return max(int64(files)-ownFiles-crowd, int64(files/4))
}

// fittingClients returns want, or less if the process may open too few files.
func fittingClients(want int64) int64 {
	var files unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &files) != nil {
		return want
	}
	return clientsWithin(files.Cur, want)
}

// Accept takes over a new connection. It closes the connection if there are too many or
// the member is stopping.
func (srv *Server) Accept(conn net.Conn) {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	if srv.stopping.Load() || int64(len(srv.conns)) >= srv.maxClients.Load()+crowd {
		_ = conn.Close()
		return
	}
	srv.conns[conn] = nil
	srv.metrics.Clients.Add(1)
	srv.serving.Go(func() {
		srv.greet(conn)
		srv.mu.Lock()
		defer srv.mu.Unlock()
		delete(srv.conns, conn)
		srv.metrics.Clients.Add(-1)
	})
}

// greet reads the first byte of a connection. It passes a member to the transport, and
// serves a client.
func (srv *Server) greet(conn net.Conn) {
	crowded := srv.metrics.Clients.Load() > srv.maxClients.Load()
	if crowded {
		_ = conn.SetReadDeadline(time.Now().Add(crowdTimeout))
	}
	var first [1]byte
	_, err := io.ReadFull(conn, first[:])
	member := err == nil && transport.IsChallenge(first[0])
	if member {
		if !srv.opts.ClusterSecret.Verify(conn, srv.opts.Peers[srv.opts.Index]) {
			srv.traffic.rejected.Add(1)
			_ = conn.Close()
			return
		}
		_, err = io.ReadFull(conn, first[:])
	}
	if err == nil && !member {
		if refusal := srv.refuseStranger(conn, first[0]); refusal != "" {
			srv.traffic.rejected.Add(1)
			turnAway(conn, first[:], refusal)
			return
		}
	}
	if err == nil && transport.IsPeer(first[0]) {
		_ = conn.SetReadDeadline(time.Time{})
		srv.node.AcceptPeer(transport.Prepend(conn, first[:]))
		return
	}
	defer conn.Close()
	switch {
	case crowded && !errors.Is(err, io.EOF):
		srv.traffic.rejected.Add(1)
		_ = conn.SetWriteDeadline(time.Now().Add(crowdTimeout))
		_, _ = conn.Write(resp.AppendError(nil, "ERR max number of clients reached"))
	case err == nil:
		c := newClient(srv, conn, first[:])
		c.login.member = member
		c.become(srv.roster(), nil)
		srv.traffic.connections.Add(1)
		srv.mu.Lock()
		srv.conns[conn] = c
		srv.mu.Unlock()
		c.serve()
	}
}

// refuseStranger returns the reason against a connection without a proof of the secret, or
// an empty string.
func (srv *Server) refuseStranger(conn net.Conn, first byte) string {
	if transport.IsPeer(first) && srv.opts.ClusterSecret != "" {
		return "this node accepts only members with its secret; check --cluster-secret-file and --peers"
	}
	if srv.opts.Single() { // it elects itself in a moment
		srv.awaitRoster(srv.opts.Replica.RequestTimeout, func(r *roster) bool { return r.loaded })
	}
	return srv.shutsOut(conn.RemoteAddr())
}

// turnAway sends a refusal and closes the connection.
func turnAway(conn net.Conn, first []byte, refusal string) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(refusalTimeout))
	if transport.IsPeer(first[0]) {
		transport.Refuse(transport.Prepend(conn, first), refusal)
		return
	}
	_, _ = conn.Write(resp.AppendError(nil, refusal))
	_, _ = conn.Read(make([]byte, resp.DefaultBuffer)) // a close with unread bytes could destroy the refusal
}
