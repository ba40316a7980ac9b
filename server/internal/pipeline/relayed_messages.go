package pipeline

import (
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
)

// A member relays a message to the others as [DISKV.REPLICATE turn] [DISKV.ID label] PUBLISH channel payload, or with SPUBLISH.
const (
	replicateWord = "DISKV.REPLICATE" // for the leader, while the replication stream wants plain messages
	labelWord     = "DISKV.ID"
)

// AppendRelayed appends the command that carries a message to another member. turn is nil unless that adds it to the replication stream.
func AppendRelayed(dst []byte, turn *resume.Turn, label resume.Label, args ...[]byte) []byte {
	words := make([][]byte, 0, 7)
	if turn != nil {
		words = append(words, []byte(replicateWord), turn.Append(nil))
	}
	if label.ID.Source != resume.Unnamed {
		var encoded [resume.MaxLabelBytes]byte
		words = append(words, []byte(labelWord), label.Append(encoded[:0]))
	}
	return resp.AppendCommand(dst, append(words, args...)...)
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
