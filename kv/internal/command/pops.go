package command

import "diskv/kv/internal/keyspace"

// Refund says where a pop that does not block has taken its elements. The store puts them back there if a proxy cannot
// deliver the reply. It gets the arguments of a command that has succeeded.
//
// A blocking pop has none, because it states the same in its [Demand].
type Refund func(args [][]byte) Source

// Source is the result of a [Refund].
type Source struct {
	Type   keyspace.Type // a list, a set or a sorted set
	AtTail bool          // of a list
	// KeyInReply means that the reply is a pair of the key and the elements, which a set cannot have. Otherwise it has only
	// the elements, and the first argument is the key.
	KeyInReply bool
}

// RefundTo returns the [Refund] of a pop whose arguments do not matter.
func RefundTo(s Source) Refund { return func([][]byte) Source { return s } }

// RefundOf returns [Entry.Refund] of a command.
func RefundOf(s *Spec) Refund { return s.refund }
