package replica

import (
	"cmp"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/state/groupopt"
	"diskv/internal/state/origin"
	"diskv/internal/state/sizing"
)

// StateMachine executes the commands of the log. Its state must follow from the
// log alone.
type StateMachine interface {
	// Begin starts the batch of a slot. Log time is in ns and never goes back.
	Begin(slot uint64, logTime int64)
	// SetWallOffset sets wall time minus log time, in ns, for the following
	// batches and queries.
	SetWallOffset(ns int64)
	// Apply executes one command and appends its reply to dst. It does not keep
	// the command.
	Apply(dst []byte, command []byte) []byte
	// Query answers a read from the state. now is the leader's estimate of the
	// time, at or above log time. ok is false, and dst unchanged, if the answer
	// depends on a key that expires between log time and now, or on proposed commands.
	// The replica repeats the query after a later slot.
	Query(dst []byte, now int64, query []byte) (reply []byte, ok bool)
	// Work returns a count that grows with the time spent in Begin, Apply and
	// Query, by about one for each nanosecond. It need not be equal on all members.
	Work() int64
	// Memory returns the logical size of the state in bytes, the same on every
	// member.
	Memory() int64
	// LimitMemory limits Memory for the following commands; 0 means no limit.
	LimitMemory(bytes int64)
	// Bytes returns the approximate size of a snapshot.
	Bytes() int64
	// Image returns a copy-on-write view of the state. Another goroutine may
	// read it while the state machine goes on.
	Image() Image
}

// Digester is a state machine that computes a digest of its changes. The
// members compare these digests.
type Digester interface {
	// Effects returns a digest of the changes of the last batch.
	Effects() uint64
}

// Levelled is a state machine whose behaviour depends on the feature level. Its images
// contain the level.
type Levelled interface {
	// RaiseLevel is called before Begin, for each slot with a level entry.
	RaiseLevel(l release.Level)
}

// Leaping is a state machine with deadlines, whose log time leaps when the date of a majority jumps forward.
type Leaping interface {
	// Leap is called before the Begin of a batch whose log time has leapt.
	Leap(by time.Duration)
}

// Convertible is a state machine that can turn from a plain into a sharded one. Its group keeps the
// service at which it formed, but an empty member may have been started with the later one.
type Convertible interface {
	// Converted reports whether the state has turned.
	Converted() bool
	// Plain returns the state at which such a group has formed.
	Plain() StateMachine
}

// Numbering is a state machine that applies the commands of origins through its table.
type Numbering interface {
	Origins() *origin.Table
}

// Sampling is a state machine whose leader wants to know the reads at followers. The samples
// must not affect the state.
type Sampling interface {
	// TakeSamples returns the samples since the last call. more asks for further ones.
	TakeSamples(more bool) []byte
	// NoteSamples takes the samples of a follower. now is log time, in ns.
	NoteSamples(list []byte, now int64)
}

// Capped is a state machine that can set a lower limit on its own memory.
type Capped interface {
	// MemoryCap returns the limit in bytes, or 0 for none.
	MemoryCap() int64
}

// Uncapped is a [Capped] state machine whose cap is sometimes without effect on its commands.
type Uncapped interface {
	// IgnoresCap reports whether only the room of the members limits the next batch.
	IgnoresCap() bool
}

// Evicting is a state machine that may remove data to stay within its limit.
type Evicting interface {
	// CanEvict reports whether its settings allow that now.
	CanEvict() bool
	// LeaderEvicts reports whether it leaves its cap to the evictions that its leader proposes.
	LeaderEvicts() bool
}

// Bounded is a state machine that bounds the working memory of each command.
type Bounded interface {
	// LimitWorkingMemory sets the bound for the following commands and queries, in bytes.
	LimitWorkingMemory(bytes int64)
}

// Dropping is a state machine that can free its data before a snapshot replaces it.
type Dropping interface {
	// DropKeys frees most of the state. The machine gets no further command or query, and gives no image.
	DropKeys()
}

// CommandTracer is a state machine that wants the tokens of the commands proposed
// by this replica. The tokens must not affect the state.
type CommandTracer interface {
	// Executing is called with nil before each turn of a batch. It reports whether
	// the machine wants tokens. If it does, and the tokens are known, each command
	// is preceded by a call with its token. So is each confirmed query.
	Executing(token any) (wanted bool)
}

// Prefetcher is a state machine that prefetches memory for the next commands.
// The prefetch must not affect the state.
type Prefetcher interface {
	// Prefetch is called with the next few dozen commands or queries, before each of
	// them is executed. Prefetch does not keep them.
	Prefetch(commands [][]byte)
}

// prefetched is the number of commands in a call of Prefetch. It is large
// enough to hide the waits for memory, and small enough for the processor's
// cache.
const prefetched = 64

// Image is the state of a state machine at one slot.
type Image interface {
	// Records calls add for every record of a snapshot. add copies the record.
	Records(add func(record []byte) error) error
}

// Querying is a state machine that takes the terms of each query.
type Querying interface {
	// QueryOn is Query on some terms.
	QueryOn(terms QueryTerms, dst []byte, now int64, query []byte) (reply []byte, long LongRead, ok bool)
}

// QueryTerms is what a replica says about one query.
type QueryTerms struct {
	Long        bool // the machine may return a LongRead instead of the reply if the query takes long
	TimeIsBound bool // the time is only an upper bound, so a query that would show it is not ok
	AtReplica   bool // if the machine declines the query, its client gets a redirect in place of a slot
	MayRefuse   bool // see [Allowance.Refusals]
	// NextLimit is the memory limit of the next batch. It is set only with MayRefuse.
	NextLimit int64
}

// Pausing is a state machine that can pause within a command or a query. Pauses must affect
// neither the state nor any reply.
type Pausing interface {
	// PauseEvery makes Apply and Query call pause after about each interval of work. If pause
	// returns false they end soon, and the machine is useless afterwards.
	PauseEvery(interval int, pause func() bool)
}

// Undoable is a state machine that recognises mass deletions. The replica then keeps the
// files from which an operator can rebuild the earlier state. Both results cover only the
// commands that this instance has executed, and times are log time in ns.
type Undoable interface {
	// MassDeletion returns the last one. The slot is 0 if there was none.
	MassDeletion() (slot uint64, logTime int64)
	// Shrinking returns the time of the last deletion that may be the beginning of one, or 0.
	Shrinking() (logTime int64)
}

// Configured is a state machine that stores the options of its group.
type Configured interface {
	GroupOptions() *groupopt.Stored
}

// Stalling is a state machine that stalls after a slot with much work. It then skips all
// commands without a reply, until it applies an [origin.Mark] that has seen that slot.
//
// The leader proposes the skipped commands again. So they get a fresh log time, and no slot
// takes longer than a second plus its last command.
type Stalling interface {
	// Stalled returns the slot that has stalled the machine, or 0.
	Stalled() uint64
}

// machine is a state machine with its optional interfaces, which are nil if it lacks them. They are
// resolved once, so no command pays for a type assertion, and this list shows all that a machine can
// offer. A method with a wrong signature switches its feature off without an error. So whoever wires a
// machine asserts its interfaces at compile time, as package datadir does.
type machine struct {
	StateMachine
	bounded     Bounded
	capped      Capped
	configured  Configured
	convertible Convertible
	digester    Digester
	dropping    Dropping
	evicting    Evicting
	leaping     Leaping
	leasing     Leasing
	querying    Querying
	levelled    Levelled
	numbering   Numbering
	pausing     Pausing
	prefetcher  Prefetcher
	riding      riding
	running     Running
	sampling    Sampling
	stalling    Stalling
	tracer      CommandTracer
	uncapped    Uncapped
	undoable    Undoable
	values      cold.Machine
	yielding    yielding
}

func resolve(s StateMachine) machine {
	m := machine{StateMachine: s}
	m.bounded, _ = s.(Bounded)
	m.capped, _ = s.(Capped)
	m.configured, _ = s.(Configured)
	m.convertible, _ = s.(Convertible)
	m.digester, _ = s.(Digester)
	m.dropping, _ = s.(Dropping)
	m.evicting, _ = s.(Evicting)
	m.leaping, _ = s.(Leaping)
	m.leasing, _ = s.(Leasing)
	m.querying, _ = s.(Querying)
	m.levelled, _ = s.(Levelled)
	m.numbering, _ = s.(Numbering)
	m.pausing, _ = s.(Pausing)
	m.prefetcher, _ = s.(Prefetcher)
	m.riding, _ = s.(riding)
	m.running, _ = s.(Running)
	m.sampling, _ = s.(Sampling)
	m.stalling, _ = s.(Stalling)
	m.tracer, _ = s.(CommandTracer)
	m.uncapped, _ = s.(Uncapped)
	m.undoable, _ = s.(Undoable)
	m.yielding, _ = s.(yielding)
	if v, ok := s.(spilling); ok {
		m.values = v.Values()
	}
	return m
}

// snapshotBytes returns the approximate size of a snapshot, without the value files that it names.
func (m *machine) snapshotBytes() int64 {
	if m.values != nil && m.values.Active() {
		return m.values.SnapshotBytes()
	}
	return m.Bytes()
}

// stalled returns the slot that has stalled the machine, or 0.
func (m *machine) stalled() uint64 {
	if m.stalling == nil {
		return 0
	}
	return m.stalling.Stalled()
}

func (m *machine) localReads() bool { return m.leasing != nil && m.leasing.LocalReads() }

func (m *machine) leaderEvicts() bool { return m.evicting != nil && m.evicting.LeaderEvicts() }

// origins returns the table of origins, or nil.
func (m *machine) origins() *origin.Table {
	if m.numbering == nil {
		return nil
	}
	return m.numbering.Origins()
}

// limitWorkingMemory sets the working memory of a batch. A batch without one may
// follow the entry that raises the level, and gets the minimum.
func (m *machine) limitWorkingMemory(bytes int64) {
	if m.bounded != nil {
		m.bounded.LimitWorkingMemory(cmp.Or(bytes, sizing.MinWorking))
	}
}
