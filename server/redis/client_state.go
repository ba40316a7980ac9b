package redis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"time"

	"diskv/internal/acl"
	"diskv/internal/resp"
	"diskv/server/internal/pubsub"
)

// clientState holds the settings of a connection that commands have changed. CLIENT
// LIST shows them to other clients. Only the client's goroutine changes them; see
// client.show.
type clientState struct {
	name                string
	libName, libVersion string
	user                string // empty: the default user
	userBorn            uint64 // see kv.BirthOf
	db                  uint8
	resp3               bool
	readOnly            bool // READONLY: a follower may answer reads from its applied state
	member              bool // has sent a command of members; this grants no rights
	link                bool // the other end is a member, which takes all bytes for replies
	blocked             bool
	monitor             bool
	noEvict, noTouch    bool
	tracking            trackingMode
	queued              int // commands since MULTI, which counts too; 0: no transaction
}

func (s *clientState) userName() string { return cmp.Or(s.user, acl.Default) }

// mute selects the replies that the client does not get.
type mute uint8

const (
	muteNothing mute = iota
	muteNext         // the reply to the next command
	muteThis         // the reply to the current command
	muteAll
)

// show publishes the client's current state to other connections.
func (c *client) show() {
	if p := c.shown.Load(); p == nil || *p != c.state {
		state := c.state
		c.shown.Store(&state)
	}
}

// describe returns the client's line of CLIENT LIST, without the line break. Libraries
// expect every field of Redis, so the sizes of buffers that diskv lacks are 0.
func (c *client) describe(now time.Time) string {
	s := c.shown.Load()
	flags, proto := "", 2
	for _, f := range []struct {
		on   bool
		flag string
	}{
		{s.monitor, "O"}, {c.subscribed(), "P"}, {c.unix(), "U"}, {s.readOnly, "r"}, {s.queued > 0, "x"},
		{s.blocked, "b"}, {s.tracking.on, "t"}, {s.tracking.broadcast, "B"}, {s.noEvict, "e"}, {s.noTouch, "T"},
	} {
		if f.on {
			flags += f.flag
		}
	}
	if flags == "" {
		flags = "N"
	}
	if s.resp3 {
		proto = 3
	}
	cmd := "NULL"
	if p := c.last.Load(); p != nil {
		cmd = *p
	}
	idle := now.Sub(c.since) - time.Duration(c.heard.Load())
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d multi=%d"+
		" %s events=r cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s",
		c.id, c.addr, c.laddr, c.fd, s.name, int64(now.Sub(c.since).Seconds()), int64(max(idle, 0).Seconds()), flags, s.db,
		c.subs.Count(pubsub.Channels), c.subs.Count(pubsub.Patterns), c.subs.Count(pubsub.ShardChannels), s.queued-1,
		c.buffers(), cmd, s.userName(), s.tracking.redirect(), proto, s.libName, s.libVersion)
}

// buffers returns the fields of CLIENT LIST about memory.
func (c *client) buffers() string {
	in, out := min(c.lastRead.Load(), resp.DefaultBuffer), c.unsent.Load()+c.pushes.bytes.Load()
	return fmt.Sprintf("qbuf=%d qbuf-free=%d argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=%d tot-mem=%d",
		in, resp.DefaultBuffer-in, out, resp.DefaultBuffer+out)
}

// idStride exceeds the size of every group. The last digit of a client's id is its member.
const idStride = 10

// clientID returns the id of this member's nth connection. It is unique in the group.
func (srv *Server) clientID(n uint64) uint64 {
	if srv.opts.Single() {
		return n
	}
	return n*idStride + uint64(srv.opts.Index)
}

// neighbours returns the connections that CLIENT LIST and KILL cover at this member: those of
// clients at the same port.
func (c *client) neighbours() []*client {
	return slices.DeleteFunc(c.server.clients(), func(o *client) bool { return o.sentinel != c.sentinel || o.fromMember() })
}

// addressed returns the connection with an id, or nil. No client can address the link of a
// member, which carries the commands of all its clients.
func (srv *Server) addressed(id int64) *client {
	for _, c := range srv.clients() {
		if int64(c.id) == id && !c.sentinel && !c.fromMember() {
			return c
		}
	}
	return nil
}

// hangUp closes the connection. Any goroutine may call it.
func (c *client) hangUp() {
	_ = c.conn.Close()
	c.loan.recall() // a poller gets no event for the close
}

func (c *client) unix() bool { return c.conn.LocalAddr().Network() == "unix" }

// addresses returns both ends of a connection in the format of Redis. For a unix socket
// both are the path of the server with port 0.
func addresses(conn net.Conn) (remote, local string) {
	if conn.LocalAddr().Network() == "unix" {
		path := conn.LocalAddr().String() + ":0"
		return path, path
	}
	return conn.RemoteAddr().String(), conn.LocalAddr().String()
}
