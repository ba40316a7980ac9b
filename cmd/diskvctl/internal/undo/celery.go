package undo

import (
	"strings"

	"diskv/kv"
)

// Celery keeps each task that a worker has reserved in a hash, until the worker acknowledges it. After a deletion of that hash the
// acknowledgement changes nothing, so no log has it. An undo cannot tell those tasks from the ones of a worker that has died.

// reservedTasks ends the name of that hash. An application may give all its keys a prefix.
const reservedTasks = "unacked"

// noteReservedTasks tells of the pending keys that make Celery run tasks again.
func (u *Undo) noteReservedTasks() {
	for _, e := range u.pending {
		if u.plan.returnsReservedTasks(e) {
			u.tally.find(e.finding(Note, "Celery's workers had reserved these tasks, so they run again after the visibility timeout, "+
				"also those that a worker has finished since: if no worker has died, select only the queues with --key"))
		}
	}
}

// returnsReservedTasks reports whether a key is such a hash, which gets its tasks back in place.
func (p *plan) returnsReservedTasks(e *entry) bool {
	if e.copies || e.deletes() || !e.shrank || e.lostType != kv.TypeHash {
		return false
	}
	return strings.HasSuffix(e.key, reservedTasks) && p.keys[e.db][e.key+"_index"] != nil
}
