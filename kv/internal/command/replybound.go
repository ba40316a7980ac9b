package command

import "slices"

// replyBound states the size of a command's reply before its execution. A server uses it
// to bound the memory for the replies to a pipeline.
type replyBound uint8

// The bounds.
const (
	Short replyBound = iota // a number or a status
	OneValue
	ValueIfGet    // one value with the option GET, as in SET
	ValuePerKey   // one value for each argument
	ManyWithCount // ManyValues if an argument follows the key, otherwise one
	ManyValues    // only the budget bounds the reply
)

// values returns the largest number of values in the reply.
func (b replyBound) values(args [][]byte) int {
	switch {
	case b == ManyValues, b == ManyWithCount && len(args) > 2:
		return MaxArgs
	case b == ValuePerKey:
		return len(args) - 1
	case b == OneValue, b == ManyWithCount, b == ValueIfGet && slices.ContainsFunc(args[3:], func(arg []byte) bool { return Is(arg, "GET") }):
		return 1
	default:
		return 0
	}
}
