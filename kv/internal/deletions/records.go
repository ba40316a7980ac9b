package deletions

import (
	"bytes"
	"slices"
)

// A job queue keeps a record of each finished job, and a cleanup deletes hundreds of them at once. Only the names of the keys
// tell that from the deletion of waiting jobs.
//
// BullMQ cleans up in clean(), and in the script with which a worker finishes a job under removeOnComplete or removeOnFail. The
// list of finished jobs may hardly shrink then, but both add an event. The batches of obliterate() add none.

// The endings of the keys that list the finished jobs of a BullMQ queue, and of those that no cleanup of such jobs deletes.
var (
	finishedLists = []string{":completed", ":failed"}
	liveKeys      = []string{":wait", ":paused", ":delayed", ":prioritized", ":meta"}
)

// The endings of the keys with the jobs that workers have, and with the events of the queue.
const activeList, eventStream = ":active", ":events"

// celeryResult is in the key of each result of a Celery task.
const celeryResult = "celery-task-meta-"

// The keys that collect the results of many jobs for one that waits for them: in a chord of Celery, and in a flow of BullMQ.
const chordResults, flowResults = "celery-taskset-meta-", ":processed"

// CollectsResults reports whether a key that has gone is one of those, so that its size tells nothing. An application may have
// a key with BullMQ's ending too, so that needs a write which has removed elements by name, as one that finishes a job does.
func CollectsResults(key []byte, removesByName bool) bool {
	return bytes.Contains(key, []byte(chordResults)) || removesByName && endsWith(key, flowResults)
}

// queueChanges tells what a write has done to the keys of job queues.
type queueChanges struct {
	losesFinished, losesLive                    bool // a list of such jobs has gone, or has shrunk by much
	changesFinished, changesLive, changesActive bool // by any amount
	keepsEvents                                 bool // the stream of events has changed, and is still there
}

// CountShrunkKey records a key that has gone, or has shrunk by much, in a write which has removed elements by their names or their range.
func (e *Effect) CountShrunkKey(key []byte) {
	q := &e.queue
	q.losesFinished = q.losesFinished || endsWith(key, finishedLists...)
	q.losesLive = q.losesLive || endsWith(key, liveKeys...)
}

// CountChangedKey records any key that such a write has changed.
func (e *Effect) CountChangedKey(key []byte, gone bool) {
	q := &e.queue
	q.changesFinished = q.changesFinished || endsWith(key, finishedLists...)
	q.changesLive = q.changesLive || endsWith(key, liveKeys...)
	q.changesActive = q.changesActive || endsWith(key, activeList)
	q.keepsEvents = q.keepsEvents || !gone && endsWith(key, eventStream)
}

func endsWith(key []byte, endings ...string) bool {
	return slices.ContainsFunc(endings, func(ending string) bool { return bytes.HasSuffix(key, []byte(ending)) })
}

// cleansUp reports whether a write is a cleanup of BullMQ. That of a worker may also take the next job.
func (q *queueChanges) cleansUp() bool {
	return q.changesFinished && q.keepsEvents && (q.changesActive || !q.changesLive)
}

// forgetsJobs reports whether a write has removed only records of finished jobs. Celery's forget deletes one result with each command.
func (e *Effect) forgetsJobs() bool {
	q := &e.queue
	// A write with fewer keys pays for itself, and its worker needs the rest of that credit.
	if e.deleted() > keysPerJob && q.cleansUp() {
		return true
	}
	return q.losesFinished && !q.losesLive || e.deleted() == 1 && bytes.Contains(e.names, []byte(celeryResult))
}
