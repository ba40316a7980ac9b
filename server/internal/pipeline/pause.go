package pipeline

import (
	"slices"
	"time"

	"diskv/internal/redis/relay"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/node"
)

// pause holds back the commands of clients at this member (CLIENT PAUSE). It never
// changes.
type pause struct {
	until time.Duration // uptime
	all   bool          // otherwise only writes
	wide  bool          // this member has passed the pause on to the others
}

func (p *pause) lasts(now time.Duration) bool { return p != nil && now < p.until }

// PauseLeft returns the remaining time of the pause at an uptime, and whether it covers all commands.
func (m *Member) PauseLeft(now time.Duration) (left time.Duration, all bool) {
	if p := m.pause.Load(); p.lasts(now) {
		return p.until - now, p.all
	}
	return 0, false
}

// Pause holds back writes or all commands. It never shortens or narrows the present pause. wide records that the
// caller has passed it on to the other members.
func (m *Member) Pause(length time.Duration, all, wide bool) {
	for now := m.Node.Uptime(); ; {
		old, next := m.pause.Load(), pause{until: now + length, all: all, wide: wide}
		if old.lasts(now) {
			next = pause{until: max(next.until, old.until), all: all || old.all, wide: wide || old.wide}
		}
		if m.pause.CompareAndSwap(old, &next) {
			return
		}
	}
}

// Unpause ends the pause, and reports whether it was passed on to the other members.
func (m *Member) Unpause() (wide bool) {
	old := m.pause.Swap(nil)
	return old != nil && old.wide
}

// paused reports whether a command may have to wait. Commands of operators and of other members
// never wait, so that a pause can always be ended and stops no migration.
func (c *client) paused(cmd *command.Command) bool {
	present := c.member.pause.Load()
	switch {
	case present == nil || cmd.Refusal != "" || c.member.Node.Uptime() >= present.until:
		return false
	case c.session.Sentinel || c.session.Greets(cmd) || asksForHealth(cmd):
		return false
	case c.session.Forwarded && cmd.Handler == "" && cmd.Request.Publishes():
		return false // another member has published it
	case present.all:
		return cmd.Spec.Flags&kv.Admin == 0 && (cmd.Handler == "" || cmd.Spec.Group != "server")
	case cmd.Spec == command.Exec:
		return c.session.Tx.Has.Write
	default:
		return (cmd.Request.Write || cmd.Spec == command.Migrate || cmd.ReadsToWrite()) && !c.session.Queues(cmd)
	}
}

// asksForHealth reports whether a command is one by which a proxy learns that the member or a relay works. These touch no data.
// Without their answers, a pause would look like an outage.
func asksForHealth(cmd *command.Command) bool {
	if cmd.Spec.Flags&kv.NoAuth == 0 {
		return false
	}
	return cmd.Named == command.Routes || cmd.Spec.Name == "diskv.relay" && !relay.TakesReceipts(cmd.Args[1])
}

// passesPause reports whether a command goes through the log without being a write. Only the
// state knows the flags of a stored script.
func (c *client) passesPause(cmd *command.Command) (passes bool) {
	if present := c.member.pause.Load(); present != nil && present.all || c.member.Options.Shardmaster() {
		return false
	}
	all := slices.Values([]*command.Command{new(*cmd)})
	if tx := &c.session.Tx; cmd.Spec == command.Exec {
		if !tx.Queue.InMemory() {
			return false
		}
		all = c.queued(tx, c.session.State.DB)
	}
	_ = c.member.Node.Do(func(r *replica.Replica) {
		for q := range all {
			if q.Spec == command.Migrate || q.ReadsToWrite() || q.Request.Write && (q.Handler != "" || node.StoreOf(r).MayWrite(&q.Request.Prepared)) {
				return
			}
		}
		passes = true
	})
	return passes
}

// awaitUnpause waits while a command is paused. It returns false if the client or the
// member is gone before the pause ends.
func (e *executor) awaitUnpause(cmd *command.Command) bool {
	e.finishBatch()
	if e.passesPause(cmd) {
		return !e.conn.Quitting()
	}
	resumed := false
	e.resuming.Store(true)
	e.replies.Await(0, func() bool {
		resumed = !e.paused(cmd)
		return resumed
	})
	e.out.LockWriter()
	if !resumed || e.conn.Gone() {
		e.conn.Quit()
	}
	return !e.conn.Quitting()
}

// awaitResumption waits until a client has taken up its command after a pause. It has looked
// blocked all the time, so CLIENT UNBLOCK must find it.
func (p *Pipeline) awaitResumption() {
	const patience = time.Second
	m := p.member
	for end := m.Node.Uptime() + patience; p.executor.resuming.Load(); time.Sleep(time.Millisecond) {
		if now := m.Node.Uptime(); now > end || m.pause.Load().lasts(now) {
			return
		}
	}
}
