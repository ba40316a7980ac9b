package redis

import (
	"bytes"
	"cmp"
	"strings"
	"time"

	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/monitor"
)

// command is one input of a client after all checks that need no state. It has exactly
// one of err, refusal, handler and a request for the state machine.
type command struct {
	kv.Resolved
	err     error  // the input was no command
	refusal string // error reply
	handler *namedHandler
	req     request
}

// request is a command of the state machine on its way from the connection to the log, or
// to another member. The event loop writes the outcome, and the client reads it after the
// batch is done.
type request struct {
	kv.Prepared
	encoded []byte // as a log entry or as a query; nil: not yet
	// fixed marks a query whose answer never changes once a member has it. A member
	// that does not lead may answer it.
	fixed bool
	stats *monitor.CommandStats
	begun time.Duration // uptime

	batch   *batch
	tracked bool     // see client.tracks
	keys    [][]byte // keys that the client may cache with the reply
	loose   bool     // tracking the keys is useless; see kv.Prepared.Reads

	outcome replica.Outcome // zero: the node ended before an outcome
	reply   []byte          // RESP3
	slot    paxos.Slot      // slot of an executed write
}

// resolve finds a command and checks it, into the zero cmd. No later step looks at its
// name again. Pollers call resolve, so it must not block.
func (srv *Server) resolve(cmd *command, args [][]byte) {
	cmd.Resolved, cmd.refusal = srv.commands.Resolve(args)
	cmd.handler = srv.commands.handlers[cmd.Spec]
	req := &cmd.req
	switch {
	case cmd.handler != nil:
	case srv.opts.Shardmaster():
		cmd.refusal = srv.prepareShards(cmd)
	case cmd.refusal == "":
		var refusal []byte
		req.Prepared, refusal = cmd.Prepare()
		req.Command.MaxValue = uint32(srv.opts.MaxValueBytes)
		if req.Crossed && srv.sharded() {
			cmd.refusal = errCrossSlot
		} else if cmd.refusal = errorText(refusal); refusal == nil {
			cmd.refusal = tooNew(req.Spec.Name, req.Level, srv.router.View().Level)
		}
	}
	counted := cmp.Or(cmd.Spec, cmd.Named)
	if req.Command.Session.IsValid() {
		counted = req.Spec // the command inside DISKV.ONCE
	}
	req.stats, req.begun = srv.metrics.Command(counted), srv.node.Uptime()
}

// sharded reports whether all keys of a command or transaction must be in one shard.
func (srv *Server) sharded() bool { return srv.opts.Service == paxos.ServiceSharded }

// errorText returns the text of an error reply.
func errorText(reply []byte) string {
	return strings.TrimSuffix(strings.TrimPrefix(string(reply), "-"), "\r\n")
}

// executed reports whether a finished request has the reply of the state machine.
func (req *request) executed() bool { return req.outcome == replica.Done && !wrongShard(req.reply) }

// undone reports whether a finished request was certainly not executed, and never will
// be.
func (req *request) undone() bool {
	switch req.outcome {
	case replica.Done:
		return wrongShard(req.reply)
	case replica.NotLeader, replica.Overloaded:
		return true
	default:
		return req.outcome == 0 && !req.Write
	}
}

// wrongShard reports whether a reply means that the group did not serve the shard when
// it reached the command in the log. The command was not executed, and never will be.
func wrongShard(reply []byte) bool { return bytes.HasPrefix(reply, wrongShardPrefix) }

var wrongShardPrefix = []byte("-" + kv.CodeWrongShard + " ")
