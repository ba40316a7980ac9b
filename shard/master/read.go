package master

import (
	"fmt"
	"strconv"

	"diskv/internal/record"
	"diskv/internal/state/groupopt"
	"diskv/internal/wire"
	"diskv/shard"
)

// Words returns a logged command in the form that an operator would type after
// DISKV.SHARDS, such as JOIN 2 10.0.0.4:7379. It is for tools that read the
// log.
func Words(encoded []byte) ([]string, error) {
	c, err := decodeCommand(encoded)
	if err != nil {
		return nil, err
	}
	words := []string{operations[c.op].name}
	if operations[c.op].fields&hasShards != 0 {
		words = append(words, c.shards.String())
	}
	if operations[c.op].fields&hasGroup != 0 {
		words = append(words, strconv.FormatUint(uint64(c.group), 10))
	}
	words = append(words, c.servers...)
	if c.numbered {
		if c.op.isWrite() && c.op != opPassed {
			words = append(words, "IF")
		}
		words = append(words, strconv.FormatUint(c.num, 10))
	}
	if c.op == opPassed {
		words = append(words, map[bool]string{false: "0", true: "1"}[c.drained])
	}
	if c.incarnation != 0 {
		words = append(words, strconv.FormatUint(c.incarnation, 10))
	}
	if c.anew {
		words = append(words, "ANEW")
	}
	return words, nil
}

// ReadImageRecord describes a record of an [Image] in words, for tools that
// inspect snapshots. Only [Restore] validates a whole image.
func ReadImageRecord(b []byte) (string, error) {
	in := wire.NewReader(b)
	kind, count := record.ReadHead(in)
	word := ""
	switch kind {
	case recordState:
		word = fmt.Sprintf("state of slot %d", in.Uint64())
	case recordConfig:
		c, err := shard.DecodeConfig(in.Fixed(in.Len()))
		if err != nil {
			return "", err
		}
		word = c.Summary()
	case recordGroups:
		word = fmt.Sprintf("groups, %d", count)
	case recordRetired:
		word = fmt.Sprintf("retired groups, %d", count)
	case groupopt.RecordKind:
		word = "options"
	case recordEnd:
		word = "end"
	default:
		in.Fail(errKind)
	}
	return word, in.Err()
}
