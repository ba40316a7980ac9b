package kv

import (
	"strings"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/shard"
)

// A command passes two checks before it runs, whether it comes alone, in a transaction or from a
// script. [admission.admit] needs only the arguments. [admission.refusal] depends on the state.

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
	long    bool // the command has more arguments or parts than feature level 0.1 allows it
	longKey bool // an argument in the place of a key is larger than any key

	atFirst       bool         // set before the checks: the group has feature level 0.1
	shortKeys     bool         // set before the checks: the group lacks [release.LongKeyArguments]
	needsReplicas bool         // min-replicas-to-write applies
	transaction   *transaction // nil for other commands
	hold          replyHold
	read          readLimit

	deferredRefusal string // see [Store.refuseOrDefer]
}

// level returns the feature level of the command. A transaction has the highest
// level of its commands.
func (a *admission) level() release.Level {
	l := a.spec.Level()
	if a.long {
		l = max(l, release.UnboundedArguments)
	}
	if a.longKey {
		l = max(l, release.LongKeyArguments)
	}
	if a.transaction != nil {
		for i := range a.transaction.commands {
			l = max(l, command.LevelWith(a.transaction.commands[i].spec, len(a.transaction.commands[i].args)))
		}
	}
	return l
}

// take adds a key. The refusal is empty if the command may have this key.
func (a *admission) take(key []byte) (refusal string) {
	if len(key) > MaxKey {
		return command.ErrKeyTooLarge
	}
	return a.route(key)
}

// route adds an argument that selects a shard like a key, but need not name one. Rspamd passes all tokens of a mail among KEYS.
func (a *admission) route(key []byte) (refusal string) {
	if len(key) > MaxKey {
		if a.shortKeys {
			return command.ErrKeyTooLarge
		}
		a.longKey = true
	}
	id := shard.Of(key)
	if a.keyed && id != a.shard {
		if a.spec.Flags&command.Ranges != 0 {
			return command.ErrCrossSlot // keys have an order only within a shard
		}
		a.crossed = true
	}
	if !a.keyed {
		a.keyed = true
		a.shard = id
		a.key = key
	}
	return ""
}

// admit makes the checks on which the execution relies, into the zero a. Each replica repeats
// them when it executes the command. The refusal is empty for a valid command. Otherwise a is zero.
func (a *admission) admit(args [][]byte, pace *pacer) (refusal string) {
	r, refusal := commands.Resolve(args)
	if refusal != "" {
		return refusal
	}
	if a.atFirst && !command.Fits(command.AsAtFirst(r.Spec, args), len(args)) {
		return command.WrongArguments(r.Spec.Name)
	}
	return a.admitAs(r.Spec, args, pace)
}

// admitAs is admit for a resolved command. It checks the keys, and each command of a transaction.
func (a *admission) admitAs(s *Spec, args [][]byte, pace *pacer) (refusal string) {
	a.spec, a.long = s, len(args) > MaxFirstArgs || command.LevelWith(s, len(args)) > s.Level()
	if command.IsTransaction(s) {
		refusal = admitTransaction(a, args, pace)
	} else {
		refusal = a.takeKeys(args, pace)
	}
	if refusal != "" {
		*a = admission{}
	}
	return refusal
}

// admitKeys checks the keys of a command that is no transaction.
func admitKeys(s *Spec, args [][]byte) (a admission, refusal string) {
	refusal = a.admitAs(s, args, nil)
	return a, refusal
}

// takeKeys adds the properties and the keys of a command that is no transaction.
func (a *admission) takeKeys(args [][]byte, pace *pacer) (refusal string) {
	s := a.spec
	a.write, a.grows, a.values = s.IsWrite(), s.Flags&DenyOOM != 0, command.Values(s, args)
	a.needsReplicas, a.mayGrow = command.NeedsReplicas(s), a.write && s.Flags&command.RunsScript != 0
	if command.HasOneKey(s) && len(args) > 1 && command.Runs(s) {
		return a.take(args[1])
	}
	routes := s.RunsScript() || s.Name == onceName
	for i := range command.KeyPositions(s, args) {
		pace.step()
		if routes {
			refusal = a.route(args[i])
		} else {
			refusal = a.take(args[i])
		}
		if refusal != "" {
			return refusal
		}
	}
	return ""
}

// include adds a command to the admission of its transaction.
func (a *admission) include(part *admission) {
	if part.keyed {
		a.route(part.key)
	}
	a.values = min(a.values+part.values, command.MaxArgs)
	a.crossed = a.crossed || part.crossed
	a.longKey = a.longKey || part.longKey
	a.write = a.write || part.write
	a.grows = a.grows || part.grows
	a.mayGrow = a.mayGrow || part.mayGrow
	a.needsReplicas = a.needsReplicas || part.needsReplicas
}

// conditions are the facts about the state that can prevent a valid command.
type conditions struct {
	full         bool // the command gets no more memory
	lowDisk      bool // the command gets no more disk space
	fewReplicas  bool // see [Command.FewReplicas]
	inScript     bool
	pausesWorker bool // see [Store.pausesWorker]
	readOnly     bool // the group follows a source
}

const errNoReplicas = "NOREPLICAS Not enough good replicas to write."

// refusal returns the error for a command or transaction that must not run now, or nothing.
func (a *admission) refusal(c conditions) string {
	lacksMemory, lacksReplicas := a.grows && c.full, a.needsReplicas && c.fewReplicas
	switch {
	case c.readOnly && a.transaction != nil && a.changesData():
		return "EXECABORT Transaction discarded because of: " + errReadOnly
	case c.readOnly && a.changesData():
		return errReadOnly
	case a.grows && c.lowDisk:
		return errLowDisk
	case lacksReplicas && c.inScript: // as in Redis, only a script checks the replicas first
		return errNoReplicas
	case lacksMemory || c.pausesWorker:
		return OutOfMemory
	case lacksReplicas && a.transaction != nil:
		return "EXECABORT Transaction discarded because of: " + errNoReplicas
	case lacksReplicas:
		return errNoReplicas
	}
	return ""
}

// admit is [admission.admit] with the feature level, and with the rules of a sharded
// group: one database, and one shard for all keys. The result is valid until the next call.
func (s *Store) admit(cmd *Command) (a *admission, refusal string) {
	a = &s.admitted
	*a = admission{atFirst: !s.has(release.RelaxedArity), shortKeys: !s.has(release.LongKeyArguments)}
	if cmd.DB != 0 && s.Sharded() {
		return a, command.ErrSelectSharded
	}
	refusal = a.admit(cmd.Args, &pacer{pause: s.pausing.pause})
	switch {
	case refusal != "":
	case a.crossed && s.Sharded():
		*a, refusal = admission{}, command.ErrCrossSlot
	case a.transaction != nil && len(a.transaction.watched) > MaxWatched && !s.has(release.UnboundedArguments):
		*a, refusal = admission{}, errTooManyWatched
	case !s.has(a.level()):
		refusal = release.TooNew(strings.ToUpper(a.spec.Name), a.level(), s.level)
		*a = admission{}
	}
	return a, refusal
}
