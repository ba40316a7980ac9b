package jobs

import (
	"strings"

	"diskv/cmd/internal/cli"
)

// Celery keeps each task that a worker has reserved in a hash, until the worker acknowledges it. After a deletion of that hash the
// acknowledgement changes nothing, so no log has it. An undo cannot tell those tasks from the ones of a worker that has died.

// HasReservedTasks reports whether the name of a hash is that of Celery's. An application may give all its keys a prefix.
func HasReservedTasks(keys Keys, db int, name string) bool {
	if !strings.HasSuffix(name, "unacked") {
		return false
	}
	_, found := keys.Find(db, name+"_index")
	return found
}

// NoteOnReservedTasks tells of some tasks that return to such a hash.
func NoteOnReservedTasks(tasks int) *Note {
	return &Note{Again: true, Jobs: tasks, Text: "Celery's workers had reserved these tasks, so " + cli.Count(tasks, "task") + " will run again after the visibility timeout, " +
		"also those that a worker has finished since: if no worker has died, select only the queues with --key"}
}
