package pipeline

import (
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/internal/duty"
	"diskv/server/monitor"
)

// recorder shows the commands of one client in SLOWLOG, COMMANDLOG, LATENCY and MONITOR.
type recorder struct {
	client
	slowInside atomic.Int64 // uptime at the last slow command inside a transaction or script
}

// recordLatency adds a command to the latency spikes. It reports whether the command belongs
// in the slow log.
func (l *recorder) recordLatency(took time.Duration) (slow bool) {
	l.member.Latency.Note(took)
	return l.member.Metrics.SlowLog.Wants(took) && !l.session.Migrating
}

func (l *recorder) logSlow(args [][]byte, ended time.Duration, stages monitor.Stages) {
	l.member.stalls.note(ended-stages.Total(), ended)
	l.member.Metrics.SlowLog.AddOf(l.session.ID, l.member.Node.TimeOf(ended), args, stages, l.session.Addr, l.session.State.Name)
}

var _ duty.Request = (*request)(nil)

// Caller implements [duty.Request].
func (req *request) Caller() duty.Caller {
	if !req.batch.session.Migrating {
		return req.batch.log
	}
	return nil // the steps of MIGRATE are no commands of the client
}

// Ran implements [duty.Caller]. EXEC counts the commands of its queue, also when another member runs them.
func (l *recorder) Ran(cmd kv.Inner) {
	if cmd.InScript {
		l.session.Answered.Add(1)
	}
	log, took := &l.member.Metrics.SlowLog, time.Duration(cmd.Ended-cmd.Begun)
	if log.Wants(took) {
		l.slowInside.Store(cmd.Ended)
		log.AddOf(l.session.ID, l.member.Node.TimeOf(time.Duration(cmd.Ended)), cmd.Args, monitor.Stages{monitor.StageExecute: took}, l.session.Addr, l.session.Shown().Name)
	}
}

// hasOwnEntry reports whether a slow request belongs in the slow log. As in Redis, a transaction has the entries of its
// commands instead. It has one only if none of them explains its time, for example after a slow sync.
func (l *recorder) hasOwnEntry(req *request) bool {
	switch {
	case !req.Step:
		return true
	case req.Spec != command.Transaction:
		return req.Spec != command.Watch
	}
	return time.Duration(l.slowInside.Load()) < req.Begun && l.member.Metrics.SlowLog.Threshold.Load() > 0
}

// noReply is the size of a reply that is still to come.
const noReply = -1

// logSizes adds a command to the logs of large requests and replies, if it belongs there. shown
// returns the arguments without secrets.
func (l *recorder) logSizes(args [][]byte, replyBytes int, shown func() [][]byte) {
	m := l.member.Metrics
	if size := resp.CommandSize(args); m.LargeRequests.WantsSize(size) {
		m.LargeRequests.AddSized(shown(), size, l.session.Addr, l.session.State.Name)
	}
	if m.LargeReplies.WantsSize(replyBytes) {
		m.LargeReplies.AddSized(shown(), replyBytes, l.session.Addr, l.session.State.Name)
	}
}

// stages divides the time of a request that has its reply.
func (req *request) stages(now time.Duration) monitor.Stages {
	switch {
	case req.away:
		return monitor.Stages{monitor.StageForward: now - req.Begun}
	case req.timing != nil:
		return monitor.StagesOf(req.Begun, *req.timing, now)
	default:
		return monitor.Stages{monitor.StageExecute: now - req.Begun}
	}
}
