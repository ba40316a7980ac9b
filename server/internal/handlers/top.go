package handlers

import (
	"encoding/json"
	"net"
	"strconv"
	"strings"

	"diskv/internal/state/census"
	"diskv/internal/state/top"
	"diskv/server/internal/command"
	"diskv/server/internal/oncall"
)

var topHandlers = []handler{{command.Top, topReport}}

// topReport implements DISKV.TOP [KEYS | LIST db key].
func topReport(c *Client, args [][]byte) {
	if len(args) == 4 && strings.EqualFold(string(args[1]), top.OneList) {
		topList(c, args[2], args[3])
		return
	}
	withKeys := len(args) == 2 && strings.EqualFold(string(args[1]), top.WithKeys)
	if len(args) > 1 && !withKeys {
		c.fail(errSyntax)
		return
	}
	const mostRows = 300
	c.readsTop.Store(true)
	c.session.UpdateRights()
	r := c.member.OnCall.Report(c.session.May, withKeys)
	r.Cut(mostRows)
	c.replyJSON(r)
}

func topList(c *Client, database, key []byte) {
	db, err := strconv.ParseUint(string(database), 10, 8)
	if err != nil {
		c.fail("ERR DB index is out of range")
		return
	}
	c.session.UpdateRights()
	if !oncall.Rights(c.session.May).MayScan(int(db)) {
		c.fail("NOPERM DISKV.TOP LIST needs the permission +scan, and +select outside database 0")
		return
	}
	l, err := c.member.OnCall.List(census.ID{DB: int(db), Name: string(key)})
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.replyJSON(l)
}

func (c *Client) replyJSON(v any) {
	text, err := json.Marshal(v)
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.replies.Bulk(text)
}

// origin identifies the program of a connection, unless that is a member. Any goroutine may call it.
func (c *Client) origin() (_ top.Origin, isClient bool) {
	s := c.session.Shown()
	host, _, _ := net.SplitHostPort(c.session.Addr)
	return top.Origin{Host: host, User: s.UserName(), Name: s.Name, Library: s.LibName}, !s.Member && !c.session.ProvedSecret()
}

// traffic describes the connection of a client. Any goroutine may call it.
func (c *Client) traffic() (_ oncall.Connection, isClient bool) {
	origin, isClient := c.origin()
	total := oncall.Traffic{Commands: c.session.Answered.Load(), BytesIn: c.conn.BytesIn(), BytesOut: c.conn.BytesOut()}
	return oncall.Connection{Origin: origin, Total: total, Counted: &c.counted}, isClient && !c.session.FromMember() && !c.readsTop.Load()
}

// Traffic implements [oncall.Connections].
func (m *Member) Traffic(yield func(oncall.Connection) bool) {
	for _, c := range m.clients.unsorted() {
		if described, isClient := c.traffic(); isClient && !yield(described) {
			return
		}
	}
}
