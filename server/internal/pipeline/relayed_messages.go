package pipeline

import (
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
)

// A member relays a message to the others as [DISKV.REPLICATE turn] [DISKV.ID label] PUBLISH channel payload, or with SPUBLISH.
const (
	replicateWord = "DISKV.REPLICATE" // for the leader, while the replication stream wants plain messages
	labelWord     = "DISKV.ID"        // while the publisher's member keeps messages
)

// recipients are other members that get some messages in the same words.
type recipients struct {
	addrs     []string
	replicate bool // they add the messages to the replication stream
	commands  [][]byte
	await     func() []int64 // nil: nothing is on its way
}

// add encodes a message, if anybody needs it.
func (to *recipients) add(label resume.Label, req *request) {
	if len(to.addrs) == 0 {
		return
	}
	words := make([][]byte, 0, 7)
	if to.replicate {
		words = append(words, []byte(replicateWord), req.label().Turn.Append(nil))
	}
	if label.ID.Source != resume.Unnamed {
		var encoded [resume.MaxLabelBytes]byte
		words = append(words, []byte(labelWord), label.Append(encoded[:0]))
	}
	words = append(words, req.Command.Args...)
	to.commands = append(to.commands, resp.AppendCommand(nil, words...))
}

// begin sends the messages. It never blocks.
func (to *recipients) begin(router Router) {
	if len(to.commands) > 0 {
		to.await = router.BeginRelay(to.addrs, to.commands)
	}
}

// end waits for the recipients, and returns their receivers of each message, or nil.
func (to *recipients) end() []int64 {
	if to.await == nil {
		return nil
	}
	return to.await()
}

// cutReplicateWord removes that word from a relayed message, and returns its turn. It returns nil if there is none.
func cutReplicateWord(args [][]byte) (_ *resume.Turn, rest [][]byte) {
	if len(args) < 3 || string(args[0]) != replicateWord {
		return nil, args
	}
	turn, _ := resume.ParseTurn(args[1]) // a message without a proxy has the zero turn
	return &turn, args[2:]
}

// cutLabel removes the label from a relayed message. It returns nil if there is none.
func cutLabel(args [][]byte) (_ *resume.Label, rest [][]byte) {
	if len(args) < 3 || string(args[0]) != labelWord {
		return nil, args
	}
	label, err := resume.ParseLabel(args[1])
	if err != nil || label.ID.Source < resume.FirstProcess {
		return nil, args
	}
	return &label, args[2:]
}
