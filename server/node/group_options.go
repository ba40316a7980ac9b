package node

import (
	"time"

	"diskv/internal/state/groupopt"
	"diskv/paxos"
	"diskv/replica"
)

// Shared has the options that the members of a group share, as they hold at this member. It never changes.
type Shared struct {
	Values groupopt.Values // in force
	Stored groupopt.Set    // the group has these; the others come from Flags
	Flags  groupopt.Flags
	// EditedIn has the slot of the last change of each option, as far as this process has applied it.
	EditedIn [groupopt.Count]paxos.Slot

	Databases    int
	Forward      bool
	SentinelOpen bool
}

// Overridden returns the options for which the group has another value than a flag of this member names.
func (s *Shared) Overridden() (all []groupopt.Option) {
	for o := range groupopt.Count {
		if s.Flags.Named.Has(o) && s.Flags.Values[o] != s.Values[o] {
			all = append(all, o)
		}
	}
	return all
}

// retention returns the retention in force. The group stores it after its archive, and until then a
// member cannot know what the others want to keep.
func (s *Shared) retention() time.Duration {
	if s.Stored.Has(groupopt.Archive) && !s.Stored.Has(groupopt.Retention) {
		return 0
	}
	return s.Values.Retention()
}

// Shared returns the shared options. Any goroutine may call it.
func (n *Node) Shared() *Shared { return n.shared.Load() }

// LeastDatabases returns the number of databases that shows all keys of a store.
func LeastDatabases(r *replica.Replica) int {
	used := StoreOf(r).Databases()
	if len(used) == 0 {
		return 0
	}
	return used[len(used)-1].Number + 1
}

// followOptions publishes and logs the options in force, if they have changed. The loop calls it in each round.
func (n *Node) followOptions() {
	options := n.rules.Options()
	if options == n.options {
		return
	}
	n.options = options
	old, next := n.Shared(), &Shared{Values: options.Values, Stored: options.Stored, Flags: options.Flags, EditedIn: n.optionEdits.slots}
	next.Databases, next.Forward = next.Values.Databases(), next.Values[groupopt.Forward] == "yes"
	next.SentinelOpen = next.Values[groupopt.SentinelOpen] == "yes"
	n.archiving.followKeys(n.replica.GroupOptions())
	n.followArchive(next) // first, so that nobody takes the writer of the former location for that of the new one
	n.shared.Store(next)
	before := next.Flags.Values
	if old != nil && old.Flags == next.Flags {
		before = old.Values
	}
	for o := range groupopt.Count {
		switch value, flag := next.Values[o], next.Flags.Values[o]; {
		case value == before[o]:
		case next.Flags.Named.Has(o) && value != flag:
			n.logger.Warn("the group's option overrides a flag of this member: remove the flag, or change the group with diskvctl option set",
				"option", o.String(), "value", value, "flag", flag)
		default:
			n.logger.Info("this member follows an option of its group", "option", o.String(), "value", value)
		}
	}
}
