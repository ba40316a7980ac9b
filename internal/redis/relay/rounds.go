package relay

// The operations of a round can share one session. Their numbers say so: from [FirstShared] on, a number is a round
// and a place in it. So 1000000007002 is place 2 of round 1000000007. A session that counts single operations ends long before that.
//
// The session keeps the replies of its last round. As in any session, an operation uses up all lower numbers.

// The numbers belong to the log format.
const (
	// FirstShared is the lowest number of an operation that shares its session.
	FirstShared = 1_000_000_000_000
	// RoundSize is the number of places in a round.
	RoundSize = 1000
)

// IsShared reports whether the operation of a proxy with this number shares its session.
func IsShared(seq uint64) bool { return seq >= FirstShared }

// SameRound reports whether two numbers belong to one round.
func SameRound(a, b uint64) bool { return IsShared(a) && a/RoundSize == b/RoundSize }

// NextRound returns the first number of the round after that of some number.
func NextRound(seq uint64) uint64 { return max((seq/RoundSize+1)*RoundSize, FirstShared) }
