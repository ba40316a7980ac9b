package pipeline

import (
	"sync/atomic"
	"time"

	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/monitor"
)

// One slow command, or one slow fsync, delays hundreds of commands. If all entered the slow log, they would push the cause
// out of it. So a command enters for its own execution. Of those that have waited together for a disk or for
// another member, only the first one enters. Waiting for other commands never counts.

// workSlack is the factor by which an execution may outlast the estimate from its work.
const workSlack = 8

// Worked takes the work of an expensive command from the replica.
func (req *request) Worked(work int64) { req.ran += workSlack * time.Duration(work) }

// Worked is the same for an attempt of a blocking command.
func (w *waiter) Worked(work int64) { w.ran = workSlack * time.Duration(work) }

// stalls remembers the last period that an entry of the slow log explains. Any goroutine may use it. A race only adds an entry.
type stalls struct{ begun, ended atomic.Int64 }

// explains reports whether a command began within that period.
func (s *stalls) explains(begun time.Duration) bool {
	return int64(begun) >= s.begun.Load() && int64(begun) < s.ended.Load()
}

func (s *stalls) note(begun, ended time.Duration) {
	s.begun.Store(int64(begun))
	s.ended.Store(int64(ended))
}

// isCause reports whether a late command belongs in the slow log, by the time of its own execution and that of its waits.
func (l *recorder) isCause(begun, own, waited time.Duration) bool {
	log := &l.member.Metrics.SlowLog
	return log.Wants(own) || log.Wants(waited) && !l.member.stalls.explains(begun)
}

// logLate adds a late request to the slow log, unless it has only shared the delay of another one.
func (l *recorder) logLate(req *request, now time.Duration) {
	stages := req.stages(now)
	own := min(req.ran, stages[monitor.StageExecute]+stages[monitor.StageReply])
	waited := stages[monitor.StageDisk] + stages[monitor.StageQuorum]
	if req.timing == nil || req.away {
		waited = stages.Total()
	}
	if l.isCause(req.Begun, own, waited) {
		l.logSlow(kv.WithoutSecrets(req.Command.Args), now, stages)
	}
}

// logLateHandler is logLate for a command outside the log. Many of these wait for the event loop.
func (l *recorder) logLateHandler(cmd *command.Command, begun, took time.Duration) {
	own := took
	if cmd.Spec.Flags&kv.Fast != 0 || l.member.Node.BusyWithin(took) {
		own = 0
	}
	if l.isCause(begun, own, took) {
		l.logSlow(cmd.Shown(), begun+took, monitor.Stages{monitor.StageExecute: took})
	}
}
