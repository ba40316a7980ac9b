// Package redis serves the connections of Redis clients. It accepts them, and puts each one together from four parts
// below server/internal, none of which knows this package:
//
//   - conn owns the socket and its buffers.
//   - session owns the user, the database and the transaction.
//   - pipeline owns the order of replies, retries and forwarding.
//   - handlers answer the commands outside the log.
//
// They share the type command.Command, which is a command after its name has been looked up. A GET takes this way:
//
//  1. conn.Conn.Serve, or a poller, reads the arguments and calls Pipeline.Take, which resolves the command.
//  2. Pipeline.Do, or Try for a poller, runs the checks. Session.Permits is one of them. The GET joins the batch.
//  3. When no further command has arrived, batch.submit gives the batch to the replica as a run, which ends with batch.Finish.
//  4. Replies.complete appends the reply to conn.Output, and conn sends it.
//
// A BLPOP begins in the same way:
//
//  1. The checks find the obstacle mayBlock. executor.block answers the earlier commands, and starts a blockingCall.
//  2. The call gives the event loop a waiter, or forwards the wait. After a failover it waits again, at its old place in the
//     queue.
//  3. Meanwhile conn.Input.WatchEnd cancels the call if the client leaves.
//  4. blockingCall.finish passes the element to Replies.complete, or puts it back if the client is gone.
//
// All clients draw on one pool of memory (package mempool), which package reserve sizes. A command pays before it is read, and
// waits in its socket if it must. The commands of slow senders, and open transactions without memory, move to a temporary file,
// the spool.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package redis
