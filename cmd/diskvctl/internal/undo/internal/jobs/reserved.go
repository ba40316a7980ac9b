package jobs

import (
	"strings"

	"diskv/kv"
)

// ListsReservations reports whether a worker removes each job that it finishes from a key with this name and value: Celery's
// unacked_index, or BullMQ's list of active jobs.
func ListsReservations(name string, v kv.Value) bool {
	if !v.Exists() {
		return false
	}
	return strings.HasSuffix(name, "unacked_index") || v.Type() == kv.TypeList && strings.HasSuffix(name, ":active")
}
