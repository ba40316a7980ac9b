package pipeline

import (
	"iter"

	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/internal/session"
)

// queued resolves the commands of a transaction again, one at a time. They were valid when they joined its queue, which is
// in memory. db is selected before the first one.
func (c *client) queued(tx *session.Transaction, db uint8) iter.Seq[*command.Command] {
	return func(yield func(*command.Command) bool) {
		for _, q := range tx.Queue.All() {
			cmd := &command.Command{Handler: q.Handler, Failure: q.Failure}
			cmd.Resolved, _ = c.session.Table.Resolve(q.Args)
			db = c.selectedAfter(cmd, db)
			req := &cmd.Request
			if q.Handler == "" {
				var unchecked *kv.Scratch
				unchecked.Prepare(&req.Prepared, &cmd.Resolved, db)
			}
			req.Command.DB = db
			req.Command.Databases = uint8(c.member.Node.Shared().Databases)
			req.Stats = c.member.Metrics.Command(cmd.Spec)
			if !yield(cmd) {
				return
			}
		}
	}
}

// selectedAfter returns the selected database after a queued command that starts in db.
func (c *client) selectedAfter(q *command.Command, db uint8) uint8 {
	if q.Spec == command.Select {
		if next, refusal := kv.ParseDatabase(q.Args[1], c.member.Cluster.Databases(), c.isClustered()); refusal == "" {
			return next
		}
	}
	return db
}

// traceQueue shows the commands of a transaction to the monitors.
func (p *Pipeline) traceQueue(tx *session.Transaction) {
	if !p.member.Monitors.Any() {
		return
	}
	for q := range p.queued(tx, p.session.State.DB) {
		p.log.trace(q)
	}
}
