package session

import "diskv/kv/internal/keyspace"

// Effect describes the last operation of a session, from feature level 0.6 on. It stays behind when a shard moves.
type Effect struct {
	Kind Kind
	DB   uint8 // of a pop; otherwise 0
	Held bool  // the reply stays until its proxy acknowledges it; see hold.go
	// Overdue marks a held reply that gives way, unless its proxy renews it in time.
	Overdue bool
	Key     string // of a pop whose reply does not name it; otherwise empty
}

// Kind is the kind of an operation. The numbers belong to the format of images.
type Kind uint8

// The kinds.
const (
	Other Kind = iota
	// Read has changed nothing. Its reply gives way to all others, which may hold the only copy of a job.
	Read
	// PoppedFirst, PoppedLast and PoppedMember are pops that have taken elements: from an end of a list, or from a sorted set.
	PoppedFirst
	PoppedLast
	PoppedMember
	// Revoked will never be executed. Its reply stays, because an operation without one counts as executed.
	Revoked
	// PoppedFromSet is an SPOP that has taken members.
	PoppedFromSet
	// Round stands for all operations of a proxy's round, from feature level 0.7 on; see round.go.
	Round
)

// MaxPopKey is the length of the longest [Effect.Key]. It belongs to the log format.
const MaxPopKey = 512

// IsPop reports whether the reply has elements that can return to their key.
func (e Effect) IsPop() bool {
	return e.Kind >= PoppedFirst && e.Kind <= PoppedMember || e.Kind == PoppedFromSet
}

func (e Effect) valid() bool {
	if e.Kind > Round || e.Kind == PoppedFromSet && e.Key == "" {
		return false
	}
	return (e.DB == 0 && e.Key == "" || e.IsPop()) && e.DB < keyspace.MaxDatabases && (e.Held || !e.Overdue)
}
