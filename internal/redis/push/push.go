// Package push defines the messages that a client gets without a request.
package push

import "sync/atomic"

// Message is an invalidation, a published message or a line of MONITOR. All receivers share
// its bytes, which never change.
type Message struct {
	Head2, Head3 []byte // the beginning in RESP2 and in RESP3
	Body         []byte // the rest in both
	// Optional keeps the message from a RESP2 client without subscriptions, which would
	// take it for a reply.
	Optional bool
	Monitor  bool         // a line of MONITOR, which must not follow the reply to RESET
	Caused   Moment       // zero: the message only keeps its place behind the previous one
	queues   atomic.Int32 // number of queues that hold the message
}

// Overhead is the memory of an empty message in bytes.
const Overhead = 96

// Size returns the memory of the message in bytes.
func (m *Message) Size() int64 {
	return int64(Overhead + len(m.Head2) + len(m.Head3) + len(m.Body))
}

// Receiver is the connection of a client.
type Receiver interface {
	// Push queues a message, and returns false if the client is gone. Any goroutine may call
	// it, and it never blocks.
	Push(*Message) bool
}

// Moment orders the causes of messages and the executions of commands within one process. Messages reach a queue on
// several ways, and replies on yet another. By their moments a connection restores the order of events.
type Moment uint64

var moments atomic.Uint64

// Now returns a moment after all earlier ones.
func Now() Moment { return Moment(moments.Add(1)) }
