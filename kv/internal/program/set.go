// Package program keeps the scripts and the libraries of functions of a group.
//
// EVALSHA and FCALL name code that an earlier command has stored. Every member must find the same code at
// the same slot, also after a restart, or the members would execute different things. So the programs are
// part of the replicated state, with limits and an order of eviction that follow from the log alone. In a
// sharded cluster a ledger carries their changes to the other groups. [Penalties] restrict the scripts that
// have run too long.
package program

import (
	"strings"

	"diskv/internal/ordered"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/script"
	"diskv/internal/release"
)

// Kind tells how a source came into the state. Images have these numbers.
type Kind uint8

// The kinds.
const (
	Evaluated Kind = iota // a script of EVAL
	Loaded                // a script of SCRIPT LOAD
	library
	kinds
)

const (
	// scriptShare is the divisor of the memory limit for each kind of script, so that old scripts never crowd out keys.
	// Below [release.LightScripts], only those of EVAL have a share.
	scriptShare = 8
	// freeMemory is the memory in bytes that those of EVAL have outside the limit, from that level on. It holds the scripts of a
	// job queue. Libraries expect EVALSHA to succeed after EVAL, and some pass NOSCRIPT on to the application otherwise.
	freeMemory = 2 << 20

	scriptOverhead  = 384 // bytes of a script or function in memory, besides its source and its compiled form
	programOverhead = 5   // bytes of a program in an image, besides its source
	degree          = 4   // of the trees; it is low, because every change copies nodes
)

// Set holds the scripts and libraries of a group. The set of a store never changes, because images and
// the journal share it: a changed clone replaces it.
type Set struct {
	scripts   ordered.Tree[keptScript]              // by SHA
	ages      ordered.Tree[keptScript]              // the same, by kind and in the order of eviction
	libraries ordered.Tree[named[*script.Library]]  // by name
	functions ordered.Tree[named[*script.Function]] // by name in lower case
	added     uint64                                // number of the newest script
	ledger    ledger                                // empty unless the group shares its programs

	weight [kinds]int64
	bytes  [kinds]int64 // in an image
	memory [kinds]int64

	periods [library]period

	evicted int64 // for INFO; no part of the state
	flushes int64 // of the scripts, for [Cache]; the same
}

type named[T any] struct {
	name  string
	value T
}

type keptScript struct {
	named[*script.Script]
	kind   Kind
	usage  usage
	period uint64 // of its usage; only the order, and whether it is the present one, belong to the state
	number uint64 // only the order belongs to the state
}

func nameLess[T any](a, b named[T]) bool { return a.name < b.name }

// NewSet returns an empty set.
func NewSet() *Set {
	return &Set{
		scripts:   ordered.New(degree, func(a, b keptScript) bool { return a.name < b.name }),
		ages:      ordered.New(degree, evictedEarlier),
		libraries: ordered.New(degree, nameLess[*script.Library]),
		functions: ordered.New(degree, nameLess[*script.Function]),
		ledger:    newLedger(),
	}
}

func (p *Set) clone() *Set {
	q := *p
	q.scripts, q.ages, q.libraries, q.functions = ordered.Clone(p.scripts), ordered.Clone(p.ages), ordered.Clone(p.libraries), ordered.Clone(p.functions)
	q.ledger.entries, q.ledger.history = ordered.Clone(p.ledger.entries), ordered.Clone(p.ledger.history)
	return &q
}

func total(of [kinds]int64) int64 { return of[Evaluated] + of[Loaded] + of[library] }

// count adds a program to the totals, or subtracts it with a sign of -1.
func (p *Set) count(sign int64, kind Kind, source string, weight int) {
	p.weight[kind] += sign * int64(weight)
	p.bytes[kind] += sign * int64(programOverhead+len(source))
}

func (p *Set) script(sha string) (keptScript, bool) {
	return ordered.Of(p.scripts).Get(keptScript{named: named[*script.Script]{name: sha}})
}

// addScript makes a script the newest of a kind and a usage in the present period, or without a usage the newest of period 0.
func (p *Set) addScript(s *script.Script, kind Kind, use usage) {
	if old, ok := p.script(s.SHA); ok {
		p.removeScript(old)
	}
	p.added++
	k := keptScript{named: named[*script.Script]{s.SHA, stored(s)}, kind: kind, usage: use, number: p.added}
	if use != 0 {
		k.period = p.periods[kind].number()
	}
	ordered.Of(p.scripts).ReplaceOrInsert(k)
	ordered.Of(p.ages).ReplaceOrInsert(k)
	p.countScript(1, k)
}

func (p *Set) removeScript(k keptScript) {
	ordered.Of(p.scripts).Delete(k)
	ordered.Of(p.ages).Delete(k)
	p.countScript(-1, k)
}

// countScript is count for a script.
func (p *Set) countScript(sign int64, k keptScript) {
	s := k.value
	p.count(sign, k.kind, s.Source, s.Weight)
	p.memory[k.kind] += sign * memoryOf(s)
	if p.presentUsage(k)&added != 0 {
		p.periods[k.kind].weight += sign * int64(s.Weight)
		p.periods[k.kind].memory += sign * memoryOf(s)
	}
}

// memoryOf returns the bytes of a script in the state.
func memoryOf(s *script.Script) int64 {
	if isLight(s) {
		return int64(scriptOverhead + len(s.Source))
	}
	return int64(scriptOverhead + len(s.Source) + s.Memory)
}

// libraryMemory returns the bytes of a library in the state.
func libraryMemory(l *script.Library) int64 {
	bytes := scriptOverhead*(1+len(l.Functions)) + len(l.Source) + l.Memory
	for _, f := range l.Functions {
		bytes += 2 * len(f.Name)
		if f.Description != nil {
			bytes += len(*f.Description)
		}
	}
	return int64(bytes)
}

func (p *Set) flushScripts() {
	p.flushes++
	ordered.Of(p.scripts).Clear(false)
	ordered.Of(p.ages).Clear(false)
	clear(p.weight[:library])
	clear(p.bytes[:library])
	clear(p.memory[:library])
	clear(p.periods[:])
}

// Library returns the library with a name, or nil.
func (p *Set) Library(name string) *script.Library {
	l, _ := ordered.Of(p.libraries).Get(named[*script.Library]{name: name})
	return l.value
}

// addLibrary adds a library with a new name. After an error p is useless.
func (p *Set) addLibrary(l *script.Library, level release.Level) error {
	if _, taken := ordered.Of(p.libraries).ReplaceOrInsert(named[*script.Library]{l.Name, l}); taken {
		return resp.ErrorReply("ERR Library " + l.Name + " already exists")
	}
	for _, f := range l.Functions {
		if _, taken := ordered.Of(p.functions).ReplaceOrInsert(named[*script.Function]{strings.ToLower(f.Name), f}); taken {
			return resp.ErrorReply("ERR Function " + f.Name + " already exists")
		}
	}
	p.count(1, library, l.Source, l.Weight)
	p.memory[library] += libraryMemory(l)
	if p.weight[library] > maxWeight(level, library) {
		return resp.ErrorReply("ERR the libraries of this group would be too large: remove some with FUNCTION DELETE")
	}
	return nil
}

func (p *Set) removeLibrary(l *script.Library) {
	ordered.Of(p.libraries).Delete(named[*script.Library]{name: l.Name})
	for _, f := range l.Functions {
		ordered.Of(p.functions).Delete(named[*script.Function]{name: strings.ToLower(f.Name)})
	}
	p.count(-1, library, l.Source, l.Weight)
	p.memory[library] -= libraryMemory(l)
}

func (p *Set) flushLibraries() {
	ordered.Of(p.libraries).Clear(false)
	ordered.Of(p.functions).Clear(false)
	p.weight[library] = 0
	p.bytes[library] = 0
	p.memory[library] = 0
}

// Dropped is a library that fails to load at a new feature level.
type Dropped struct {
	Name, Source string
	Cause        error
}

// Reloaded runs the body of each library in the dialect of a new feature level, as every later
// restore will. A body may depend on the version of Redis. If it fails now, the result lacks its library.
func (p *Set) Reloaded(engine *Engine, level release.Level) (_ *Set, dropped []Dropped) {
	reloaded := p.clone()
	reloaded.flushLibraries()
	for old := range p.Libraries {
		budget, next := script.Allowance(Heaviest), reloaded.clone()
		l, err := engine.At(level).Load(old.Source, nil, &budget, Rules(level))
		if err == nil {
			err = next.addLibrary(l, level)
		}
		if err != nil {
			dropped = append(dropped, Dropped{old.Name, old.Source, err})
			continue
		}
		reloaded = next
	}
	return reloaded, dropped
}

// Script returns the script with a SHA in lower case, or nil. Only [Compiled.Runnable] lets it run.
func (p *Set) Script(sha string) *script.Script {
	k, _ := p.script(sha)
	return k.value
}

// Function returns the function with a name in lower case, or nil.
func (p *Set) Function(name string) *script.Function {
	f, _ := ordered.Of(p.functions).Get(named[*script.Function]{name: name})
	return f.value
}

// Scripts yields the scripts of EVAL and then the loaded ones, each in the order of eviction.
func (p *Set) Scripts(yield func(*script.Script, Kind) bool) {
	ordered.Of(p.ages).Ascend(func(k keptScript) bool { return yield(k.value, k.kind) })
}

// Libraries yields the libraries by name.
func (p *Set) Libraries(yield func(*script.Library) bool) {
	ordered.Of(p.libraries).Ascend(func(l named[*script.Library]) bool { return yield(l.value) })
}

// Weight returns the work of compiling all programs.
func (p *Set) Weight() int64 { return total(p.weight) }

// Memory returns the logical bytes of all programs at a feature level.
func (p *Set) Memory(level release.Level) int64 {
	if level < release.LightScripts {
		return p.Weight()
	}
	return max(p.memory[Evaluated]-freeMemory, 0) + p.memory[Loaded] + p.memory[library]
}

// LibraryMemory returns the part of [Set.Memory] that is no script.
func (p *Set) LibraryMemory(level release.Level) int64 {
	if level < release.LightScripts {
		return p.weight[library]
	}
	return p.memory[library]
}

// LoadedBytes returns the size of the scripts of SCRIPT LOAD in an image.
func (p *Set) LoadedBytes() int64 { return p.bytes[Loaded] }

// Counts describes a set.
type Counts struct {
	Scripts, Libraries, Functions int
	Evicted                       int64 // scripts, since the state was loaded
}

// Counts counts the scripts and functions.
func (p *Set) Counts() Counts {
	return Counts{ordered.Of(p.scripts).Len(), ordered.Of(p.libraries).Len(), ordered.Of(p.functions).Len(), p.evicted}
}

// LibraryBytes returns the size of the libraries in an image.
func (p *Set) LibraryBytes() int64 { return p.bytes[library] }

// The bounds of [Cache]: the weight of one script, and the bytes of all.
const maxCachedWeight, maxCachedBytes = 32 << 20, 4 << 20

// Cache holds the scripts that EVAL_RO has run at this member. Libraries send EVALSHA_RO, and the source only after
// NOSCRIPT. A read cannot store its script in the state, so without this cache each call would take two
// requests and a compilation. Only queries may look at it. Like the state, it has only the source of a light script. It
// starts again when it is full.
type Cache struct {
	bySHA   map[string]*script.Script
	bytes   int64
	flushes int64 // of the programs, when it started
}

// Get returns a script that no SCRIPT FLUSH has followed, or nil.
func (r *Cache) Get(p *Set, sha string) *script.Script {
	if r.flushes != p.flushes {
		return nil
	}
	return r.bySHA[sha]
}

// Add keeps a script that Get has not found.
func (r *Cache) Add(p *Set, s *script.Script) {
	if s.Weight > maxCachedWeight {
		return
	}
	if r.bySHA == nil || r.flushes != p.flushes || r.bytes+memoryOf(s) > maxCachedBytes {
		*r = Cache{bySHA: map[string]*script.Script{}, flushes: p.flushes}
	}
	r.bySHA[s.SHA] = stored(s)
	r.bytes += memoryOf(s)
}
