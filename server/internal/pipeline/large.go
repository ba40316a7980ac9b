package pipeline

import (
	"fmt"

	"diskv/kv"
	"diskv/server/internal/command"
)

// maxWaiting bounds the bytes of a blocking command. The leader attempts it without pieces.
const maxWaiting = 10 << 20

// needsGate reports whether a command is a write that must wait for memory. The link of a member never waits: two members that
// forward to each other would both keep their gates shut.
func (p *Pipeline) needsGate(cmd *command.Command) bool {
	if !p.conn.In.Crowded() || p.err != nil || p.session.Forwarded || p.session.Queues(cmd) {
		return false
	}
	return cmd.Request.Write && !cmd.Request.Blocks() || cmd.Named == command.Exec
}

// handleLarge is handle for a large or gated command, or for the EXEC of such a transaction. Until a large one has been executed, no
// other client may read above the limit of input.
func (p *Pipeline) handleLarge(cmd *command.Command) {
	if p.err == nil && p.executor.waits(cmd) {
		p.conn.In.EndTurn() // the wait may last for ever
		cmd.Refusal = tooLongToWait(&cmd.Request)
	} else {
		p.conn.In.KeepTurn()
	}
	if p.gated {
		p.conn.In.EnterGate()
	}
	p.handle(cmd, none)
	p.executor.finishBatch()
	p.executor.batch.endCall() // of a command that was refused
	p.conn.In.Release()
}

// encodeLarge encodes a large write, and moves its arguments into the encoding. That frees the
// copy from the socket.
func (p *Pipeline) encodeLarge(cmd *command.Command) {
	req := &cmd.Request
	if !p.conn.In.Large() || cmd.Refusal != "" || !req.Write || req.OnlyReads() || req.Encoded != nil || req.Publishes() {
		return
	}
	if req.StampedAt != 0 { // its counts cannot change any more
		p.executor.finishBatch()
		p.executor.batch.beginCall(req)
	}
	req.Encoded = req.Command.Append(make([]byte, 0, req.Command.Size()))
	if decoded, err := kv.DecodeCommand(req.Encoded); err == nil {
		copy(req.Command.Args, decoded.Args)
	}
}

// tooLongToWait returns the refusal of a blocking command above maxWaiting, or "".
func tooLongToWait(req *command.Request) string {
	if req.Command.Size()-len(req.Command.Client) > maxWaiting {
		return fmt.Sprintf("ERR a blocking command can have %d bytes at most: name fewer keys", maxWaiting)
	}
	return ""
}
