package program

import (
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv/internal/work"
)

// A compiled script takes about fifteen times the memory of its source, and most stored scripts never run again. So the
// state has only the sources, and each member keeps the compiled forms of those that it has run lately.
//
// No price may depend on what a member has compiled, so nobody pays for a miss of that cache. Two rules bound this work for
// each command: a heavy script stays compiled in the state, and a transaction pays for each change of its script.

const (
	// maxLightWeight is the weight up to which the state has only the source: about 24 KB of code. It belongs to the log format.
	maxLightWeight = 4 << 20

	// compiledShare is the divisor of the memory limit for the compiled forms. The other numbers bound the result, in bytes.
	compiledShare               = 32
	leastCompiled, mostCompiled = 2 << 20, 128 << 20
)

func isLight(s *script.Script) bool { return s.Weight <= maxLightWeight }

// stored returns the form of a script in the state.
func stored(s *script.Script) *script.Script {
	if isLight(s) {
		return s.SourceOnly()
	}
	return s
}

// Compiled holds the compiled forms of the scripts that a member has run lately. The zero value is ready.
type Compiled struct {
	recent, older map[*script.Script]*script.Script // by the form in the state
	bytes         int64                             // of recent

	inTransaction bool
	last          string // SHA of the previous script of the transaction
}

// BeginTransaction makes the following scripts those of one command, until EndTransaction.
func (k *Compiled) BeginTransaction() {
	k.inTransaction = true
	k.last = ""
}

// EndTransaction undoes BeginTransaction.
func (k *Compiled) EndTransaction() { k.inTransaction = false }

// CompiledLimit returns the bytes that the compiled forms of a set may take under a memory limit; 0 means no limit.
func (p *Set) CompiledLimit(level release.Level, limit int64) int64 {
	if limit == 0 {
		return mostCompiled
	}
	bytes := min(max(limit/compiledShare, leastCompiled), mostCompiled)
	if level < release.LightScripts { // the state counts that much, and no transaction pays for a miss
		return max(bytes, p.Weight())
	}
	return bytes
}

// Runnable compiles a script unless that has happened. It returns nil if the budget is overdrawn. limit returns
// the result of [Set.CompiledLimit].
func (k *Compiled) Runnable(s *script.Script, level release.Level, budget *work.Budget, limit func() int64) *script.Script {
	if s.Compiled() {
		return s
	}
	if k.inTransaction && level >= release.LightScripts {
		changes := k.last != "" && k.last != s.SHA
		k.last = s.SHA
		if changes && !budget.Spend(s.Weight) {
			return nil
		}
	}
	if found := k.recent[s]; found != nil {
		return found
	}
	found := k.older[s]
	if found == nil {
		found = recompile(s)
		budget.Pass(s.Weight)
	}
	k.add(s, found, limit())
	return found
}

// add keeps a compiled form. The recent ones become the older ones at half of the limit.
func (k *Compiled) add(s, compiled *script.Script, limit int64) {
	size := int64(scriptOverhead + len(s.Source) + s.Memory)
	if k.recent == nil || k.bytes+size > limit/2 {
		k.older = k.recent
		k.recent = map[*script.Script]*script.Script{}
		k.bytes = 0
	}
	k.recent[s] = compiled
	k.bytes += size
}

// recompile returns the compiled form of a stored script. The newest rules take every source that earlier ones have taken.
func recompile(s *script.Script) *script.Script {
	compiled, err := script.Compile(s.Source, new(script.Allowance(Heaviest)), Rules(release.Current))
	if err != nil {
		panic("program: a stored script does not compile: " + err.Error())
	}
	return compiled
}
