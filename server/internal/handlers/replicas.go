package handlers

import (
	"strings"
	"time"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/barrier"
	"diskv/server/internal/conn"
	"diskv/server/internal/replicas"
)

// replicaHandlers are the commands with which a server or a tool becomes a replica of this member.
var replicaHandlers = []handler{
	{&kv.Spec{Name: "sync", Arity: 1, Flags: kv.Admin | kv.NoScript | kv.NoMulti, Group: "server", Since: "1.0.0", Complexity: "O(N) where N is the number of keys.",
		Summary: "Sends a full copy, and then all changes."}, fullSync},
	{&kv.Spec{Name: "psync", Arity: -3, Flags: kv.Admin | kv.NoScript | kv.NoMulti, Group: "server", Since: "2.8.0", Complexity: "O(N) where N is the number of keys.",
		Syntax: "replicationid #offset", Summary: "Sends all changes after an offset, or first a full copy."}, psync},
	{&kv.Spec{Name: "replconf", Arity: -1, Flags: kv.Admin | kv.NoScript | kv.Loading | kv.Stale, Group: "server", Since: "3.0.0", Complexity: "O(1)",
		Syntax: "[(option value)...]", Summary: "Sets the options of a replica's connection."}, replconf},
}

// replconf implements REPLCONF [option value ...] before SYNC or PSYNC.
func replconf(c *Client, args [][]byte) {
	if len(args)%2 == 0 {
		c.fail("ERR syntax error")
		return
	}
	for i := 1; i < len(args); i += 2 {
		option := string(args[i])
		if !c.session.InExec && (strings.EqualFold(option, "ack") || strings.EqualFold(option, "getack")) {
			return // as in Redis, they have no reply
		}
		if refusal := c.session.Replconf.Set(option, args[i+1]); refusal != "" {
			c.fail(refusal)
			return
		}
	}
	c.ok()
}

func fullSync(c *Client, _ [][]byte) { attachReplica(c, replicas.Request{}) }

// psync implements PSYNC id offset. The offset is that of the next byte, and counts from 1.
func psync(c *Client, args [][]byte) {
	next, ok := resp.ParseInt(args[2])
	switch {
	case !ok:
		c.fail("ERR value is not an integer or out of range")
	case len(args) > 3:
		c.fail("ERR PSYNC FAILOVER is not supported: a diskv group never follows its replica by itself; use REPLICAOF")
	default:
		req := replicas.Request{Partial: true}
		if id, known := backlog.ParseID(string(args[1])); known {
			req.From = backlog.Position{ID: id, Offset: next - 1}
		}
		attachReplica(c, req)
	}
}

// attachReplica ends the commands of the connection, unless it refuses the request.
func attachReplica(c *Client, req replicas.Request) {
	if refusal := c.session.AwaitLogin(); refusal != "" {
		c.fail(refusal)
		return
	}
	stream := c.conn.Stream()
	if stream == nil {
		return
	}
	link, refusal := c.member.Replicas.Attach(replicaConn{stream, c.member}, c.session.Replconf, req)
	if refusal != "" {
		c.fail(refusal)
		return
	}
	c.session.Replica = func() { serveReplica(stream, link) }
	c.session.State.Replica = true
	c.conn.Quit()
	c.EndPushes()
}

// serveReplica follows the last command of a replica, and lasts as long as its link. The link alone
// writes, and this goroutine reads acknowledgements.
func serveReplica(stream *conn.Stream, link *replicas.Link) {
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		link.Send()
	}()
	readAcknowledgements(stream, link)
	link.Left()
	<-sent
}

// readAcknowledgements reads until the connection ends. A replica gets no replies, so its other
// commands have no effect.
func readAcknowledgements(stream *conn.Stream, link *replicas.Link) {
	for {
		args, err := stream.ReadCommand()
		if err != nil {
			return
		}
		if len(args) >= 3 && strings.EqualFold(string(args[0]), "replconf") && strings.EqualFold(string(args[1]), "ack") {
			if offset, ok := resp.ParseInt(args[2]); ok {
				link.Acknowledge(offset)
			}
		}
	}
}

// replicaConn implements [replicas.Conn].
type replicaConn struct {
	*conn.Stream
	member *Member
}

func (r replicaConn) CatchUp(limit time.Duration) bool {
	return barrier.Await(r.member.Node, limit, r.member.Pool.Closed())
}
