package scripting

import (
	"fmt"
	"slices"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/script"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/audit"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/setup"
	"diskv/kv/internal/work"
)

// admissionWork returns the work to check a command, and to hash its keys. A short argument counts as a key.
func (h *host) admissionWork(args [][]byte) int {
	const short = 128
	prices, longest := h.outer.Prices(), keyspace.MaxKey
	if h.outer.Has(release.CheapLoops) {
		longest = short
	}
	cost, cut := prices.Command, false
	for _, arg := range args {
		cost += prices.Arg + work.Hash*min(len(arg), longest)
		cut = cut || len(arg) > longest
	}
	if !cut || longest == keyspace.MaxKey {
		return cost
	}
	if spec, known := h.find(args); known && command.Fits(spec, len(args)) && spec.Flags&command.NoScript == 0 {
		for i := range command.KeyPositions(spec, args) {
			cost += work.Hash * min(len(args[i]), keyspace.MaxKey)
		}
	}
	return cost
}

const (
	errNotInScripts    = "ERR This Redis command is not allowed from script"
	errUnknownInScript = "ERR Unknown command called from script"
)

// admit checks a command of the script.
func (h *host) admit(args [][]byte) (a request.Admission, refusal string) {
	s := h.scripts
	c := h.outer
	spec, known := h.find(args)
	switch {
	case !known && c.Has(release.ValkeyScripting) && slices.Contains(ServerCommands, LowerName(args[0])):
		return a, errNotInScripts
	case (!known || !c.FromSource && forbiddenInScripts(c.Settings, args[0])) && !c.Has(release.ValkeyScripting):
		return a, "ERR Unknown Redis command called from script"
	case !known || !c.FromSource && forbiddenInScripts(c.Settings, args[0]):
		return a, errUnknownInScript
	case !command.Fits(spec, len(args)) && !c.Has(release.ValkeyScripting):
		return a, "ERR Wrong number of args calling Redis command from script"
	case !command.Fits(spec, len(args)):
		return a, "ERR Wrong number of args calling command from script"
	case !command.Runs(spec) || spec.Flags&(command.NoScript|command.NoMulti) != 0 || spec.Flags&command.FirstNoScript != 0 && !c.Has(release.ValkeyScripting):
		return a, errNotInScripts
	}
	refusal = h.permit(spec, args)
	if refusal != "" {
		return a, refusal
	}
	refusal = a.AdmitAs(s.Commands, spec, args, nil)
	if refusal != "" {
		return a, refusal
	}
	refusal = h.account.Check(h.inner.DB, &a, args)
	switch {
	case a.Write && (h.flags&script.NoWrites != 0 || !h.outer.Spec.IsWrite()):
		refusal = "ERR Write commands are not allowed from read-only scripts."
	case refusal != "":
	case !c.Has(release.ValkeyScripting) && command.HasBlockOption(spec, args):
		refusal = fmt.Sprintf("ERR %s command is not allowed with BLOCK option from scripts", args[0])
	case spec.Flags&command.AllKeys != 0 && s.Store.ClusterScope() && !s.Shards.Alone():
		refusal = errAllKeysInScript(c.Level)
	case spec.Flags&command.AllKeys != 0 && a.Write && s.Shards.Moves() && c.Has(release.NoFlushDuringMoves):
		refusal = verdict.FlushInScript
	case spec.Flags&command.AllKeys != 0 && !s.sharded():
		s.ClusterCheck.RecordCall(c, &s.Exec.Held, audit.CoversAllKeys, func() [][]byte { return args[:1] })
	case !a.Keyed:
	case !s.sharded():
		h.checkDeclared(&a, args)
	case a.Crossed:
		refusal = command.ErrCrossSlot
	case !s.Shards.Serves(a.Shard):
		refusal = "ERR Script attempted to access a non local key in a cluster node"
	case h.keyed && a.Shard != h.shard && h.flags&(script.Undeclared|script.AllowCrossSlotKeys) == 0:
		refusal = "ERR Script attempted to access keys that do not hash to the same slot"
	default:
		h.keyed, h.shard = true, a.Shard
	}
	return a, refusal
}

// find returns a command as the feature level of the slot has it. Other members may lack later ones.
func (h *host) find(args [][]byte) (spec *command.Spec, known bool) {
	spec, ok := h.scripts.Commands.Find(args)
	switch {
	case !ok || !h.outer.Has(spec.Level()):
		return nil, false
	case !h.outer.Has(release.RelaxedArity):
		return command.AsAtFirst(spec, args), true
	}
	return command.AsAt(h.outer.Level, spec, len(args)), true
}

// checkDeclared counts a command of a script in a plain group, if its keys could lie in another group
// than the declared ones.
func (h *host) checkDeclared(a *request.Admission, args [][]byte) {
	if h.keyed && !a.Crossed && a.Shard == h.shard {
		return
	}
	h.scripts.ClusterCheck.RecordCall(h.outer, &h.scripts.Exec.Held, audit.UndeclaredKey, func() [][]byte {
		if !h.keyed {
			return [][]byte{a.Key}
		}
		return audit.Crossing(append([][]byte{h.outer.Args[3]}, a.Spec.Keys(args)...))
	})
}

// permit returns the error for a command of the script that its user may not execute.
func (h *host) permit(spec *command.Spec, args [][]byte) (refusal string) {
	d := h.inner.Deny(spec, args)
	if d.Reason == acl.Allowed {
		return ""
	}
	if !h.needLog() { // the ACL LOG of every member shows it
		return d.InScript()
	}
	s, paid := h.scripts, h.outer.Spend(len(d.Object))
	if paid && len(s.denials) < maxMessages {
		s.denials = append(s.denials, Denial{d, h.outer.User.Name, h.outer.Spec.Name})
	}
	return d.InScript()
}

// Permits implements [script.Host].
func (h *host) Permits(args [][]byte) (permitted, known bool) {
	spec, known := h.find(args)
	if !known {
		return false, false
	}
	return h.inner.Deny(spec, args).Reason == acl.Allowed, true
}

// forbiddenInScripts reports whether the setting script-forbidden-commands has a command. A member refuses its clients the commands
// that rename-command has removed, and a script would be a way around that. But it runs at all members, so it can obey only a setting of the group.
func forbiddenInScripts(settings *command.Settings, name []byte) bool {
	return settings.ForbiddenInScripts != 0 && setup.ForbidsInScripts(settings, LowerName(name))
}

// errAllKeysInScript returns the refusal of a command on all keys in a script.
func errAllKeysInScript(level release.Level) string {
	if level < release.ClusterForward {
		return "ERR a script sees only the keys of one group, and keyspace-scope is cluster: send this command outside the script"
	}
	return "ERR a script sees only the keys of one group, and this cluster forwards: send this command outside the script"
}
