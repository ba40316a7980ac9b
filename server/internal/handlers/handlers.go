// Package handlers answers the commands outside the log, such as HELLO, CLIENT, SUBSCRIBE and CLUSTER. Each topic has a
// file with a table and a function for each entry. The commands of operators are in package admin.
//
// A handler runs on the goroutine of its client, after the replies to all earlier commands, and may block. It keeps
// no state: whatever outlasts the command belongs to the session.
package handlers

import (
	"net"
	"sync/atomic"
	"time"

	"diskv/internal/redis/push"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/tracking"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
	"diskv/server/internal/oncall"
	"diskv/server/internal/session"
	"diskv/server/node"
	"diskv/server/route"
)

// Replies takes the reply of a handler. Package pipeline describes the methods.
type Replies interface {
	Reply(resp3 []byte)
	Fail(text string)
	Nothing(resp.Value)
	Bulk([]byte)
	Raw([]byte)
	Spare() []byte
	KeepBuffer(bytes int)

	Enable(on bool)
	SkipNext()
	Reset()
	Await(timeout time.Duration, done func() bool)
	AwaitWork(timeout time.Duration, done func() bool)
	Written(*replica.Status) paxos.Slot
}

// Pipeline executes commands of the state machine for a handler. Package pipeline describes the methods.
type Pipeline interface {
	Resolve(args [][]byte) *command.Command
	Ask(args [][]byte) resp.Value
	AskLeader(kv.Purpose, [][]byte) resp.Value
	PassToLeader(*kv.Spec, [][]byte)
	Exec(conditions [][]byte)
	AwaitShard(*kv.Prepared) route.Destination

	BeginForwarded()
	BlockNext(millis, ticket int64)
	Unblock(withError bool) bool
	Awaited() (_ *kv.Wait, db uint8, timed bool)
}

// Conn is a connection without its buffers. Package conn describes the methods.
type Conn interface {
	tracking.Conn
	ExpectInvalidations()
	PushReply(*push.Message)
	BeforeNextWrite(wait func())
	DiscardPushes()
	ClosePushes()

	RemoteAddr() net.Addr
	LocalAddr() net.Addr
	Buffers() (input, output int64)
	BytesIn() int64
	BytesOut() int64
	Stream() *conn.Stream

	Quit()
	HangUp()
	BeginRelay(token string) bool
	RelayTraffic(token string) relay.Traffic
	Dismiss()
	Closed() bool
	Gone() bool
	Released() <-chan struct{}
	TellRole(replica bool)
}

// Client is one connection as the handlers see it.
type Client struct {
	member   *Member
	table    *Table
	session  *session.Session
	conn     Conn
	pipeline Pipeline
	replies  Replies
	counted  oncall.Traffic // the part of its traffic that package oncall has seen
	readsTop atomic.Bool    // it has sent DISKV.TOP, and does not appear there
}

// Open returns the client of a new connection. Other clients see it until Close.
func (m *Member) Open(t *Table, s *session.Session, socket Conn, p Pipeline, r Replies) *Client {
	c := &Client{member: m, table: t, session: s, conn: socket, pipeline: p, replies: r}
	m.clients.add(c)
	return c
}

// Run answers a command of the client's table.
func (c *Client) Run(spec *kv.Spec, args [][]byte) { c.table.run[spec](c, args) }

// EndPushes ends all messages to a client that leaves.
func (c *Client) EndPushes() {
	c.conn.ClosePushes()
	stopListening(c)
}

// Close ends all that handlers have begun for the client.
func (c *Client) Close() {
	c.EndPushes()
	c.member.clients.remove(c)
	c.member.OnCall.Programs.Closed(c.traffic)
}

// stopListening ends MONITOR, tracking and all subscriptions, without confirmations.
func stopListening(c *Client) {
	setMonitor(c, false)
	untrack(c)
	c.session.Broker.UnsubscribeAll(&c.session.Subs)
}

func (c *Client) reply(resp3 []byte) { c.replies.Reply(resp3) }
func (c *Client) fail(text string)   { c.replies.Fail(text) }
func (c *Client) ok()                { c.status("OK") }
func (c *Client) status(s string)    { c.replies.Raw(resp.AppendSimple(c.replies.Spare(), s)) }
func (c *Client) text(s string)      { c.replies.Raw(resp.AppendBulkString(c.replies.Spare(), s)) }
func (c *Client) integer(n int64)    { c.replies.Raw(resp.AppendInt(c.replies.Spare(), n)) }

// array begins an array. Its elements are the next replies.
func (c *Client) array(n int) { c.replies.Raw(resp.AppendArray(c.replies.Spare(), n)) }

// texts answers with an array of strings.
func (c *Client) texts(all ...string) {
	c.array(len(all))
	for _, s := range all {
		c.text(s)
	}
}

// okUnless answers with a refusal, or with OK if that is empty.
func (c *Client) okUnless(refusal string) {
	if refusal != "" {
		c.fail(refusal)
		return
	}
	c.ok()
}

// stopped answers a command that the event loop has not taken.
func (c *Client) stopped() { c.fail("CLUSTERDOWN " + node.ErrStopped.Error()) }
