package redis

import (
	"time"

	"diskv/kv"
	"diskv/replica"
)

// outcome is a token that passes its reply to a goroutine. It needs a capacity of 1.
type outcome chan replica.Reply

// Finish implements [node.Request].
func (o outcome) Finish(reply replica.Reply) { o <- reply }

var emptyQuery = (&kv.Command{User: kv.Member, Args: [][]byte{[]byte("SELECT"), []byte("0")}}).Append(nil)

// barrier begins an empty read. Done means that this member has applied every write that was
// acknowledged before the call.
func (srv *Server) barrier() outcome {
	done := make(outcome, 1)
	srv.node.Post(func(r *replica.Replica) { r.ReadHere(done, emptyQuery, &replica.Allowance{Bytes: 1}) })
	return done
}

// catchUp waits for a barrier, and reports whether it succeeded within the limit.
func (srv *Server) catchUp(limit time.Duration) bool {
	select {
	case reply := <-srv.barrier():
		return reply.Outcome == replica.Done
	case <-time.After(limit):
	case <-srv.node.Done():
	case <-srv.closed:
	}
	return false
}
