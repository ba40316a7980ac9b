package kv

import (
	"diskv/internal/acl"
	"diskv/internal/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// LongRead is a read on an immutable view of the store. It has no limit on work, and yields its
// reply in parts. Any goroutine may use it while the store goes on, but only one at a time.
type LongRead struct {
	of     admission
	call   command.Call
	budget work.Budget
	env    viewEnv
	pin    *pin

	yield   func(part []byte) bool
	stopped bool  // yield has returned false
	memory  int64 // see Memory

	resp2     bool
	converter resp.Converter
	converted []byte

	begun, failed bool // the reply of the present command has a first part, and that is an error
}

const (
	// stepWork is the work between two pauses.
	stepWork = 1 << 20
	// memoryStep is the unit in which a read announces its working memory.
	memoryStep = 256 << 10
	// databaseBytes is the size of the tables of shards that a view copies for a database.
	databaseBytes = 256 << 10
)

// beginRead moves the decoded read to a view. c is the call of its attempt.
func (s *Store) beginRead(c command.Call, a admission) *LongRead {
	r := &LongRead{of: a, call: c, pin: s.pinView(), budget: work.Of(unlimitedWork), env: s.newViewEnv()}
	r.memory = databaseBytes * int64(len(s.Databases()))
	dbs := s.space.View().Open()
	v := &r.call
	v.Env, v.Space, v.DBs, v.DB, v.Settings = &r.env, nil, dbs, &dbs[s.decoded.DB], &r.env.settings
	v.Args, v.Shard, v.Crossed = s.decoded.Args, a.shard, a.crossed
	v.Budget, v.Out, v.Sink, v.Lookups = &r.budget, nil, r.send, &r.env.lookups
	v.Found, v.Searched = keyspace.Item{}, false
	s.decoded = Command{} // the arguments belong to the read now
	return r
}

// UseRESP2 makes the reply one of RESP2 instead of RESP3. It must precede [LongRead.Parts].
func (r *LongRead) UseRESP2() {
	r.resp2, r.converter = true, converterFor(r.of.spec, r.of.transaction, r.call.Args)
}

// Parts runs the read, once, and yields its reply in parts of about 64 KiB. A part is valid only
// during its call of yield. An empty part follows each millisecond of work, and precedes each
// growth of [LongRead.Memory].
func (r *LongRead) Parts(yield func(part []byte) bool) {
	r.yield = yield
	r.budget.PauseEvery(stepWork, r.pause)
	r.watchMemory()
	c, t := &r.call, r.of.transaction
	if t == nil {
		r.run(r.of.spec, acl.Denial.Reply)
		return
	}
	c.Array(len(t.commands))
	c.Flush()
	for i := 0; i < len(t.commands) && c.Spend(work.Command); i++ {
		inner := &t.commands[i]
		c.Args, c.Shard, c.Crossed = inner.args, inner.shard, inner.crossed
		if r.run(inner.spec, acl.Denial.InTransaction) {
			r.env.notes().counted.Executed(inner.spec, r.failed)
		}
	}
}

// run runs one command, and reports whether its user may.
func (r *LongRead) run(spec *Spec, refusal func(acl.Denial) string) (allowed bool) {
	c := &r.call
	r.begun = false
	d := c.Deny(spec, c.Args)
	if d.Reason == acl.Allowed {
		c.Run(spec)
	} else {
		c.Fail(refusal(d))
	}
	c.Flush()
	return d.Reason == acl.Allowed
}

// send is the sink of the call.
func (r *LongRead) send(part []byte) {
	if r.budget.Overdrawn() {
		return
	}
	if !r.begun {
		r.begun, r.failed = true, failedAt(part, 0)
	}
	if r.resp2 {
		r.converted, _ = r.converter.Append(r.converted[:0], part) // commands write only well-formed parts
		part = r.converted
	}
	if !r.offer(part) {
		r.budget.Abandon("")
	}
}

func (r *LongRead) pause() bool { return r.offer(nil) }

// offer yields a part, and reports whether the read goes on.
func (r *LongRead) offer(part []byte) bool {
	r.stopped = r.stopped || !r.yield(part)
	return !r.stopped
}

// watchMemory makes the read pause before its working memory grows.
func (r *LongRead) watchMemory() {
	view := r.memory
	r.budget.OnHold(func(held int64) bool {
		if view+held <= r.memory {
			return true
		}
		r.memory = view + held + memoryStep
		return r.pause()
	})
}

// Memory returns the most bytes that the read has taken, or takes before its next part. The data
// in its view does not count; see [Store.Pinned].
func (r *LongRead) Memory() int64 { return r.memory }

// Refusal returns the error with which a command has ended the read, or "". The parts are then
// no whole reply.
func (r *LongRead) Refusal() string {
	if r.stopped {
		return ""
	}
	return r.budget.Refusal
}

// Close takes the view out of the store's account. Only the store's goroutine may call it, and the
// read may still be running.
func (r *LongRead) Close() { r.pin.close() }
