package jobs

import (
	"strings"

	"diskv/kv"
)

// ListsReservations reports whether a worker removes each job that it finishes from a key with this name and value: Celery's
// unacked_index, BullMQ's list of active jobs, or Laravel's reserved ones.
func ListsReservations(name string, v kv.Value) bool {
	if !v.Exists() {
		return false
	}
	return strings.HasSuffix(name, "unacked_index") || v.Type() == kv.TypeList && strings.HasSuffix(name, ":active") || IsReservedSet(name, v)
}

// IsReservedSet reports whether a key is the sorted set of Laravel's jobs in progress. An application may give all its keys a prefix.
func IsReservedSet(name string, v kv.Value) bool {
	return v.Exists() && v.Type() == kv.TypeZSet && strings.Contains(name, "queues:") && strings.HasSuffix(name, ":reserved")
}
