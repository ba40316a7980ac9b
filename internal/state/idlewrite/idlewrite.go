// Package idlewrite predicts the writes that change nothing, such as a pop from an empty queue.
//
// Redis writes nothing to its disk for such an idle write, and applications poll with them. A slot would cost each poll an fsync at
// every member. So a member may try one as a read, like a script. The command's entry says whether it is often idle, and a [Forecast]
// whether it is worth a trial now. The store finds out by a dry run whether the write is idle. So a wrong forecast only costs time.
package idlewrite

// Kind is the number of a command that is often idle, or 0 for any other.
type Kind uint8

// Two kinds have rules of their own. The caller numbers the others, from FirstPlain to below Kinds.
const (
	ScriptLoad Kind = 1 + iota
	SetBit
	FirstPlain

	Kinds = 64
)
