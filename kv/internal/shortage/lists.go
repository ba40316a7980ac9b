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
	return !expired && !isSecondStep(spec, args) && !mayComeFromTask(args[2])
}

// mayComeFromTask reports whether a task of Celery may have been sent by another one, such as the step before it in a chain.
// Only protocol 2 of Celery tells that none has. Such tasks are new, and there is no end to them. So they pass this limit, which protects
// no memory, but they would use up the reserve of drain.go, and stop all workers.
func mayComeFromTask(task job) bool {
	return task.field("delivery_tag") != nil && !bytes.HasPrefix(task.field("parent_id"), []byte("null"))
}

func isPush(spec *command.Spec) bool {
	switch spec.Name {
	case "lpush", "rpush", "lpushx", "rpushx":
		return true
	}
	return false
}
