package program

import (
	"diskv/internal/redis/script"
	"diskv/internal/release"
)

// Limits of stored programs. They belong to the log format.
const (
	// Heaviest is the largest weight of a stored program: some 5 MiB of code.
	Heaviest = 1 << 30

	// A group compiles the programs of another group in one step, from one entry of the log.
	maxSharedSource = 4 << 20
	maxSharedWeight = 256 << 20
)

// Rules returns the prices and limits of Lua at a feature level.
func Rules(level release.Level) script.Rules {
	if level < release.BalancedScriptPrices {
		return formerRules(level)
	}
	return script.Fifth()
}

// maxWeight limits the total weight of a kind of program. It bounds their memory, and the time to
// compile them at a restore. One FUNCTION RESTORE can load all libraries.
func maxWeight(level release.Level, kind Kind) int64 {
	switch {
	case level >= release.LargePrograms && kind != Evaluated:
		return Heaviest
	case kind == library:
		return 40 << 20
	}
	return 128 << 20
}

// Sharable reports whether other groups can copy a program.
func Sharable(source string, weight int) bool {
	return len(source) <= maxSharedSource && weight <= maxSharedWeight
}

// Engine is the Lua engine of a store, which starts at its first use. The zero value is ready.
type Engine struct {
	started *script.Engine
	collect func() // of started
}

// At returns the engine for a feature level.
func (e *Engine) At(level release.Level) *script.Engine {
	dialect := script.Redis70
	if level >= release.ValkeyScripting {
		dialect = script.Valkey91
	}
	if e.started == nil || e.started.Dialect() != dialect {
		e.started = script.NewEngine(dialect)
		e.collect = e.started.Collect
	}
	return e.started
}

// Collector returns the method Collect of the last result of At, without an allocation.
func (e *Engine) Collector() func() { return e.collect }
