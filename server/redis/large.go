package redis

import (
	"fmt"

	"diskv/kv"
	"diskv/replica"
)

// A command above splitBytes goes through the log in pieces. While it is under way, its member has
// up to three copies: the encoding, the pieces in the state, and the new value. So such a command
// keeps its turn in [partialCommands] until its execution has ended.
const splitBytes = replica.WindowPieces * replica.DefaultPieceBytes

// maxWaiting bounds the bytes of a blocking command. The leader attempts it without pieces.
const maxWaiting = 10 << 20

// handleLarge is [client.handle] for a large command, or for a part of a large transaction.
func (c *client) handleLarge(cmd *command) {
	switch {
	case c.queues(cmd):
		c.handle(cmd)
		return
	case c.waits(cmd):
		c.input.endTurn() // the wait may last for ever
		cmd.refusal = tooLongToWait(&cmd.req)
	case c.input.overdrawn:
		c.server.partial.executing.Store(true)
	}
	c.handle(cmd)
	c.finishBatch()
	c.input.release()
}

// encodeLarge encodes a large write, and moves its arguments into the encoding. That frees the
// copy from the socket.
func (c *client) encodeLarge(cmd *command) {
	req := &cmd.req
	if !c.input.large() || cmd.refusal != "" || !req.Write || req.encoded != nil || req.publishes() {
		return
	}
	req.encoded = req.Command.Append(make([]byte, 0, req.Command.Size()))
	if decoded, err := kv.DecodeCommand(req.encoded); err == nil {
		copy(req.Command.Args, decoded.Args)
	}
}

// tooLongToWait returns the refusal of a blocking command above maxWaiting, or "".
func tooLongToWait(req *request) string {
	if req.Command.Size() > maxWaiting {
		return fmt.Sprintf("ERR a blocking command can have %d bytes at most: name fewer keys", maxWaiting)
	}
	return ""
}
