package groupopt

import (
	"slices"
	"strconv"

	"diskv/internal/state/settingdef"
)

// Poll decides when the flags of the voters change the options of their group.
//
//   - A group without an archive takes the one that some voters name, unless others name another one.
//     It takes the longest retention among them. Without an archive, it takes a retention that all voters name.
//   - It takes any other option when all voters have the same value. While nobody names that value,
//     the group saves itself the entry until some member differs.
//   - A stored option changes when all voters name the same new value, as after a rolling restart.
//
// So one member's slip changes nothing, and members that never agreed keep their flags.
type Poll struct {
	// LeastDatabases, if not nil, returns the number of databases that the keys need. Flags with a lower one stay overridden.
	LeastDatabases func() int

	agreed Values // the last unanimous value of each option; empty: none
}

// Next returns the next edit, if one is due. voters has the flags of all voters, at least one. Every
// member calls it, because each may lead when another one begins to differ.
func (p *Poll) Next(s *Stored, voters []Flags) (e Edit, due bool) {
	for o := range flagged {
		value, cause := p.decide(o, s, voters)
		if o == Databases {
			value, cause = p.keepDatabases(s, value, cause)
		}
		if cause != 0 && !due {
			e, due = Edit{Cause: cause, Option: o, Value: value}, true
		}
	}
	return e, due
}

// keepDatabases corrects a decision that would hide keys. A group that has not stored its number takes one that shows them all.
func (p *Poll) keepDatabases(s *Stored, value string, cause Cause) (string, Cause) {
	if cause == 0 || p.LeastDatabases == nil {
		return value, cause
	}
	least := p.LeastDatabases()
	switch wanted, _ := strconv.Atoi(value); {
	case wanted >= least:
		return value, cause
	case s.has.Has(Databases):
		return "", 0
	}
	return strconv.Itoa(max(least, int(settingdef.Named(Databases.String()).Number()))), FirstFlags
}

// FirstKey returns the edit that gives a group the backup key of its leader's flags, unless it has that option.
func (f *Flags) FirstKey(s *Stored) (e Edit, due bool) {
	key := f.Values[BackupKey]
	return Edit{Cause: FirstFlags, Option: BackupKey, Value: key}, key != "" && !s.has.Has(BackupKey)
}

// decide returns the new value of an option. The cause is zero without one.
func (p *Poll) decide(o Option, s *Stored, voters []Flags) (string, Cause) {
	first, unanimous := voters[0].Values[o], true
	named, conflict, namers := "", false, 0
	for i := range voters {
		value := voters[i].Values[o]
		unanimous = unanimous && value == first
		if voters[i].Named.Has(o) {
			named, conflict, namers = value, conflict || namers > 0 && value != named, namers+1
		}
	}
	if unanimous {
		p.agreed[o] = first
	}
	switch {
	case s.has.Has(o):
		if unanimous && namers == len(voters) && first != s.flags[o] {
			return first, ChangedFlags
		}
	case o == Archive:
		if namers > 0 && !conflict {
			return named, FirstFlags
		}
	case o == Retention:
		if s.values[Archive] != "" {
			return longestRetention(voters), FirstFlags
		}
		if unanimous && namers == len(voters) { // a default is not stored, because a later archive may come with a longer one
			return first, FirstFlags
		}
	case unanimous && namers > 0, !unanimous && p.agreed[o] != "":
		return p.agreed[o], FirstFlags
	}
	return "", 0
}

// longestRetention compares the voters whose flags speak of an archive. If none names its location, an operator has, and all count.
func longestRetention(voters []Flags) string {
	silent := func(f Flags) bool { return !f.Named.Has(Archive) && !f.Named.Has(Retention) }
	if slices.ContainsFunc(voters, func(f Flags) bool { return f.Named.Has(Archive) }) {
		voters = slices.DeleteFunc(slices.Clone(voters), silent)
	}
	longest := voters[0].Values
	for _, f := range voters {
		if f.Values.KeepsLonger(longest[Retention]) {
			longest = f.Values
		}
	}
	return longest[Retention]
}
