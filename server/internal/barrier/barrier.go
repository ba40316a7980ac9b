// Package barrier lets a member catch up with its group.
//
// Any member may acknowledge a write before another one has applied it. A command that reads the state of its
// own member without the log would miss that write. So it first waits for an empty linearizable read.
package barrier

import (
	"time"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// Loop is the event loop of a member; see [node.Node].
type Loop interface {
	Post(...node.Input) bool
	Done() <-chan struct{}
}

// Outcome is a token that passes its reply to a goroutine. It needs a capacity of 1.
type Outcome chan replica.Reply

// Finish implements [node.Request].
func (o Outcome) Finish(reply replica.Reply) { o <- reply }

var emptyQuery = (&kv.Command{User: kv.Member, Args: [][]byte{[]byte("SELECT"), []byte("0")}}).Append(nil)

// Begin begins an empty read. Done means that this member has applied every write that was
// acknowledged before the call.
func Begin(n Loop) Outcome {
	done := make(Outcome, 1)
	n.Post(func(r *replica.Replica) { r.ReadHere(done, emptyQuery, &replica.Allowance{Bytes: 1}) })
	return done
}

// Await waits for a barrier, and reports whether it succeeded within the limit and before stop closed.
func Await(n Loop, limit time.Duration, stop <-chan struct{}) bool {
	select {
	case reply := <-Begin(n):
		return reply.Outcome == replica.Done
	case <-time.After(limit):
	case <-n.Done():
	case <-stop:
	}
	return false
}
