package command

// Mode is the way in which a command runs. Only the log may change the state.
type Mode uint8

// The modes. The last three are *dry runs*: they execute a write outside the log, and undo it.
const (
	// Query is a read with its whole budget.
	Query Mode = iota
	// InLog is a command of the log, which every member runs.
	InLog
	// FirstTry is a read that starts again on a view if it takes long.
	FirstTry
	// Rider is a read between two commands of a slot.
	Rider
	// Trial asks whether a query can answer a write, because it changes nothing.
	Trial
	// Probe asks only whether a write would change anything.
	Probe
	// Rehearsal runs scripts to their end, and asks whether a low disk would refuse them.
	Rehearsal
)

// IsDry reports whether the mode is that of a dry run.
func (m Mode) IsDry() bool { return m >= Trial }

// Withheld reports whether blocked clients must get the elements of a key before the call sees it. Within a slot they have no such right.
func (c *Call) Withheld(key []byte) bool {
	return !c.Logged && c.Mode != Rider && c.Env.Withholds(c.DB.Number, key)
}
