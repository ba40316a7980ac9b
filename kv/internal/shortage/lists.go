package shortage

import (
	"bytes"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/shard"
)

// When the workers of a queue stop, its producers fill the memory or the disk, and then every client of the group is refused.
// So max-list-bytes refuses only the pushes to that list. It must not refuse a job that has already left another key, or
// the job would be lost. So moves pass, and each job of Sidekiq or Celery that may come from a worker. Scripts pass too, because workers push in them.

// Lists is the limit on the lists of some databases.
type Lists struct {
	Limit int64 // max-list-bytes
	DBs   *[keyspace.MaxDatabases]keyspace.Database
	Now   int64 // log time in ms
}

// Refuse reports whether a command, or a command of its transaction, pushes to a list that exceeds the limit before it runs.
func (l *Lists) Refuse(cmd *request.Command, a *request.Admission) bool {
	db := &l.DBs[cmd.DB]
	if a.Transaction == nil {
		return l.refusePush(db, a.Spec, cmd.Args)
	}
	for i := range a.Transaction.Commands {
		part := &a.Transaction.Commands[i]
		if l.refusePush(db, part.Spec, part.Args) {
			return true
		}
		if part.Spec.Name != "select" {
			continue
		}
		if number, ok := resp.ParseInt(part.Args[1]); ok && number >= 0 && number < int64(cmd.DatabaseCount()) {
			db = &l.DBs[number]
		}
	}
	return false
}

func (l *Lists) refusePush(db *keyspace.Database, spec *command.Spec, args [][]byte) bool {
	if !isPush(spec) {
		return false
	}
	it, found := db.Get(shard.Of(args[1]), args[1])
	if !found || it.Kind() != keyspace.TypeList || int64(it.ValueLen()) <= l.Limit {
		return false
	}
	expired := it.Expiry() != 0 && it.Expiry() <= l.Now
	return !expired && !mayComeFromWorker(spec, args)
}

// producerMillis bounds the time from the creation of a job of Sidekiq to its push by the producer. It belongs to the log format.
const producerMillis = 10

// mayComeFromWorker reports whether a push may have the only copy of a job. Unlike the reserve of drain.go, the limit protects
// no memory, so it can afford to pass whatever is in doubt. A job has its own fields at its end.
func mayComeFromWorker(spec *command.Spec, args [][]byte) bool {
	j := job(args[2][max(len(args[2])-searchedBytes, 0):])
	switch {
	case j.field("delivery_tag") != nil: // only protocol 2 of Celery tells that no task has sent it
		startsWork := bytes.HasPrefix(j.field("parent_id"), []byte("null"))
		return !startsWork || returnsCeleryTask(spec, [][]byte{args[0], args[1], j})
	case !isSidekiqQueue(args[1]):
		return false
	case spec.Name == "rpush":
		return returnsSidekiqJob(spec, [][]byte{args[0], args[1], j})
	}
	created, enqueued := j.millis("created_at"), j.millis("enqueued_at")
	isFresh := created <= enqueued && enqueued < created+producerMillis // the clock of the scheduler may be behind that of the producer
	return len(args) == 3 && (j.failed() || !isFresh)
}

func isPush(spec *command.Spec) bool {
	switch spec.Name {
	case "lpush", "rpush", "lpushx", "rpushx":
		return true
	}
	return false
}
