package pipeline

import (
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/node"
)

// A script that writes nothing needs no slot. So EVAL, EVALSHA and FCALL may join a batch of reads, as a trial. If the store
// declines it, the later commands of the batch have not run either. They all take their way again, and the script is now a write.

// observeScripts lets the present store tell the forecast about its scripts. It runs on the event loop.
func (m *Member) observeScripts(r *replica.Replica) {
	if !m.Options.Shardmaster() && !r.Paused() {
		node.StoreOf(r).ObserveScripts(m.noteScript)
	}
}

// wantsTrial reports whether a request is a script that may have a trial, and is likely to gain by it. A session must remember
// the reply to its operation, unless that is fresh: another copy could write after the trial has answered. Pollers call it.
func (m *Member) wantsTrial(req *command.Request, fresh bool) bool {
	if !req.Write || req.Spec == nil || !req.Spec.RunsScript() || req.Command.Session.IsValid() && !fresh {
		return false
	}
	if m.refuseForDisk(req) != "" {
		return true // its only chance
	}
	if req.Command.LowDisk {
		return true // a refusal in the log would fill the disk further
	}
	pays, known := m.forecast.Pays(req.Command.Args[1])
	if !known {
		return req.Spec != evalSpec // a new source needs the log, and some programs make one for each call
	}
	return pays
}

// triesAtReplica reports whether a request is a script that gets a redirect unless its trial answers it. Pollers call it.
func (r *resolver) triesAtReplica(req *command.Request) bool {
	if !r.session.State.ReadOnly || !req.Write || req.Spec == nil || !req.Spec.RunsScript() || req.Command.Session.IsValid() {
		return false
	}
	v := r.member.Router.View()
	return v.Reading && !v.Serving
}

var evalSpec, _ = kv.Lookup([]byte("eval"))

// tries reports whether a request that runs here gets its trial. Behind an unanswered write it shares the fsync of that one
// instead, unless a disk is low.
func (e *executor) tries(req *command.Request) bool {
	if e.triesRefusal(req) {
		return true
	}
	if !req.Tentative {
		return false
	}
	return !e.batch.hasWrites() || req.Command.LowDisk || e.member.refuseForDisk(req) != ""
}

// declined returns the requests of the batch if the first one is a declined trial or a pop that has to wait, and otherwise nil. They outlast the batch.
func (b *batch) declined() []command.Request {
	if b.reqs[0].outcome != replica.Declined {
		return nil
	}
	rest := b.rest()
	if b.reqs[0].Refusable { // the later trials would probably be in vain too
		withoutRefusalTrials(rest)
	}
	return rest
}

func withoutRefusalTrials(reqs []command.Request) {
	for i := range reqs {
		reqs[i].Refusable = false
	}
}

// rest returns the remaining requests, none of which has had an effect.
func (b *batch) rest() []command.Request {
	b.expand()
	rest := make([]command.Request, len(b.reqs))
	for i := range b.reqs {
		rest[i] = b.reqs[i].Request
		rest[i].Encoded = b.reqs[i].given
		rest[i].Tentative = i > 0 && rest[i].Tentative && b.member.wantsTrial(&rest[i], true) // the forecast may have changed
	}
	if b.followed { // some write of their round needs the log
		withoutRefusalTrials(rest)
	}
	return rest
}

// executeAgain executes the result of [batch.rest], and leaves the last batch open. A pause that has begun
// during the trial holds these requests like new ones.
func (e *executor) executeAgain(reqs []command.Request) {
	defer e.replies.resume(e.replies.mute)
	defer e.batch.endRepeats() // a handler may have run since these requests arrived
	early := &e.replies.early
	defer func(all int) { early.due = all }(early.due)
	for i := range reqs {
		req := &reqs[i]
		early.due = req.Behind
		e.replies.mute.silent = req.Silent
		if e.followsReads(req) {
			e.finishBatch() // a pause may begin while they run
		}
		resumed := e.awaitTurn(req)
		if !resumed {
			return
		}
		if isPop(req) {
			e.popAgain(req, i == 0)
		} else {
			e.execute(req, sharedPrograms)
		}
	}
}

// awaitTurn is [executor.awaitUnpause] for a request that has passed the checks of its connection before.
func (e *executor) awaitTurn(req *command.Request) (resumed bool) {
	if e.member.pause.Load() == nil {
		return true
	}
	cmd := &command.Command{Resolved: kv.Resolved{Named: req.Spec, Spec: req.Spec, Args: req.Command.Args}, Request: *req}
	if !e.paused(cmd) {
		return true
	}
	defer e.resuming.Store(false)
	return e.awaitUnpause(cmd)
}

// followsReads reports whether a write has to wait for a batch of reads. A trial in that batch may take long.
func (e *executor) followsReads(req *command.Request) bool {
	return req.Write && len(e.batch.reqs) > 0 && e.batch.kind == reads && !e.tries(req)
}
