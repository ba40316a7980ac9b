package paxos

import "fmt"

// Kind is the type of an entry's value, on disk and on the wire.
type Kind uint8

// The kinds of entries. Zero is invalid.
const (
	KindNoop  Kind = 1 // fills an empty slot; without a value
	KindBatch Kind = 2 // a batch of commands, opaque to this package
	// KindRejoin records a new incarnation of a member's disk. The value is a
	// Rejoin.
	KindRejoin Kind = 3
	// KindLevel raises the feature level of the group, opaque to this package.
	KindLevel Kind = 4
	// KindChange changes the members of the group. The value is a Change.
	KindChange Kind = 5
	// KindPermit begins or ends a [Permit].
	KindPermit Kind = 6
)

func (k Kind) String() string {
	switch k {
	case KindNoop:
		return "noop"
	case KindBatch:
		return "batch"
	case KindRejoin:
		return "rejoin"
	case KindLevel:
		return "level"
	case KindChange:
		return "change"
	case KindPermit:
		return "permit"
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// valid reports whether this version knows the kind.
func (k Kind) valid() bool { return k >= KindNoop && k <= KindPermit }

// Entry is a value in a slot, with the ballot under which it was accepted.
// Value is immutable, so anybody may keep it.
type Entry struct {
	Slot   Slot
	Ballot Ballot
	Kind   Kind
	Value  []byte
}

// cost is the memory charge for an entry where a limit in bytes applies.
func (e Entry) cost() int { return len(e.Value) + entryOverhead }

// entryOverhead is the charge for the fields besides the value.
const entryOverhead = 64
