package pipeline

import (
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/server/internal/command"
)

// MONITOR shows a command when it has been executed, so that refused and redirected ones stay out. As in Redis, a script
// and a blocking command appear when they begin: the commands of the script follow it, and the wait may never end.

// announce decides when monitors see a command of the state machine.
func (p *Pipeline) announce(cmd *command.Command) {
	req := &cmd.Request
	if !req.Spec.RunsScript() && !p.executor.waits(cmd) {
		req.Untraced = p.log.traces(cmd)
		return
	}
	p.executor.finishBatch() // its commands come first
	d := p.member.Router.View().Locate(&req.Prepared)
	redirected := d.Addr != "" && !p.executor.runsHere(req, d) && !p.session.Forwards() && !p.executor.readsStale(req, d)
	if !redirected && p.replies.stop.refusal(req) == "" && !p.killed() {
		p.log.trace(cmd)
	}
}

// trace shows a command of the client to all monitors.
func (l *recorder) trace(cmd *command.Command) {
	if l.member.Monitors.Any() && l.traces(cmd) {
		l.member.Monitors.Trace(cmd.Request.Command.DB, l.session.Addr, cmd.Shown(), false)
	}
}

// traceAnswered shows an untraced request, unless its reply says that it was not executed.
func (l *recorder) traceAnswered(req *request) {
	if !verdict.NotRun.HasReply(req.reply) {
		l.member.Monitors.Trace(req.Command.DB, l.session.Addr, req.Command.Args, false)
	}
}

// traces reports whether this member is the one of its group that shows a command. That is the
// member with the client's connection, or the leader for a client's command from another group.
func (l *recorder) traces(cmd *command.Command) bool {
	switch s, router := l.session, l.member.Router; {
	case cmd.Refusal != "" || cmd.Spec.Flags&kv.Admin != 0 || cmd.Internal():
		return false
	case s.Sentinel || s.Greets(cmd) || l.isOfProxy(cmd):
		return false
	case !s.Forwarded:
		return !s.FromMember()
	case cmd.Handler != "" || cmd.Request.Publishes() && !cmd.Request.Keyed || cmd.Request.Command.User == kv.Member:
		return false
	default:
		return router.View().Leading && !l.fromOwnGroup()
	}
}
