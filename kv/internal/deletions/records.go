package deletions

import (
	"bytes"
	"slices"
)

// A job queue keeps a record of each finished job, and a cleanup deletes hundreds of them at once. Only the names of the keys
// tell that from the deletion of waiting jobs.

// The endings of the keys that list the finished jobs of a BullMQ queue, and of those that no cleanup of such jobs deletes.
var (
	finishedLists = []string{":completed", ":failed"}
	liveKeys      = []string{":wait", ":paused", ":delayed", ":prioritized", ":meta"}
)

// celeryResult is in the key of each result of a Celery task.
const celeryResult = "celery-task-meta-"

// CountShrunkKey records a key that has shrunk or gone in a write which has removed elements by their names or their range.
func (e *Effect) CountShrunkKey(key []byte) {
	ends := func(ending string) bool { return bytes.HasSuffix(key, []byte(ending)) }
	e.losesFinished = e.losesFinished || slices.ContainsFunc(finishedLists, ends)
	e.losesLive = e.losesLive || slices.ContainsFunc(liveKeys, ends)
}

// forgetsJobs reports whether a write has removed only records of finished jobs. Celery's forget deletes one result with each command.
func (e *Effect) forgetsJobs() bool {
	return e.losesFinished && !e.losesLive || e.deleted() == 1 && bytes.Contains(e.names, []byte(celeryResult))
}
