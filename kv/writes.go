package kv

import (
	"slices"

	"diskv/internal/script"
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
