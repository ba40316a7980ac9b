package node

import (
	"fmt"
	"strconv"
	"time"

	"diskv/internal/atomicptr"
	"diskv/internal/state/groupopt"
	"diskv/internal/state/switchover"
	"diskv/replica"
)

// Shared has the options that the members of a group share, as they hold at this member. It never changes.
type Shared struct {
	Values groupopt.Values // in force
	Stored groupopt.Set    // the group has these; the others come from Flags
	Flags  groupopt.Flags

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
func (n *Node) Shared() *Shared { return atomicptr.Load(&n.shared) }

// CheckOption refuses a number of databases that would hide keys, or that the old primary of a move may lack.
// present is the number in force.
func CheckOption(r *replica.Replica, e groupopt.Edit, present int) error {
	if e.Option != groupopt.Databases {
		return nil
	}
	count, _ := strconv.Atoi(e.Value)
	if phase := StoreOf(r).Switchover().Phase; count > present && (phase == switchover.Switched || phase.Frozen()) {
		return fmt.Errorf("the old primary may have only %d databases, and would put further keys into a wrong one: run diskvctl migrate finish first", present)
	}
	for _, db := range StoreOf(r).Databases() {
		if db.Number >= count && db.Keys > 0 {
			return fmt.Errorf("database %d has keys, which %d databases would hide: move or delete them first", db.Number, count)
		}
	}
	return nil
}

// followOptions publishes and logs the options in force, if they have changed. The loop calls it in each round.
func (n *Node) followOptions() {
	options := n.rules.Options()
	if options == n.options {
		return
	}
	n.options = options
	old, next := n.Shared(), &Shared{Values: options.Values, Stored: options.Stored, Flags: options.Flags}
	next.Databases, next.Forward = next.Values.Databases(), next.Values[groupopt.Forward] == "yes"
	next.SentinelOpen = next.Values[groupopt.SentinelOpen] == "yes"
	n.archiving.followKeys(n.replica.GroupOptions())
	n.followArchive(next) // first, so that nobody takes the writer of the former location for that of the new one
	atomicptr.Store(&n.shared, next)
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
