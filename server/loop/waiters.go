package loop

import "diskv/server/dispatch"

// waiters connects the dispatcher. A snapshot replaces the store and an election changes the role, so the
// dispatcher must learn both after each output. Otherwise blocked clients would wait for keys that nobody changes.
type waiters struct{ dispatcher *dispatch.Dispatcher }

// obey gives the dispatcher this member's rules for writes.
func (w waiters) obey(facts *Facts) {
	w.dispatcher.FewReplicas = facts.FewReplicas
	w.dispatcher.LowDiskError = facts.LowDiskError
	w.dispatcher.Waiters.SetLimit(facts.WaiterBytes)
}

func (w waiters) follow(rd *round) {
	rd.replica.SetDispatcher(w.dispatcher)
	w.dispatcher.Follow(rd.replica, rd.store)
}

// serve attempts the blocked commands whose elements are in the state.
func (w waiters) serve(rd *round) {
	busy := w.dispatcher.Step()
	if busy {
		rd.next.Again = true
	}
}
