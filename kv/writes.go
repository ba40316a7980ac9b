package kv

import (
	"slices"

	"diskv/internal/script"
	"diskv/kv/internal/command"
)

// MayWrite reports whether a command of the log counts as a write for Redis. Scripts with the
// flag no-writes do not, and neither does SCRIPT.
func (s *Store) MayWrite(p *Prepared) bool {
	if p.transaction == nil {
		return s.mayWrite(p.spec, p.Command.Args)
	}
	return slices.ContainsFunc(p.transaction.commands, func(c admitted) bool { return s.mayWrite(c.spec, c.args) })
}

func (s *Store) mayWrite(spec *Spec, args [][]byte) bool {
	if !spec.IsWrite() || !spec.RunsScript() {
		return spec.IsWrite() && !slices.Contains(scriptSubcommands, spec)
	}
	// The argument is a source or a name. A function may have the name of a script.
	name, flags := lowerName(args[1]), script.DeclaredFlags(args[1])
	known, isScript := s.programs.script(name)
	f, isFunction := s.programs.functions.Get(named[*script.Function]{name: name})
	if isScript && !isFunction {
		flags = known.value.Flags
	} else if isFunction && !isScript {
		flags = f.value.Flags
	}
	return flags&script.NoWrites == 0
}

const errNoReplicas = "NOREPLICAS Not enough good replicas to write."

// withFewReplicas returns the refusal of a command with [Command.FewReplicas], if it has one.
func (a *admission) withFewReplicas() string {
	switch t := a.transaction; {
	case t == nil && command.NeedsReplicas(a.spec):
		return errNoReplicas
	case t != nil && slices.ContainsFunc(t.commands, func(c admitted) bool { return command.NeedsReplicas(c.spec) }):
		return "EXECABORT Transaction discarded because of: " + errNoReplicas
	}
	return ""
}
