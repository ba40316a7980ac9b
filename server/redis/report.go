package redis

import (
	"net"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/server/monitor"
)

var reportSpec = &kv.Spec{Name: "diskv.report", Arity: 2, Flags: kv.Admin | kv.Loading | kv.Stale | kv.NoMulti | kv.NoScript, Group: "diskv", Since: "0.1.0",
	Complexity: "O(N) where N is the number of clients", Summary: "Describes this member for the status page of another one."}

var reportHandlers = []handler{{reportSpec, report}}

// Monitor returns the monitor that describes this server.
func (srv *Server) Monitor() *monitor.Monitor { return srv.monitor }

// report implements DISKV.REPORT topic. The report contains the slow log and the clients.
func report(c *client, args [][]byte) {
	if !c.isMember() || !c.login.free {
		c.fail(errNoMember)
		return
	}
	c.showAsMember()
	text, err := c.server.monitor.Report(string(args[1]))
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.out = resp.AppendBulk(c.out, text)
}

// Connections implements [monitor.Clients].
func (srv *Server) Connections(yield func(monitor.Origin, monitor.Usage) bool) {
	for _, c := range srv.clients() {
		s := c.shown.Load()
		if s.member || c.login.member {
			continue
		}
		host, _, _ := net.SplitHostPort(c.addr)
		origin := monitor.Origin{Host: host, User: s.userName(), Name: s.name, Library: s.libName}
		if !yield(origin, monitor.Usage{
			Connections: 1, Blocked: boolInt(s.blocked), Subscribed: boolInt(c.subscribed()), UnsentBytes: c.unsent.Load() + c.pushes.bytes.Load(),
		}) {
			return
		}
	}
}
