package kv

import (
	"slices"

	"diskv/internal/ordered"
	"diskv/kv/internal/work"
)

// An attempt that does not share the slot of its push leaves the elements in the state for a moment. This file tells which
// queries and writes must wait meanwhile, so that nobody sees or takes these elements before the blocked clients do.

// withholds reports whether a query must wait for attempts before it reads a key.
func (ws *Waiters) withholds(db uint8, key []byte) bool {
	if ws.empty() || !ws.leading {
		return false
	}
	due := ws.targets[databaseKey{db, string(key)}] > 0
	if k := ws.keys[databaseKey{db, string(key)}]; k != nil && !due {
		queues := slices.Clone(k.queues) // a waiter may leave during a pause in Spend
		due = slices.ContainsFunc(queues, func(l *waitQueue) bool {
			unsettled := k.queued || ws.all || ordered.Of(l.idle).Len() < l.members
			return unsettled && l.blocked > 0 && !l.shared && ws.store.exec.Budget.Spend(work.Key) && ws.supply(l) > 0
		})
	}
	ws.draining = ws.draining || due
	return due
}

// Waiting reports whether there are waiters. due means that the state may hold elements which
// belong to blocked ones.
func (ws *Waiters) Waiting() (some, due bool) {
	return !ws.empty(), !ws.empty() && (ws.all || len(ws.pending) > 0 || ws.late > 0)
}

// Owes reports whether the waiters have yet to follow a chosen slot. A follower may have answered its writes already. New
// writes must wait for the next step, or a later one of the same client could overtake the attempts that are due.
func (ws *Waiters) Owes() bool {
	if ws.pops == 0 {
		return false
	}
	if ws.all || ws.missed || ws.Lags != nil && ws.Lags() {
		return true
	}
	return slices.ContainsFunc(ws.pending, func(k *awaitedKey) bool {
		return slices.ContainsFunc(k.queues, func(l *waitQueue) bool { return !l.shared && l.hasIdle() && ws.supply(l) > l.claimed })
	})
}

// noteMiss takes an applied attempt that has found nothing. No push can reach its waiter before [Waiters.Finish].
func (ws *Waiters) noteMiss() {
	if ws != nil {
		ws.missed = true
	}
}

// Draining reports whether a query waits for attempts. New writes and waiters must then wait
// too, or a steady flow of them could starve the query.
func (ws *Waiters) Draining() bool { return ws.draining }
