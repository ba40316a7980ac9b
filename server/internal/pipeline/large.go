package pipeline

import (
	"fmt"

	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
)

// maxWaiting bounds the bytes of a blocking command. The leader attempts it without pieces.
const maxWaiting = 10 << 20

// isLarge reports whether the present command or transaction goes through the log in pieces. It runs alone, and keeps as few copies as it can.
func (p *Pipeline) isLarge() bool {
	return p.conn.CommandBytes() > replica.WindowPieces*int64(p.member.Options.Replica.PieceBytes)
}

// encodeLarge encodes a large write, and moves its arguments into the encoding. That frees the
// copy from the socket.
func (p *Pipeline) encodeLarge(cmd *command.Command) {
	req := &cmd.Request
	if !p.isLarge() || cmd.Refusal != "" || !req.Write || req.OnlyReads() || req.Encoded != nil || req.Publishes() {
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
		return fmt.Sprintf(verdict.WaitTooLargeFormat, maxWaiting)
	}
	return ""
}
