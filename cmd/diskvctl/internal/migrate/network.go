package migrate

import (
	"context"
	"net"
	"slices"
	"time"

	"diskv/client"
	"diskv/internal/redis/resp"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/respconn"
)

// Run executes a command at the group of a client, and returns the status after it.
func Run(ctx context.Context, c *client.Client, o Options, command Command) (Status, error) {
	var end result
	n := newNetwork(c)
	for r := range steps(ctx, o, command, &end) {
		n.carry(r)
	}
	return end.status, end.err
}

// Locate asks the Sentinels of a source for its primary, and for each other. It changes nothing.
func (s Source) Locate(ctx context.Context, timeout time.Duration) (Site, error) {
	n := newNetwork(nil)
	return s.locate(ctx, &outside{timeout: timeout, yield: func(r *request) bool {
		n.carry(r)
		return true
	}})
}

// network carries requests out with sockets and the clock.
type network struct {
	client *client.Client
	conns  map[int]connection
	begun  time.Time
}

type connection struct {
	net.Conn
	replies *resp.ReplyReader
}

func newNetwork(c *client.Client) *network {
	return &network{client: c, conns: map[int]connection{}, begun: time.Now()}
}

func (n *network) carry(r *request) {
	switch r.kind {
	case connect:
		r.err = n.connect(r)
	case send:
		r.err = n.send(r)
	case hangUp:
		_ = n.conns[r.conn].Close()
		delete(n.conns, r.conn)
	case askMember:
		r.err = n.askMember(r)
	case listMembers:
		r.err = n.listMembers(r)
	case pause:
		select {
		case <-time.After(r.limit):
		case <-r.ctx.Done():
			r.err = context.Cause(r.ctx)
		}
		r.now = time.Since(n.begun)
	}
}

func (n *network) connect(r *request) error {
	a, err := r.login.Address(r.address)
	if err != nil {
		return err
	}
	conn, err := respconn.Dial(r.ctx, r.address, r.limit, certs.For(a.TLS, r.address))
	if err != nil {
		return silent(r.address, err)
	}
	n.conns[r.conn] = connection{conn, resp.NewReplyReader(conn, resp.ReplyOptions{})}
	return nil
}

func (n *network) send(r *request) error {
	c := n.conns[r.conn]
	_ = c.SetDeadline(time.Now().Add(r.limit))
	err := respconn.Send(c.Conn, r.commands...)
	r.replies = make([]resp.Value, len(r.commands))
	for i := 0; i < len(r.replies) && err == nil; i++ {
		r.replies[i], err = c.replies.ReadReply()
	}
	if err != nil {
		_ = c.Close() // later replies would belong to other commands
		return silent(r.address, err)
	}
	return nil
}

func (n *network) askMember(r *request) error {
	ctx, cancel := context.WithTimeout(r.ctx, r.limit)
	defer cancel()
	v, err := n.client.Ask(ctx, r.address, r.commands[0]...)
	r.replies = []resp.Value{v}
	return err
}

func (n *network) listMembers(r *request) error {
	ctx, cancel := context.WithTimeout(r.ctx, r.limit)
	defer cancel()
	groups, err := n.client.Groups(ctx)
	if err != nil || len(groups) == 0 {
		return err
	}
	r.members = slices.Clone(groups[0].Members)
	if i := slices.Index(r.members, groups[0].Leader); i > 0 {
		r.members[0], r.members[i] = r.members[i], r.members[0]
	}
	return nil
}
