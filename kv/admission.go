package kv

import (
	"strings"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
)

// A command passes two checks before it runs, whether it comes alone, in a transaction or from a
// script. [request.Admission.Admit] needs only the arguments. [admission.refusal] depends on the state.

// admission is an admitted command with what belongs to one execution of it.
type admission struct {
	request.Admission

	hold replyHold
	read readLimit

	deferredRefusal string // see [Store.refuseOrDefer]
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
	lacksMemory, lacksReplicas := a.Grows && c.full, a.NeedsReplicas && c.fewReplicas
	switch {
	case c.readOnly && a.Transaction != nil && a.ChangesData():
		return "EXECABORT Transaction discarded because of: " + errReadOnly
	case c.readOnly && a.ChangesData():
		return errReadOnly
	case a.Grows && c.lowDisk:
		return errLowDisk
	case lacksReplicas && c.inScript: // as in Redis, only a script checks the replicas first
		return errNoReplicas
	case lacksMemory || c.pausesWorker:
		return OutOfMemory
	case lacksReplicas && a.Transaction != nil:
		return "EXECABORT Transaction discarded because of: " + errNoReplicas
	case lacksReplicas:
		return errNoReplicas
	}
	return ""
}

// admitKeys checks the keys of a command that is no transaction.
func admitKeys(s *Spec, args [][]byte) (a admission, refusal string) {
	refusal = a.AdmitAs(commands, s, args, nil)
	return a, refusal
}

// admit is [request.Admission.Admit] with the feature level, and with the rules of a sharded
// group: one database, and one shard for all keys. The result is valid until the next call.
func (s *Store) admit(cmd *Command) (a *admission, refusal string) {
	a = &s.admitted
	*a = admission{AtFirst: !s.has(release.RelaxedArity), ShortKeys: !s.has(release.LongKeyArguments)}
	if cmd.DB != 0 && s.Sharded() {
		return a, command.ErrSelectSharded
	}
	refusal = a.Admit(commands, cmd.Args, &request.Pacer{Pause: s.pausing.pause})
	switch {
	case refusal != "":
	case a.Crossed && s.Sharded():
		*a, refusal = admission{}, command.ErrCrossSlot
	case a.Transaction != nil && len(a.Transaction.Watched) > MaxWatched && !s.has(release.UnboundedArguments):
		*a, refusal = admission{}, request.ErrTooManyWatched
	case !s.has(a.Level()):
		refusal = release.TooNew(strings.ToUpper(a.Spec.Name), a.Level(), s.level)
		*a = admission{}
	}
	return a, refusal
}
