package tracking

import (
	"slices"
	"sync/atomic"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resp"
)

// Conn is the connection of a client. No method blocks.
type Conn interface {
	push.Receiver
	// Oldest returns the first message that has not left, or nil.
	Oldest() *push.Message
	// Drop closes the connection.
	Drop()
}

// Tracker is a client in the table. The loop changes it only while the client waits, so
// both may read it.
type Tracker struct {
	client   Conn
	target   Conn // gets the invalidations
	targetID uint64
	noLoop   bool // skips the client's own changes
	prefixes []string
	broken   atomic.Bool
	oldest   *push.Message // of target, at the last look of a member that is cut off
}

// NewTracker returns the tracker of a client, for [Table.Add].
func NewTracker(client Conn) *Tracker { return &Tracker{client: client} }

// Prefixes returns the prefixes of a client with BCAST.
func (tr *Tracker) Prefixes() []string { return tr.prefixes }

// Broken reports whether an invalidation has found the target of a redirection gone.
func (tr *Tracker) Broken() bool { return tr.broken.Load() }

// Invalidate queues the invalidation of a key for this client alone.
func (tr *Tracker) Invalidate(key []byte) { tr.send(invalidation(string(key))) }

// send queues an invalidation. If the target of a redirection is gone, a RESP3 client
// learns that instead.
func (tr *Tracker) send(m *push.Message) {
	if !tr.target.Push(m) {
		tr.broken.Store(true)
		head := resp.AppendBulkString(resp.AppendPush(nil, 2), "tracking-redir-broken")
		tr.client.Push(&push.Message{Head3: resp.AppendInt(head, int64(tr.targetID)), Caused: m.Caused})
	}
}

// drop closes the connections of a client whose cache cannot be kept valid.
func (tr *Tracker) drop() {
	tr.client.Drop()
	tr.target.Drop()
}

// The beginnings of an invalidation. In RESP2 it is a published message.
var (
	invalidate2 = slices.Clip([]byte("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"))
	invalidate3 = slices.Clip([]byte(">2\r\n$10\r\ninvalidate\r\n"))
)

// invalidation returns the message for changed keys. Without keys it invalidates
// everything.
func invalidation(keys ...string) *push.Message {
	if len(keys) == 0 {
		return &push.Message{Head2: resp.AppendRESP2(invalidate2, resp.AppendNull(nil)), Head3: resp.AppendNull(invalidate3), Optional: true, Caused: push.Now()}
	}
	body := resp.AppendStrings(resp.AppendArray(nil, len(keys)), keys...)
	return &push.Message{Head2: invalidate2, Head3: invalidate3, Body: body, Optional: true, Caused: push.Now()}
}
