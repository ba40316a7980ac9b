package conn

import (
	"net"

	"diskv/server/lobby"
	"diskv/server/transport"
)

// LeaveLobby frees a connection from the limits of unauthenticated ones.
func LeaveLobby(conn net.Conn) {
	if s, ok := transport.Socket(conn).(*lobby.Conn); ok {
		s.Admit()
	}
}

// makeRoom closes unauthenticated connections until a new connection fits. Otherwise they could lock
// out clients and members. Some stay, because they may be logging in. The caller holds mu.
func (p *Pool) makeRoom() {
	for most := int(p.Settings.MaxClients.Load()); len(p.conns) >= most; {
		socket := p.Lobby.Displace(min(Crowd, most) / 2)
		if socket == nil {
			return
		}
		p.dropSocket(socket)
		p.Traffic.Rejected.Add(1)
	}
}

// unauthenticated returns the socket of a client without a login, or nil.
func (c *Conn) unauthenticated() (s *lobby.Conn) {
	if !c.loggedIn {
		s, _ = transport.Socket(c.socket).(*lobby.Conn)
	}
	return s
}

// BeforeWait prepares a long wait. The result closes when an unauthenticated client loses its place.
func (c *Conn) BeforeWait() (displaced <-chan struct{}) {
	s := c.unauthenticated()
	if s == nil {
		return nil
	}
	s.EndTurn()
	return s.Closed()
}

// LeaveLobby gives the client a place of its own. Its input stays restricted until it logs in.
func (c *Conn) LeaveLobby() { LeaveLobby(c.socket) }

// SetLoggedIn lifts the small limits of a client without a login, or restores them.
func (c *Conn) SetLoggedIn(loggedIn bool) {
	c.loggedIn = loggedIn
	c.In.reader.Restrict(!loggedIn)
}
