package kv

import "slices"

// replyBound states the size of a command's reply before its execution. A server uses it
// to bound the memory for the replies to a pipeline.
type replyBound uint8

const (
	short replyBound = iota // a number or a status
	oneValue
	valueIfGet    // one value with the option GET, as in SET
	valuePerKey   // one value for each argument
	manyWithCount // manyValues if an argument follows the key, otherwise one
	manyValues    // only the budget bounds the reply
)

// values returns the largest number of values in the reply.
func (b replyBound) values(args [][]byte) int {
	switch {
	case b == manyValues, b == manyWithCount && len(args) > 2:
		return maxArgs
	case b == valuePerKey:
		return len(args) - 1
	case b == oneValue, b == manyWithCount, b == valueIfGet && slices.ContainsFunc(args[3:], func(arg []byte) bool { return is(arg, "GET") }):
		return 1
	default:
		return 0
	}
}
