package kv

import (
	"math/rand/v2"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/state/paging"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// KEYS or HGETALL of a large value can take seconds, and one goroutine owns the state. Such a read would stop all
// writes of the member. So a read first gets a short allowance (query.go). If it outlasts that, it starts again on an
// immutable view, which any goroutine may read while the store goes on.

// LongRead is a read on an immutable view of the store. It has no limit on work, and yields its
// reply in parts. Any goroutine may use it while the store goes on, but only one at a time.
type LongRead struct {
	of     exec.Request
	call   command.Call
	budget work.Budget
	env    viewEnv
	pin    *pin
	loan   keyspace.Loan
	narrow *keyspace.NarrowView // of a rider, until it is opened
	db     uint8

	yield   func(part []byte) bool
	stopped bool  // yield has returned false
	memory  int64 // see Memory

	resp2     bool
	converter resp.Converter
	converted []byte

	begun, failed bool // the reply of the present command has a first part, and that is an error
}

const (
	// stepWork is the work between two pauses.
	stepWork = 1 << 20
	// memoryStep is the unit in which a read announces its working memory.
	memoryStep = 256 << 10
	// databaseBytes is the size of the tables of shards that a view copies for a database.
	databaseBytes = 256 << 10
	// narrowBytes is the size of a rider before it is opened. Each of its shards adds narrowShardBytes.
	narrowBytes, narrowShardBytes = 4 << 10, 16
)

// beginRead moves the decoded read to a view. c is the call of its attempt.
func (s *Store) beginRead(c command.Call, a exec.Request) *LongRead {
	databases := len(s.Databases())
	r := &LongRead{of: a, call: c, db: s.decoded.DB, budget: work.Of(unlimitedWork), env: s.newViewEnv()}
	r.pin = s.caches.pins.add(&s.space, s.Memory()-s.space.Spillable.Cold, databases)
	r.loan = s.space.Lend()
	v := &r.call
	var ids []shard.ID
	if c.Mode == command.Rider {
		ids = shardsOf(&a, s.decoded.Args)
	}
	if ids != nil {
		r.memory = narrowBytes + narrowShardBytes*int64(len(ids))
		r.narrow = s.space.NarrowView(&s.space.DBs[r.db], ids)
		r.pin.most = min(r.pin.most, r.narrow.Memory())
		v.DBs, v.DB = nil, nil
	} else {
		r.memory = databaseBytes * int64(databases)
		r.env.indexes, r.env.served = s.indexes.Share(), s.shards.ServedBitmap()
		r.use(s.space.View().Open())
	}
	v.Env = &r.env
	v.Space = nil
	v.Recent = nil
	v.RecentNodes = nil
	v.Settings = &r.env.settings
	v.Args = s.decoded.Args
	v.Shard = a.Shard
	v.Crossed = a.Crossed
	v.Budget = &r.budget
	v.Out = nil
	v.Sink = r.send
	v.Lookups = &r.env.lookups
	v.Found, v.Searched = keyspace.Item{}, false
	s.decoded = Command{} // the arguments belong to the read now
	return r
}

func (r *LongRead) use(dbs *[MaxDatabases]keyspace.Database) { r.call.DBs, r.call.DB = dbs, &dbs[r.db] }

// open gives a rider its databases, unless it has them.
func (r *LongRead) open() {
	if r.narrow != nil {
		r.use(r.narrow.Open())
		r.narrow = nil
	}
}

// UseRESP2 makes the reply one of RESP2 instead of RESP3. It must precede [LongRead.Parts].
func (r *LongRead) UseRESP2() {
	r.resp2, r.converter = true, converterFor(r.of.Spec, r.of.Transaction, r.call.Args)
}

// Parts runs the read, once, and yields its reply in parts of about 64 KiB. A part is valid only
// during its call of yield. An empty part follows each millisecond of work, and precedes each
// growth of [LongRead.Memory].
func (r *LongRead) Parts(yield func(part []byte) bool) {
	r.open()
	r.yield = yield
	defer r.loan.End()
	defer r.forgetClient()
	r.budget.PauseEvery(stepWork, r.pause)
	r.watchMemory()
	c, t := &r.call, r.of.Transaction
	if t == nil {
		r.run(r.of.Spec, acl.Denial.Reply)
		return
	}
	c.Array(len(t.Commands))
	c.Flush()
	for i := 0; i < len(t.Commands) && c.Spend(work.Command); i++ {
		inner := &t.Commands[i]
		c.Args = inner.Args
		c.Shard = inner.Shard
		c.Crossed = inner.Crossed
		if r.run(inner.Spec, acl.Denial.InTransaction) {
			n := r.env.notes()
			n.counted = append(n.counted, countedCommand{inner.Spec, r.failed})
		}
	}
}

// run runs one command, and reports whether its user may.
func (r *LongRead) run(spec *Spec, refusal func(acl.Denial) string) (allowed bool) {
	c := &r.call
	r.begun = false
	d := c.Deny(spec, c.Args)
	if d.Reason == acl.Allowed {
		c.Run(spec)
	} else {
		c.Fail(refusal(d))
	}
	c.Flush()
	return d.Reason == acl.Allowed
}

// send is the sink of the call.
func (r *LongRead) send(part []byte) {
	if r.budget.Overdrawn() {
		return
	}
	if !r.begun {
		r.begun, r.failed = true, command.FailedAt(part, 0)
	}
	if r.resp2 {
		r.converted, _ = r.converter.Append(r.converted[:0], part) // commands write only well-formed parts
		part = r.converted
	}
	if !r.offer(part) {
		r.budget.Abandon("")
	}
}

func (r *LongRead) pause() bool { return r.offer(nil) }

// offer yields a part, and reports whether the read goes on.
func (r *LongRead) offer(part []byte) bool {
	r.stopped = r.stopped || !r.yield(part)
	return !r.stopped
}

// watchMemory makes the read pause before its working memory grows.
func (r *LongRead) watchMemory() {
	view := r.memory
	r.budget.OnHold(func(held int64) bool {
		if view+held <= r.memory {
			return true
		}
		r.memory = view + held + memoryStep
		return r.pause()
	})
}

// Memory returns the most bytes that the read has taken, or takes before its next part. The data
// in its view does not count; see [Store.Pinned].
func (r *LongRead) Memory() int64 { return r.memory }

// Refusal returns the error with which a command has ended the read, or "". The parts are then
// no whole reply.
func (r *LongRead) Refusal() string {
	if r.stopped {
		return ""
	}
	return r.budget.Refusal
}

// Close takes the view out of the store's account. Only the store's goroutine may call it, and the
// read may still be running.
func (r *LongRead) Close() { r.pin.close() }

// viewEnv is the [command.Env] of a [LongRead]. It has copies of the store's facts, and collects
// notes for the store.
type viewEnv struct {
	command.Env // nil, because no command that runs on a view calls the other methods

	settings   command.Settings
	indexes    search.Snapshot
	cursors    paging.Table // nil: none
	sharded    bool
	served     []byte
	wallOffset int64 // ms
	seed       uint64
	drawn      uint64 // sources of random numbers so far

	counted  int             // the first accesses, which the attempt has counted
	deferred *ReadNotes      // nil: none
	lookups  command.Lookups // since the last notes

	prefetch prefetch
}

func (s *Store) newViewEnv() viewEnv {
	return viewEnv{settings: s.setup.Settings, sharded: s.Sharded(), wallOffset: s.wallOffset, seed: s.exec.NextSeed(), counted: s.accesses}
}

func (e *viewEnv) Sharded() bool              { return e.sharded }
func (e *viewEnv) Served() []byte             { return e.served }
func (e *viewEnv) WallOffset() int64          { return e.wallOffset }
func (*viewEnv) Withholds(uint8, []byte) bool { return false } // see Store.examine

func (*viewEnv) CountClusterRefusal(*command.Call, string, []byte) {} // the attempt has counted it

// A read does not grow the state.
func (*viewEnv) Memory() int64            { return 0 }
func (*viewEnv) Full(int64) bool          { return false }
func (*viewEnv) Overfull() bool           { return false }
func (*viewEnv) BeyondDrainReserve() bool { return false }

func (e *viewEnv) Chance(c *command.Call) *rand.Rand {
	e.drawn++
	return rand.New(rand.NewPCG(uint64(c.Now)^e.seed<<32, e.drawn))
}

func (e *viewEnv) Prefetch(db *keyspace.Database, keys [][]byte, step int) {
	e.prefetch.keys(db, keys, step)
}

func (e *viewEnv) Access(c *command.Call, it, _ keyspace.Item) {
	if e.counted > 0 {
		e.counted--
		return
	}
	n := e.notes()
	n.now, n.accessed = c.Now, append(n.accessed, deferredAccess{c.DB.Number, it})
}

func (e *viewEnv) Notify(db uint8, class command.Events, event string, key []byte) {
	n := e.notes()
	n.events = append(n.events, deferredEvent{db, class, event, key})
}

func (*viewEnv) NotifyFields(uint8, string, []byte, [][]byte) {} // a read changes no field

func (e *viewEnv) notes() *ReadNotes {
	if e.deferred == nil {
		e.deferred = new(ReadNotes)
	}
	return e.deferred
}

// ReadNotes are the side effects of some steps of a [LongRead]: accesses, events and counts.
type ReadNotes struct {
	now      int64 // ms
	accessed []deferredAccess
	events   []deferredEvent
	counted  []countedCommand
	lookups  command.Lookups
}

type deferredAccess struct {
	db   uint8
	item keyspace.Item
}

type deferredEvent struct {
	db    uint8
	class command.Events
	name  string
	key   []byte
}

// TakeNotes returns the notes since the last call for [Store.Settle], or nil. The caller takes
// them at each pause, and after the last part.
func (r *LongRead) TakeNotes() *ReadNotes {
	if r.env.lookups != (command.Lookups{}) {
		r.env.notes().lookups, r.env.lookups = r.env.lookups, command.Lookups{}
	}
	notes := r.env.deferred
	r.env.deferred = nil
	return notes
}

// Settle gives the notes of a long read their effect. It does not disturb a paused command.
func (s *Store) Settle(notes *ReadNotes) {
	c := command.Call{Now: notes.now, Budget: new(work.Budget)}
	for _, a := range notes.accessed {
		c.Budget.Left++ // varies the draws of LFU
		c.DB = &s.space.DBs[a.db]
		s.access(&c, a.item, a.item)
	}
	own := exec.Publisher{Listener: s.exec.Publisher.Listener} // a paused command may have messages
	for _, e := range notes.events {
		own.Notify(s.setup.Settings.Events, e.db, e.class, e.name, e.key)
	}
	own.Deliver(c.Budget)
	if tally := s.exec.Counting.Tally(); tally != nil {
		for _, each := range notes.counted {
			tally.Executed(each.spec, each.failed)
		}
	}
	s.stats.lookups.Add(notes.lookups)
}

// countedCommand is a command of a long transaction, for the tally.
type countedCommand struct {
	spec   *Spec
	failed bool
}
