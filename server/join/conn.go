package join

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"diskv/datadir"
	"diskv/internal/redis/resp"
	"diskv/internal/sys/respconn"
	"diskv/paxos"
	"diskv/server/transport"
)

// Conn is a connection to a member, for a process that has no running node yet.
type Conn struct {
	socket  net.Conn
	replies *resp.ReplyReader
}

// Dial connects to a member, and presents the credentials. The end of ctx closes the connection.
func Dial(ctx context.Context, credentials transport.Credentials, address string) (*Conn, error) {
	socket, err := transport.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	conn, err := credentials.Present(ctx, socket, address)
	if err != nil {
		return nil, err
	}
	return &Conn{conn, resp.NewReplyReader(conn, resp.ReplyOptions{})}, nil
}

// Do sends a command, and returns its reply.
func (c *Conn) Do(command ...string) (resp.Value, error) {
	if err := respconn.Send(c.socket, command); err != nil {
		return resp.Value{}, err
	}
	return c.replies.ReadReply()
}

// fieldsOf returns the names and values in a reply of DISKV.MEMBERS.
func fieldsOf(reply resp.Value) map[string]string {
	fields := map[string]string{}
	for i := 0; i+1 < len(reply.Elems); i += 2 {
		value := reply.Elems[i+1]
		text := string(value.Str)
		if value.Kind == resp.KindInt {
			text = strconv.FormatInt(value.Int, 10)
		}
		fields[string(reply.Elems[i].Str)] = text
	}
	return fields
}

// parsePlace reads a reply of DISKV.MEMBERS. That of DESCRIBE is not placed: it has no index, and its
// cluster is ignored.
func parsePlace(reply resp.Value, placed bool) (*datadir.Place, error) {
	fields := fieldsOf(reply)
	var errs []error
	number := func(name string, base int) uint64 {
		n, err := strconv.ParseUint(fields[name], base, 64)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s is %q", name, fields[name]))
		}
		return n
	}
	list := func(name string) []string {
		if fields[name] == "" {
			return nil
		}
		return strings.Split(fields[name], ",")
	}
	p := &datadir.Place{Group: number("group", 10), Addresses: list("addresses"), Shardmasters: list("shardmasters")}
	for p.Service.String() != fields["service"] {
		p.Service++
		if p.Service > paxos.ServiceShardmaster {
			return nil, fmt.Errorf("service is %q", fields["service"])
		}
	}
	p.Size, p.Number = int(number("size", 10)), number("number", 10)
	if placed {
		p.Cluster, p.Index, p.Since = paxos.ClusterID(number("cluster", 16)), int(number("index", 10)), number("since", 10)
		errs = append(errs, p.Check())
	}
	return p, errors.Join(errs...)
}
