package kv

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"diskv/internal/ordered"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// A blocking command such as BLPOP cannot wait inside the log, where it would hold up all others. So the leader keeps
// it outside the state, and proposes it as an ordinary command when its keys probably have elements. Redis serves a
// blocked client before anybody sees the pushed element, so queries wait for these attempts.

// WaitingClient carries out the decisions of [Waiters] about one waiter. Its methods must
// not call back.
type WaitingClient interface {
	// Attempt executes an encoded command through the log, or an XREAD as a query. follows
	// puts it into the slot of the last proposal. [Waiters.Finish] must get the outcome.
	Attempt(command []byte, follows bool)
	// Blocked reports, at most once, that the command waits. A repetition at another leader
	// needs the ticket, and the IDs for [Prepared.Pin].
	Blocked(ids []byte)
	// Answer ends the wait with the reply of the last attempt, or with nil.
	Answer(reply []byte)
	// Gone reports whether the client has closed its connection.
	Gone() bool
}

// Waiter is a blocking command at a leader.
type Waiter struct {
	Prepared
	Wait
	Client WaitingClient
	// Ticket is the place in the order of arrival. It is 0 unless the command has blocked before.
	Ticket int64

	queues     []*waitQueue // nil after the answer
	claim      *waitQueue   // from which the attempt probably takes
	serial     uint64       // of the arrival; for XREAD, of the last attempt
	tried      uint64       // serial of the last attempt
	size       int64
	attempting bool
	blocked    bool
	leaving    bool
	late       bool // the attempt follows the slot of its push
	guessed    bool // the attempt follows a guess, and has not started yet

	// Only for XREAD; see waiters_readers.go.
	arrival   uint64 // the first serial
	blockedAt uint64 // the newest slot when it has blocked
	caught    []byte // the reply of a ride; nil: none
}

func compareWaiters(a, b *Waiter) int {
	return cmp.Or(cmp.Compare(a.Ticket, b.Ticket), cmp.Compare(a.serial, b.serial))
}

// waitQueue holds the waiters for one kind of elements in one key.
type waitQueue struct {
	waitKind
	key              *awaitedKey
	idle             ordered.Tree[*Waiter] // without an attempt, in order
	riders           ordered.Tree[*Waiter] // only if shared: the blocked readers that may ride, by arrival
	members, blocked int
	claimed          int64  // total demand of the attempts
	emptyAt          uint64 // serial of the last attempt that has found nothing
	yields           yields
}

type databaseKey struct {
	db   uint8
	name string
}

// awaitedKey is a key with at least one queue.
type awaitedKey struct {
	databaseKey
	queues  []*waitQueue
	changed uint64 // serial of the last change
	queued  bool   // in Waiters.pending
	guessed bool   // the leader has guessed the elements of a script for it
}

// Waiters holds the blocked commands of a leader. It is no part of the state. It only decides
// when a command is attempted, so a wrong forecast costs one null reply and never an element.
//
// Invariants:
//  1. A waiter has at most one attempt under way, and gets no answer before its outcome.
//  2. A queue attempts its waiters in the order of their tickets, except in [Waiters.Expire].
//  3. A key is pending while a queue with idle waiters has more supply than claims.
//  4. No query reads a key while a blocked waiter is due to take from it, or to add to it.
//  5. No decision waits for the disk: see [Waiters.supply].
type Waiters struct {
	// Lags reports whether the store lacks chosen slots. It may be nil.
	Lags func() bool

	store   *Store // no method of the waiters changes its replicated state
	leading bool
	keys    map[databaseKey]*awaitedKey
	byShard [256]int32 // counts of keys; see nearby
	pending []*awaitedKey
	all     bool                // any key may have changed
	sharded bool                // at the last step
	targets map[databaseKey]int // of moves that follow their push in a later slot

	newTree, newRiders func() ordered.Tree[*Waiter]
	newestSlot         uint64 // of any store so far
	catches            catches
	scripted           []*awaitedKey // guessed ones that the present script has changed

	ticket       int64
	serial       uint64
	bytes, limit int64
	pops         int  // waiters that write
	writes, late int  // attempts in the log, and the late ones of them
	missed       bool // an attempt has found nothing since the last step
	draining     bool // see Draining

	chosen []*Waiter // their attempts start together
	pushes []push
	effort int64 // sizes of the waiters and queues that this step has handled
}

const (
	// waiterBytes is the memory of a waiter. Each of its keys adds placeBytes.
	waiterBytes, placeBytes = 512, 320
	// maxWaiterBytes bounds the time to handle one waiter. stepBytes bounds one step.
	maxWaiterBytes, stepBytes = 4 << 20, 1 << 20

	errWaitersFull = verdict.WaitersFull
)

// Bytes returns the memory of the waiters.
func (ws *Waiters) Bytes() int64 { return ws.bytes }

// SetLimit sets the bytes beyond which no further waiter enters.
func (ws *Waiters) SetLimit(bytes int64) { ws.limit = bytes }

// NewWaiters returns an empty set that may take limit bytes. It needs [Waiters.Follow] first.
func NewWaiters(limit int64) *Waiters {
	less := func(a, b *Waiter) bool { return compareWaiters(a, b) < 0 }
	earlier := func(a, b *Waiter) bool { return a.arrival < b.arrival }
	return &Waiters{
		keys: make(map[databaseKey]*awaitedKey), targets: make(map[databaseKey]int),
		newTree: ordered.Factory(keyspace.Degree, less), newRiders: ordered.Factory(keyspace.Degree, earlier), limit: limit,
	}
}

// Follow sets the member's present store and role.
func (ws *Waiters) Follow(s *Store, leading bool) {
	ws.all = ws.all || s != ws.store
	if ws.store != nil {
		ws.newestSlot = max(ws.newestSlot, ws.store.Slot())
	}
	ws.store = s
	ws.leading = leading
	s.observers.waiters = ws
}

// Enter adds a waiter. Tickets follow the log time now, in µs, so an earlier leader's tickets come first.
func (ws *Waiters) Enter(w *Waiter, now int64) {
	w.size = int64(waiterBytes + placeBytes*len(w.keys) + 2*w.Command.Size())
	switch {
	case w.size-int64(2*len(w.Command.Client)) > maxWaiterBytes: // no reply depends on a client's name
		w.Client.Answer(resp.AppendError(nil, work.ErrBudget))
		return
	case ws.bytes+w.size > ws.limit:
		w.Client.Answer(resp.AppendError(nil, errWaitersFull))
		return
	}
	ws.bytes += w.size
	if w.Write {
		ws.pops++
	}
	ws.store.recordWaiter(w, now)
	resumed := w.Ticket != 0
	w.Command.Waiting = resumed || ws.store.mayWait(w)
	if w.wants.shared {
		w.Ticket = 1 // readers do not compete
	}
	w.Ticket, w.serial = cmp.Or(w.Ticket, max(ws.ticket+1, now)), ws.nextSerial()
	w.arrival = w.serial
	ws.ticket = max(ws.ticket, w.Ticket)
	for _, key := range w.keys {
		l := ws.queue(databaseKey{w.Command.DB, string(key)}, w.wants)
		if _, repeated := ordered.Of(l.idle).ReplaceOrInsert(w); !repeated {
			l.members++
			w.queues = append(w.queues, l)
			ws.review(l.key)
		}
	}
	if w.wants.shared || !w.Command.Waiting || (!resumed || w.Renewal > 0) && ws.store.announces(w) || ws.store.refuses(w) {
		ws.choose(w, w.queues[0])
	}
	ws.Step()
	if !w.attempting {
		ws.block(w, nil)
	}
}

func (ws *Waiters) nextSerial() uint64 {
	ws.serial++
	return ws.serial
}

// queue finds or creates a queue.
func (ws *Waiters) queue(at databaseKey, from waitKind) *waitQueue {
	k := ws.keys[at]
	if k == nil {
		k = &awaitedKey{databaseKey: at}
		ws.keys[at] = k
		*ws.nearby(shard.Of([]byte(at.name)))++
	}
	for _, l := range k.queues {
		if l.waitKind == from {
			return l
		}
	}
	l := &waitQueue{waitKind: from, key: k, idle: ws.newTree()}
	if from.shared {
		l.riders = ws.newRiders()
	}
	k.queues = append(k.queues, l)
	return l
}

func (ws *Waiters) block(w *Waiter, ids []byte) {
	if w.blocked {
		return
	}
	w.blocked = true
	for _, l := range w.queues {
		l.blocked++
	}
	ids = bytes.Clone(ids)
	w.Pin(ids)
	if w.wants.shared {
		ws.addReader(w)
	}
	w.Client.Blocked(ids)
}

// Leave ends a wait. If an attempt is under way, its outcome decides the answer.
func (ws *Waiters) Leave(w *Waiter) {
	w.leaving = true
	if w.queues != nil && !w.attempting {
		ws.answer(w, nil)
	}
}

// Expire is Leave after a timeout, whose null states that the keys are empty. Other attempts
// may not take the elements that they have claimed, so a last attempt decides in that case. It also
// decides while the store lags, because a follower may have acknowledged a push already.
func (ws *Waiters) Expire(w *Waiter) {
	filled := func(l *waitQueue) bool { return ws.supply(l) > 0 }
	if w.Write && !w.attempting {
		if i := slices.IndexFunc(w.queues, filled); i >= 0 || w.queues != nil && ws.Lags != nil && ws.Lags() {
			ws.choose(w, w.queues[max(i, 0)])
			ws.Step()
		}
	}
	ws.Leave(w)
}

// answer ends a wait. The reply of a ride replaces any later one.
func (ws *Waiters) answer(w *Waiter, reply []byte) {
	if w.caught != nil {
		reply = w.caught
	}
	w.dropReader()
	for _, l := range w.queues {
		ordered.Of(l.idle).Delete(w)
		if w.blocked {
			l.blocked--
		}
		l.members--
		if l.members == 0 {
			l.key.queues = slices.DeleteFunc(l.key.queues, func(other *waitQueue) bool { return other == l })
		}
		if len(l.key.queues) == 0 {
			delete(ws.keys, l.key.databaseKey)
			*ws.nearby(shard.Of([]byte(l.key.name)))--
		}
	}
	ws.bytes -= w.size
	if w.Write {
		ws.pops--
	}
	w.queues = nil
	w.Client.Answer(reply)
}

// Finish takes the reply to an attempt, or nil if the attempt has failed.
func (ws *Waiters) Finish(w *Waiter, reply []byte) {
	w.claim.claimed -= w.demand
	if w.Write {
		ws.writes--
	}
	if w.late {
		ws.late--
	}
	if w.late && w.target != nil {
		ws.targets[w.targetKey()]--
		if ws.targets[w.targetKey()] == 0 {
			delete(ws.targets, w.targetKey())
		}
	}
	w.attempting, w.late = false, false
	foundNothing := reply != nil && w.Command.Waiting && StillWaits(reply)
	for _, l := range w.queues {
		ws.review(l.key)
		if foundNothing {
			l.emptyAt = max(l.emptyAt, w.tried)
		}
	}
	switch {
	case !foundNothing || w.caught != nil:
		ws.answer(w, reply)
	case w.leaving:
		ws.answer(w, nil)
	default:
		for _, l := range w.queues {
			ordered.Of(l.idle).ReplaceOrInsert(w)
		}
		ws.block(w, bytes.TrimSpace(reply[1:]))
	}
}

func (w *Waiter) targetKey() databaseKey { return databaseKey{w.Command.DB, string(w.target[0])} }

func (ws *Waiters) review(k *awaitedKey) {
	if !k.queued {
		k.queued, ws.pending = true, append(ws.pending, k)
	}
}

// reviewAll reports that any key may have changed, or that any waiter may be refused now.
func (ws *Waiters) reviewAll() {
	if ws != nil {
		ws.all = true
	}
}

func (ws *Waiters) empty() bool { return ws == nil || len(ws.keys) == 0 }

// nearby returns the number of awaited keys in a shard and in some others. A job queue always has blocked clients, and
// without that count each write would hash its key.
func (ws *Waiters) nearby(id shard.ID) *int32 { return &ws.byShard[int(id)%len(ws.byShard)] }

// recordChange takes a change of a successful command.
func (ws *Waiters) recordChange(c *keyspace.Change, byScript bool) {
	switch {
	case ws.empty():
	case c.Vacated != nil:
		ws.all = true
	case c.DB != nil && *ws.nearby(c.Shard()) > 0:
		if k := ws.keys[databaseKey{c.DB.Number, string(c.Before.Key())}]; k != nil {
			k.changed = ws.nextSerial()
			ws.review(k)
			ws.catches.noteFed(k)
			if byScript && k.guessed {
				ws.scripted = append(ws.scripted, k)
			}
		}
	}
}

// Step attempts the waiters whose elements are in the state. Its work is bounded. It reports
// whether it has started attempts or left work for the next step.
func (ws *Waiters) Step() (busy bool) {
	if ws.all {
		ws.all = false
		for _, k := range slices.SortedFunc(maps.Values(ws.keys), func(a, b *awaitedKey) int {
			return cmp.Or(cmp.Compare(a.db, b.db), cmp.Compare(a.name, b.name))
		}) {
			k.changed = ws.nextSerial()
			ws.review(k)
			if ws.store.Sharded() && !ws.sharded {
				ws.chooseRefused(k)
			}
		}
		ws.sharded = ws.store.Sharded()
	}
	for len(ws.pending) > 0 && ws.effort < stepBytes {
		k := ws.pending[0]
		ws.pending[0], ws.pending, k.queued = nil, ws.pending[1:], false
		for _, l := range slices.Clone(k.queues) {
			if l.shared {
				ws.serve(l, plenty)
			} else if l.hasIdle() {
				ws.serve(l, ws.supply(l)-l.claimed)
			}
		}
		ws.effort += placeBytes * int64(len(k.queues))
	}
	started := ws.start(false)
	busy = started || len(ws.pending) > 0
	ws.effort = 0
	ws.catches = catches{}
	ws.missed = false
	ws.draining = ws.draining && ws.leading && (busy || ws.writes > 0)
	return busy
}

// chooseRefused attempts the waiters of a key that a conversion has made impossible. They get their
// error, instead of waiting for elements that cannot reach them.
func (ws *Waiters) chooseRefused(k *awaitedKey) {
	for _, l := range k.queues {
		ordered.Of(l.idle).Clone().Ascend(func(w *Waiter) bool {
			if ws.store.refuses(w) {
				ws.choose(w, l)
			}
			return true
		})
	}
}

// supply returns the number of elements that the waiters of a queue can take.
//
// A value on disk counts as plenty, because only an attempt can read it. Once an attempt has found nothing, it counts as
// empty until it changes. Otherwise the consumers of an idle stream would fill the log with attempts.
func (ws *Waiters) supply(l *waitQueue) int64 {
	n, err := ws.store.supply(l.key.db, []byte(l.key.name), l.waitKind)
	if err == nil {
		return n
	}
	if l.emptyAt > l.key.changed && !ws.all {
		return 0
	}
	return plenty
}

// serve chooses the first waiters of a queue, until their demand covers a supply.
func (ws *Waiters) serve(l *waitQueue, supply int64) {
	for supply > l.short {
		switch w, ok := ordered.Of(l.idle).Min(); {
		case !ok || l.shared && w.serial > l.key.changed:
			return
		case ws.effort >= stepBytes:
			ws.review(l.key)
			return
		case w.caught != nil:
			ws.effort += w.size - int64(len(w.caught)) // nobody copies the reply
			ws.answer(w, w.caught)
		case w.blocked && w.Write && w.Client.Gone():
			ws.effort += w.size
			ws.answer(w, nil)
		default:
			ws.choose(w, l)
			supply -= w.demand
		}
	}
}

func (ws *Waiters) choose(w *Waiter, claim *waitQueue) {
	for _, l := range w.queues {
		ordered.Of(l.idle).Delete(w)
	}
	w.tried = ws.nextSerial()
	if w.Write {
		ws.writes++
	} else {
		w.serial = w.tried
	}
	w.attempting, w.claim = true, claim
	claim.claimed += w.demand
	ws.effort += w.size
	ws.chosen = append(ws.chosen, w)
}

// start starts the attempts of the chosen waiters, and of those that the pushes reach. A move
// feeds its target, so a whole chain of moves shares one slot.
func (ws *Waiters) start(withPush bool) (started bool) {
	for follows := withPush; len(ws.chosen)+len(ws.pushes) > 0; {
		for _, f := range ws.pushes {
			ws.servePush(f)
		}
		chosen := ws.chosen
		ws.chosen, ws.pushes = nil, nil
		slices.SortFunc(chosen, compareWaiters)
		for _, w := range chosen {
			w.late = w.Write && w.blocked && !withPush
			if w.late {
				ws.late++
			}
			if w.target != nil {
				ws.pushes = append(ws.pushes, push{db: w.Command.DB, key: w.target[0], kind: w.wants.kind, count: w.wants.short + 1})
				if w.late {
					ws.targets[w.targetKey()]++
				}
			}
			w.Client.Attempt(ws.encodeAttempt(w), follows)
			follows, started = follows || w.Write, true
		}
	}
	return started
}

// encodeAttempt returns the command for the attempt that starts now. After a guess, it tells the state whether others wait.
func (ws *Waiters) encodeAttempt(w *Waiter) []byte {
	cmd := w.Command
	cmd.OthersWait = w.guessed && ws.store.Level() >= release.WaitersFirst && slices.ContainsFunc(w.queues, (*waitQueue).hasIdle)
	w.guessed = false
	return cmd.Append(make([]byte, 0, cmd.Size()))
}

func (l *waitQueue) hasIdle() bool { return ordered.Of(l.idle).Len() > 0 }
