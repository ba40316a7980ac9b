package exec

import "diskv/kv/internal/keyspace"

// Held keeps the side effects of a dry run until its reply stands. Otherwise the command runs again in the log, and they
// would happen twice. Those on the tally wait in [Counting].
type Held struct {
	holding  bool
	bytes    int
	accessed []access
	effects  []func()
	undos    []func()
}

// access is a look at a key, which counts for eviction.
type access struct {
	db   uint8
	item keyspace.Item
}

const (
	// maxHeldBytes bounds the side effects that wait. A trial with more lets them happen, so it may be counted twice.
	maxHeldBytes = 8 << 20
	// EffectBytes is the size of one effect or argument, besides its text.
	EffectBytes = 32
	// keptEffects is the number of effects whose memory the next dry run reuses.
	keptEffects = 1 << 15
)

// Holding reports whether side effects wait.
func (h *Held) Holding() bool { return h.holding }

// Do runs a side effect, in a dry run only when its reply stands. bytes is the memory that it keeps until then.
func (h *Held) Do(bytes int, effect func()) {
	if !h.holding {
		effect()
		return
	}
	h.effects = append(h.effects, effect)
	h.bytes += EffectBytes + bytes
}

// OnDrop has an effect taken back if the present dry run is dropped.
func (h *Held) OnDrop(undo func()) { h.undos = append(h.undos, undo) }

// Access holds an access to an item.
func (h *Held) Access(db uint8, it keyspace.Item) { h.accessed = append(h.accessed, access{db, it}) }

func (h *Held) forget() {
	h.holding = false
	h.bytes = 0
	h.accessed = emptied(h.accessed)
	h.effects = emptied(h.effects)
	h.undos = emptied(h.undos)
}

// Hold makes all further side effects wait for [Executor.Release] or [Executor.Drop].
func (e *Executor) Hold() {
	e.Held.holding = true
	e.Counting.Defer()
}

// HoldCommand counts the memory that a dry run keeps for one command of its script.
func (e *Executor) HoldCommand(args [][]byte) {
	h := &e.Held
	for _, arg := range args {
		h.bytes += 2*EffectBytes + len(arg) // it may also be the key of an access
	}
	if h.bytes+EffectBytes*len(h.accessed) > maxHeldBytes {
		e.Release()
	}
}

// Release lets the held side effects happen, and all further ones at once.
func (e *Executor) Release() {
	h := &e.Held
	for _, a := range h.accessed {
		e.host.CountAccess(a.db, a.item, e.way.Now)
	}
	e.Counting.Settle(true)
	for _, effect := range h.effects {
		effect()
	}
	h.forget()
}

// Drop removes the traces of a dry run.
func (e *Executor) Drop() {
	e.Counting.Settle(false)
	for _, undo := range e.Held.undos {
		undo()
	}
	e.Held.forget()
}

// emptied returns an empty list, in the same memory unless that is large.
func emptied[T any](list []T) []T {
	if cap(list) > keptEffects {
		return nil
	}
	clear(list)
	return list[:0]
}
