package kv

import (
	"strings"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/shard"
)

// A command passes two checks before it runs, whether it comes alone, in a transaction or from a
// script. [Resolved.admit] needs only the arguments. [admission.refusal] depends on the state.

// admission describes a command with a valid name, number of arguments and
// keys.
type admission struct {
	spec    *Spec
	key     []byte // the first one
	values  int    // see [Prepared]
	crossed bool
	keyed   bool
	shard   shard.ID
	write   bool // the command must go through the log
	grows   bool // the command may need more memory or disk
	mayGrow bool // the same for a script, which checks the memory itself
	long    bool // the command has more arguments or parts than feature level 0.1 allows

	needsReplicas bool         // min-replicas-to-write applies
	transaction   *transaction // nil for other commands
}

// level returns the feature level of the command. A transaction has the highest
// level of its commands.
func (a *admission) level() release.Level {
	l := a.spec.Level()
	if a.long {
		l = max(l, release.Second)
	}
	if a.transaction != nil {
		for i := range a.transaction.commands {
			l = max(l, a.transaction.commands[i].spec.Level())
		}
	}
	return l
}

// take adds a key. The refusal is empty if the command may have this key.
func (a *admission) take(key []byte) (refusal string) {
	if len(key) > MaxKey {
		return command.ErrKeyTooLarge
	}
	id := shard.Of(key)
	if a.keyed && id != a.shard {
		if a.spec.Flags&command.Ranges != 0 {
			return command.ErrCrossSlot // keys have an order only within a shard
		}
		a.crossed = true
	}
	if !a.keyed {
		a.keyed, a.shard, a.key = true, id, key
	}
	return ""
}

// admit makes the checks on which the execution relies. Each replica repeats
// them when it executes the command. The refusal is empty for a valid command.
func admit(args [][]byte) (admission, string) { return admitPaced(args, nil) }

// admitPaced is admit with pauses.
func admitPaced(args [][]byte, pace *pacer) (admission, string) {
	r, refusal := commands.Resolve(args)
	if refusal != "" {
		return admission{}, refusal
	}
	return r.admitPaced(pace)
}

// admit checks the keys of a command, and each command of a transaction.
func (r Resolved) admit() (admission, string) { return r.admitPaced(nil) }

func (r Resolved) admitPaced(pace *pacer) (admission, string) {
	if !command.IsTransaction(r.Spec) {
		return admitKeysPaced(r.Spec, r.Args, pace)
	}
	a := admission{spec: r.Spec, long: len(r.Args) > MaxFirstArgs}
	if refusal := admitTransaction(&a, r.Args, pace); refusal != "" {
		return admission{}, refusal
	}
	return a, ""
}

// admitKeys checks the keys of a command that is no transaction.
func admitKeys(s *Spec, args [][]byte) (admission, string) { return admitKeysPaced(s, args, nil) }

func admitKeysPaced(s *Spec, args [][]byte, pace *pacer) (admission, string) {
	a := admission{spec: s, write: s.IsWrite(), grows: s.Flags&DenyOOM != 0, values: command.Values(s, args)}
	a.long, a.needsReplicas = len(args) > MaxFirstArgs, command.NeedsReplicas(s)
	a.mayGrow = a.write && s.Flags&command.RunsScript != 0
	for i := range command.KeyPositions(s, args) {
		pace.step()
		if refusal := a.take(args[i]); refusal != "" {
			return admission{}, refusal
		}
	}
	return a, ""
}

// include adds a command to the admission of its transaction.
func (a *admission) include(part *admission) {
	if part.keyed {
		a.take(part.key)
	}
	a.values = min(a.values+part.values, command.MaxArgs)
	a.crossed = a.crossed || part.crossed
	a.write = a.write || part.write
	a.grows = a.grows || part.grows
	a.mayGrow = a.mayGrow || part.mayGrow
	a.needsReplicas = a.needsReplicas || part.needsReplicas
}

// conditions are the facts about the state that can prevent a valid command.
type conditions struct {
	full        bool // the command gets no more memory
	fewReplicas bool // see [Command.FewReplicas]
	inScript    bool
}

const errNoReplicas = "NOREPLICAS Not enough good replicas to write."

// refusal returns the error for a command or transaction that must not run now, or nothing.
func (a *admission) refusal(c conditions) string {
	lacksMemory, lacksReplicas := a.grows && c.full, a.needsReplicas && c.fewReplicas
	switch {
	case lacksReplicas && c.inScript: // as in Redis, only a script checks the replicas first
		return errNoReplicas
	case lacksMemory:
		return OutOfMemory
	case lacksReplicas && a.transaction != nil:
		return "EXECABORT Transaction discarded because of: " + errNoReplicas
	case lacksReplicas:
		return errNoReplicas
	}
	return ""
}

// admit is the function admit with the feature level, and with the rules of a sharded
// group: one database, and one shard for all keys.
func (s *Store) admit(cmd *Command) (admission, string) {
	if cmd.DB != 0 && s.group != 0 {
		return admission{}, command.ErrSelectSharded
	}
	a, refusal := admitPaced(cmd.Args, &pacer{pause: s.pausing.pause})
	switch {
	case refusal != "":
	case a.crossed && s.group != 0:
		return admission{}, command.ErrCrossSlot
	case !s.has(a.level()):
		return admission{}, release.TooNew(strings.ToUpper(a.spec.Name), a.level(), s.level)
	}
	return a, refusal
}
