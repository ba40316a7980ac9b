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
// each command: a heavy script stays compiled in the state, and a transaction pays for each script after its first one.
// It *pins* what it has paid for, in its own working memory. A script that is not pinned pays again after each change of script.

const (
	// maxLightWeight is the weight up to which the state has only the source: about 24 KB of code. It belongs to the log format.
	maxLightWeight = 4 << 20

	// compiledShare is the divisor of the memory limit for what the compiled forms get even in a full member. The other numbers
	// bound the result, in bytes.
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

// Owner is the store that has a [Compiled].
type Owner interface {
	// CompiledLimit returns the bytes that the compiled forms may take now.
	CompiledLimit() int64
	// Has reports whether a call can still find the stored form of a script.
	Has(stored *script.Script) bool
}

// Compiled holds the compiled forms of the scripts that a member has run lately. The zero value is ready.
type Compiled struct {
	cache       compileCache
	transaction transaction
}

// transaction is what the running transaction has compiled. It follows from that command alone, so prices may depend on it.
type transaction struct {
	running bool
	last    string                    // SHA of the previous script that was not pinned
	pinned  map[string]*script.Script // by SHA
	bytes   int                       // of working memory, for the pinned ones
}

// BeginTransaction makes the following scripts those of one command, until EndTransaction.
func (k *Compiled) BeginTransaction() { k.transaction.running = true }

// EndTransaction undoes BeginTransaction.
func (k *Compiled) EndTransaction() { k.transaction = transaction{} }

// Pin keeps a compiled script for the rest of the transaction, if there is one. The caller has paid for its work and memory.
func (k *Compiled) Pin(s *script.Script, level release.Level) {
	t := &k.transaction
	if !t.running || level < release.PinnedScripts || !s.Compiled() {
		return
	}
	if t.pinned == nil {
		t.pinned = map[string]*script.Script{}
	}
	t.pinned[s.SHA] = s
}

// CompiledShare returns the bytes that the compiled forms of a set may always take under a memory limit; 0 means no limit.
func (p *Set) CompiledShare(level release.Level, limit int64) int64 {
	if limit == 0 {
		return mostCompiled
	}
	bytes := min(max(limit/compiledShare, leastCompiled), mostCompiled)
	if level < release.LightScripts { // the state counts that much, and no transaction pays for a miss
		return max(bytes, p.Weight())
	}
	return bytes
}

// Runnable compiles a script unless that has happened. It returns nil if the budget is overdrawn.
func (k *Compiled) Runnable(s *script.Script, level release.Level, budget *work.Budget, owner Owner) *script.Script {
	if s.Compiled() {
		return s
	}
	t := &k.transaction
	if !t.running || level < release.LightScripts {
		return k.compile(s, budget, owner)
	}
	if pinned := t.pinned[s.SHA]; pinned != nil {
		return pinned
	}
	changes := t.last != "" && t.last != s.SHA
	t.last = s.SHA
	if changes && !budget.Spend(s.Weight) {
		return nil
	}
	compiled := k.compile(s, budget, owner)
	leavesHalf := t.bytes+s.Memory <= budget.Spare()-s.Memory // the commands need working memory too
	if level >= release.PinnedScripts && leavesHalf {
		budget.Keep(s.Memory)
		t.bytes += s.Memory
		k.Pin(compiled, level)
	}
	return compiled
}

// compile takes a script from the cache, or compiles it at no price.
func (k *Compiled) compile(s *script.Script, budget *work.Budget, owner Owner) *script.Script {
	if cached := k.cache.get(s); cached != nil {
		return cached
	}
	compiled := recompile(s)
	k.trim(owner, cachedBytes(s))
	k.cache.add(s, compiled)
	budget.Pass(s.Weight)
	return compiled
}

// Trim drops compiled forms until they are within their limit. Those of evicted and flushed scripts go little by little, also below it.
func (k *Compiled) Trim(owner Owner) { k.trim(owner, 0) }

// trim is Trim with space for some further bytes.
func (k *Compiled) trim(owner Owner, further int64) {
	if k.cache.bytes+further <= leastCompiled {
		return
	}
	k.cache.sweep(owner)
	k.cache.shrink(owner.CompiledLimit() - further)
}

// Bytes returns the memory of the compiled forms.
func (k *Compiled) Bytes() int64 { return k.cache.bytes }

// recompile returns the compiled form of a stored script. The newest rules take every source that earlier ones have taken.
func recompile(s *script.Script) *script.Script {
	compiled, err := script.Compile(s.Source, new(script.Allowance(Heaviest)), Rules(release.Current))
	if err != nil {
		panic("program: a stored script does not compile: " + err.Error())
	}
	return compiled
}
