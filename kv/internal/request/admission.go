package request

import (
	"slices"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// OnceName is the name of the command that wraps an operation of a session.
const OnceName = "diskv.once"

// Admission describes a command with a valid name, number of arguments and
// keys.
type Admission struct {
	Spec    *command.Spec
	Key     []byte   // the first one
	Values  int      // the largest number of values in the reply
	Crossed bool     // its keys are in several shards
	Keyed   bool     // it has a key
	Shard   shard.ID // of the first key
	Write   bool     // the command must go through the log
	Grows   bool     // the command may need more memory or disk
	MayGrow bool     // the same for a script, which checks the memory itself
	long    bool     // the command has more arguments or parts than feature level 0.1 allows it
	longKey bool     // an argument in the place of a key is larger than any key

	optionsLevel release.Level // that accepts its number of arguments

	AtFirst       bool         // set before the checks: the group has feature level 0.1
	ShortKeys     bool         // set before the checks: the group lacks [release.LongKeyArguments]
	NeedsReplicas bool         // min-replicas-to-write applies
	Transaction   *Transaction // nil for other commands
}

// Level returns the feature level of the command. A transaction has the highest
// level of its commands.
func (a *Admission) Level() release.Level {
	l := max(a.Spec.Level(), a.optionsLevel)
	if a.long {
		l = max(l, release.UnboundedArguments)
	}
	if a.longKey {
		l = max(l, release.LongKeyArguments)
	}
	if a.Transaction != nil {
		for i := range a.Transaction.Commands {
			l = max(l, command.LevelWith(a.Transaction.Commands[i].Spec, len(a.Transaction.Commands[i].Args)))
		}
	}
	return l
}

// Take adds a key. The refusal is empty if the command may have this key.
func (a *Admission) Take(key []byte) (refusal string) {
	if len(key) > keyspace.MaxKey {
		return command.ErrKeyTooLarge
	}
	return a.route(key)
}

// route adds an argument that selects a shard like a key, but need not name one. Rspamd passes all tokens of a mail among KEYS.
func (a *Admission) route(key []byte) (refusal string) {
	if len(key) > keyspace.MaxKey {
		if a.ShortKeys {
			return command.ErrKeyTooLarge
		}
		a.longKey = true
	}
	id := shard.Of(key)
	if a.Keyed && id != a.Shard {
		if a.Spec.Flags&command.Ranges != 0 {
			return command.ErrCrossSlot // keys have an order only within a shard
		}
		a.Crossed = true
	}
	if !a.Keyed {
		a.Keyed = true
		a.Shard = id
		a.Key = key
	}
	return ""
}

// Admit makes the checks on which the execution relies, into the zero a. Each replica repeats
// them when it executes the command. The refusal is empty for a valid command. Otherwise a is zero.
func (a *Admission) Admit(table *Table, args [][]byte, pace *Pacer) (refusal string) {
	_, spec, refusal := table.resolve(args)
	if refusal != "" {
		return refusal
	}
	if a.AtFirst && !command.Fits(command.AsAtFirst(spec, args), len(args)) {
		return command.WrongArguments(spec.Name)
	}
	return a.AdmitAs(table, spec, args, pace)
}

// AdmitAs is Admit for a resolved command. It checks the keys, and each command of a transaction.
func (a *Admission) AdmitAs(table *Table, s *command.Spec, args [][]byte, pace *Pacer) (refusal string) {
	a.Spec, a.long = s, len(args) > command.MaxArgs
	a.optionsLevel = command.LevelWith(s, len(args))
	if command.IsTransaction(s) {
		refusal = a.takeTransaction(table, args, pace)
	} else {
		refusal = a.takeKeys(args, pace)
	}
	if refusal != "" {
		*a = Admission{}
	}
	return refusal
}

// takeKeys adds the properties and the keys of a command that is no transaction.
func (a *Admission) takeKeys(args [][]byte, pace *Pacer) (refusal string) {
	s := a.Spec
	a.Write, a.Grows, a.Values = s.IsWrite(), s.Flags&command.DenyOOM != 0, command.Values(s, args)
	a.NeedsReplicas, a.MayGrow = command.NeedsReplicas(s), a.Write && s.Flags&command.RunsScript != 0
	if command.HasOneKey(s) && len(args) > 1 && command.Runs(s) {
		return a.Take(args[1])
	}
	routes := s.RunsScript() || s.Name == OnceName
	for i := range command.KeyPositions(s, args) {
		pace.Step()
		if routes {
			refusal = a.route(args[i])
		} else {
			refusal = a.Take(args[i])
		}
		if refusal != "" {
			return refusal
		}
	}
	return ""
}

// Include adds a command to the admission of its transaction.
func (a *Admission) Include(part *Admission) {
	if part.Keyed {
		a.route(part.Key)
	}
	a.Values = min(a.Values+part.Values, command.MaxArgs)
	a.Crossed = a.Crossed || part.Crossed
	a.longKey = a.longKey || part.longKey
	a.Write = a.Write || part.Write
	a.Grows = a.Grows || part.Grows
	a.MayGrow = a.MayGrow || part.MayGrow
	a.NeedsReplicas = a.NeedsReplicas || part.NeedsReplicas
}

// MayPop reports whether the command may hand out data that nobody can read again.
func (a *Admission) MayPop() bool {
	return a.Transaction != nil || a.Spec.Flags&(command.Blocking|command.RunsScript|command.Pops) != 0
}

// SeesKeys reports whether the reply of a command may depend on keys.
func (a *Admission) SeesKeys() bool {
	if a.Transaction != nil {
		return slices.ContainsFunc(a.Transaction.Commands, func(c Part) bool { return c.SeesKeys() })
	}
	return a.Keyed || a.Spec.Flags&(command.AllKeys|command.RunsScript) != 0
}

// ChangesData reports whether a replica of Redis would refuse the command. A script decides for
// each of its commands.
func (a *Admission) ChangesData() bool {
	if a.Transaction != nil {
		return slices.ContainsFunc(a.Transaction.Commands, func(c Part) bool { return c.ChangesData() })
	}
	return a.Spec.Flags&(command.Write|command.RunsScript|command.NoData) == command.Write
}

// Pacer pauses in the checks of a command with millions of arguments, which precede its budget.
// A nil pacer never pauses.
type Pacer struct {
	Pause func() bool // nil: no pauses
	steps int
}

// PacedSteps is the number of arguments or commands between two pauses.
const PacedSteps = 1 << 14

// Step counts an argument or a command, and pauses when that is due.
func (p *Pacer) Step() {
	if p == nil || p.Pause == nil {
		return
	}
	p.steps++
	if p.steps%PacedSteps == 0 && !p.Pause() {
		p.Pause = nil
	}
}
