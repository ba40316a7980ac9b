package pipeline

// A new leader closes the connections that take it for a replica (conn/promotion.go). This file spares those that would only lose by it.

// MayReconnect implements [conn.Service]. A subscriber would miss messages. But with RESP3, a library that has asked for the role may
// subscribe on the one connection that it also needs for its writes.
func (p *Pipeline) MayReconnect() bool {
	s := p.session
	if s.Tx.Open || len(s.Tx.Watched) > 0 || s.State.Monitor || s.State.Replica {
		return false
	}
	return !s.Subscribed() || s.State.RESP3 && s.AskedRole
}

// forgetToldRole exempts proxies, members and diskv's own clients, which find the leader by themselves.
func (p *Pipeline) forgetToldRole() {
	s := p.session
	if p.conn.ToldReplica() && (s.Relay || s.Native || s.FromMember() || s.State.LibName == "diskvctl") {
		p.conn.TellRole(false)
	}
}
