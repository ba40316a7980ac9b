package scripting

import (
	"bytes"
	"fmt"
	"slices"

	"diskv/internal/redis/script"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/program"
	"diskv/kv/internal/work"
)

// changePrograms lets edit change a copy of the programs. It keeps the copy unless edit returns an error reply.
func changePrograms(c *command.Call, edit func(*program.Edit) error) bool {
	if !c.Spend(work.Program) {
		return false
	}
	s := of(c)
	before, e := s.programs(), s.programs().Edit(c.Level, c.Budget)
	if s.SharesPrograms(c.Level) {
		e.Share(s.Shards.Group(), c.DateOf(s.Store.LogTime()/nanosPerMilli))
	}
	if err := edit(e); err != nil {
		c.Fail(err.Error())
		return false
	}
	c.Space.RecordUndo(func() { *s.Programs = before })
	*s.Programs = e.Result()
	c.Space.AddEffect(uint64(s.programs().Weight()))
	return true
}

// storable reports whether the group can keep a library or a script of SCRIPT LOAD. Otherwise it
// fails the call.
func storable(c *command.Call, source string, weight int) bool {
	switch {
	case !c.Has(release.LargePrograms):
		return true
	case weight > program.Heaviest:
		c.Fail(fmt.Sprintf(verdict.TooLargeToStoreFormat, len(source)))
	case c.Env.Sharded() && !program.Sharable(source, weight):
		c.Fail(fmt.Sprintf(verdict.TooLargeToCopyFormat, len(source)))
	default:
		return true
	}
	return false
}

// SharesPrograms reports whether the group has one set of libraries and loaded scripts with the other groups of its cluster.
func (s *Scripts) SharesPrograms(level release.Level) bool {
	return s.Shards.Config() != nil && level >= release.SharedPrograms
}

// TakePrograms replaces the libraries by those of a copy, and adds its scripts. It returns false if the call has failed.
func TakePrograms(c *command.Call, staged *program.Set) bool {
	var libraries []*script.Library
	for l := range staged.Libraries {
		libraries = append(libraries, loadLibrary(c, []byte(l.Source))) // a library belongs to the engine that has loaded it
		if len(c.Out) > 0 || !c.Going() {
			break
		}
	}
	for each := range staged.Scripts { // before Redis 7 the stream has EVALSHA
		of(c).keep(c, each, program.Loaded)
		if !c.Going() {
			break
		}
	}
	if len(c.Out) > 0 {
		return false
	}
	return changePrograms(c, func(e *program.Edit) error { return e.Restore(libraries, program.Flush) })
}

// LibrarySources returns the source of each library.
func LibrarySources(p *program.Set) (sources []string) {
	for l := range p.Libraries {
		sources = append(sources, l.Source)
	}
	return sources
}

// LowerName converts the name of a command, script or function for a look-up.
func LowerName(name []byte) string {
	lower := bytes.Clone(command.Cut(name, script.MaxName+1))
	for i, b := range lower {
		if b >= 'A' && b <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	return string(lower)
}

// MayWrite reports whether a command counts as a write for Redis. Scripts with the flag no-writes do not, and neither does SCRIPT.
func MayWrite(programs *program.Set, spec *command.Spec, args [][]byte) bool {
	if !spec.IsWrite() || !spec.RunsScript() {
		return spec.IsWrite() && !slices.Contains(scriptSubcommands, spec)
	}
	// The argument is a source or a name. A function may have the name of a script.
	name, flags := LowerName(args[1]), script.DeclaredFlags(args[1])
	if known, f := programs.Script(name), programs.Function(name); known != nil && f == nil {
		flags = known.Flags
	} else if f != nil && known == nil {
		flags = f.Flags
	}
	return flags&script.NoWrites == 0
}
