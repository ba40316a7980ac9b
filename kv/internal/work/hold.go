package work

import (
	"math"

	"diskv/internal/redis/verdict"
)

// ErrMemory is the error reply of a command that needs too much working memory.
const ErrMemory = verdict.NoWorkingMemory

// maxScopes bounds the depth of scopes. A command of a script has depth 2.
const maxScopes = 4

// holdings is the working memory of a command, in bytes: the memory that the command has added
// to the process and still refers to. Old values are none of it, because the state had them before.
// The amounts follow from logical sizes, so every member refuses the same commands.
//
// Invariant: held is the sum of scopes. Scope 0 lasts as long as the budget.
type holdings struct {
	limit  int // 0: none
	held   int
	scopes [maxScopes]int
	depth  int // index of the innermost open scope
	since  int // spent work at the last Enter or Written

	collect   func() // see OnTight
	collector int    // the scope of collect
	watch     func(held int64) bool
}

// LimitMemory bounds the working memory of the command, in bytes; 0 means no bound.
func (b *Budget) LimitMemory(bytes int) { b.memory.limit = bytes }

// OnHold shows watch the total after each increase. If watch returns false, the command ends
// as beyond its bound.
func (b *Budget) OnHold(watch func(held int64) bool) { b.memory.watch = watch }

// OnTight has collect called before each refusal, until the innermost scope ends. Its calls of
// [Budget.Free] count for that scope. So a script frees its garbage when its commands need room.
func (b *Budget) OnTight(collect func()) {
	b.memory.collect, b.memory.collector = collect, b.memory.depth
}

// Enter opens the scope of one command.
func (b *Budget) Enter() {
	b.memory.depth++
	b.memory.since = b.Spent()
}

// Written bounds the bytes that the innermost command has written to trees since the last call.
// Their exact number depends on the shapes of the trees, but each has cost a unit of work.
func (b *Budget) Written() int {
	since := b.memory.since
	b.memory.since = b.Spent()
	return b.memory.since - since
}

// Wrote corrects [Budget.Written] by bytes that have cost no unit of work, or with a negative number
// by work that has written no byte.
func (b *Budget) Wrote(bytes int) { b.memory.since -= bytes }

// InCommand reports whether the scope of a command is open.
func (b *Budget) InCommand() bool { return b.memory.depth > 0 }

// Leave ends the innermost scope, and frees its holds.
func (b *Budget) Leave() {
	m := &b.memory
	b.Free(m.scopes[m.depth])
	if m.collector == m.depth {
		m.collect = nil
	}
	m.depth--
}

// Hold counts working memory until the end of the innermost scope, before the command allocates it.
// Beyond the bound it ends the command like an overdrawn budget. It returns false if the command
// must stop.
func (b *Budget) Hold(bytes int) bool { return b.holdIn(b.memory.depth, bytes) }

// Free takes back a Hold, because the command no longer refers to that memory.
func (b *Budget) Free(bytes int) {
	m := &b.memory
	bytes = min(bytes, m.scopes[m.depth]) // Adopt may have taken them
	m.scopes[m.depth] -= bytes
	m.held -= bytes
}

// Keep is Hold for memory that stays until the commit. A negative size takes back an earlier Keep.
func (b *Budget) Keep(bytes int) bool { return b.holdIn(0, bytes) }

// Adopt is Keep for memory that the innermost scope may hold already.
func (b *Budget) Adopt(bytes int) bool {
	if b.memory.depth > 0 {
		b.Free(max(bytes, 0))
	}
	return b.Keep(bytes)
}

// Spare returns the bytes that Hold would still grant.
func (b *Budget) Spare() int {
	if b.memory.limit == 0 {
		return math.MaxInt
	}
	return b.memory.limit - b.memory.held
}

func (b *Budget) holdIn(scope, bytes int) bool {
	m := &b.memory
	m.scopes[scope] += bytes
	m.held += bytes
	if bytes > 0 && (b.Spare() < 0 || m.watch != nil) {
		b.checkHeld()
	}
	return !b.Overdrawn()
}

// checkHeld ends the command if it holds too much.
func (b *Budget) checkHeld() {
	m := &b.memory
	if collect, depth := m.collect, m.depth; collect != nil && b.Spare() < 0 && !b.Overdrawn() {
		m.collect, m.depth = nil, m.collector
		collect()
		m.collect, m.depth = collect, depth
	}
	if !b.Overdrawn() && (b.Spare() < 0 || m.watch != nil && !m.watch(int64(m.held))) {
		b.Abandon(ErrMemory)
	}
}
