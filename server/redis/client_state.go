package redis

import (
	"fmt"
	"net"
	"time"
)

// clientState holds the settings of a connection that commands have changed. CLIENT
// LIST shows them to other clients. Only the client's goroutine changes them; see
// client.show.
type clientState struct {
	name                string
	libName, libVersion string
	resp3               bool
	readOnly            bool // READONLY: a follower may answer reads from its applied state
	noEvict, noTouch    bool
	tracking            trackingMode
	queued              int // commands since MULTI, which counts too; 0: no transaction
}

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

// describe returns the client's line of CLIENT LIST, without the line break. The line
// lacks fields that diskv does not know, such as buffer sizes.
func (c *client) describe(now time.Time) string {
	s := c.shown.Load()
	flags, proto := "", 2
	for _, f := range []struct {
		on   bool
		flag string
	}{{c.unix(), "U"}, {s.readOnly, "r"}, {s.queued > 0, "x"}, {s.tracking.on, "t"}, {s.tracking.broadcast, "B"}, {s.noEvict, "e"}, {s.noTouch, "T"}} {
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
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=0 sub=0 psub=0 ssub=0 multi=%d"+
		" cmd=%s user=default redir=%d resp=%d lib-name=%s lib-ver=%s",
		c.id, c.addr, c.laddr, c.fd, s.name, int64(now.Sub(c.since).Seconds()), int64(max(idle, 0).Seconds()), flags, s.queued-1,
		cmd, s.tracking.redirect(), proto, s.libName, s.libVersion)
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
