package everycommand

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// patience limits the wait for events that are certain to happen.
const patience = time.Minute

// client is a connection that fails the test if it breaks.
type client struct {
	t    testing.TB
	conn *process.Conn
}

// dial connects with RESP3, whose replies have more types.
func dial(tb testing.TB, addr string) *client {
	tb.Helper()
	conn, err := process.Dial(addr)
	require.NoError(tb, err)
	tb.Cleanup(conn.Close)
	conn.Timeout = patience
	c := &client{tb, conn}
	c.must("HELLO", "3")
	return c
}

// send sends calls in one write.
func (c *client) send(calls ...call) {
	var raw []byte
	for _, words := range calls {
		raw = resp.AppendArray(raw, len(words))
		for _, word := range words {
			raw = resp.AppendBulkString(raw, word)
		}
	}
	require.NoError(c.t, c.conn.SendRaw(string(raw), len(calls)))
}

// receive returns the next reply, which belongs to a call.
func (c *client) receive(to call) resp.Value {
	v, err := c.conn.Receive()
	require.NoError(c.t, err, "the reply to %.60q", to)
	return v
}

// pipeline returns the replies to calls, also errors. It sends portions, because a server stops reading while its replies wait.
func (c *client) pipeline(calls ...call) (replies []resp.Value) {
	const portion = 64
	for part := range slices.Chunk(calls, portion) {
		c.send(part...)
		for _, words := range part {
			replies = append(replies, c.receive(words))
		}
	}
	return replies
}

// oneByOne is pipeline, but sends each call after the reply to the previous one.
func (c *client) oneByOne(calls ...call) (replies []resp.Value) {
	for _, words := range calls {
		replies = append(replies, c.pipeline(words)...)
	}
	return replies
}

// mustAll is pipeline for calls that must succeed.
func (c *client) mustAll(calls ...call) []resp.Value {
	replies := c.pipeline(calls...)
	for i, v := range replies {
		require.NoError(c.t, v.Err(), "%.60q", calls[i])
	}
	return replies
}

func (c *client) must(words ...string) resp.Value { return c.mustAll(words)[0] }

// blockedClients returns the number of clients that wait at the member.
func (c *client) blockedClients() int {
	_, rest, _ := strings.Cut(string(c.must("INFO", "clients").Str), "\nblocked_clients:")
	digits, _, _ := strings.Cut(rest, "\r")
	n, err := strconv.Atoi(digits)
	require.NoError(c.t, err)
	return n
}
