package pipeline

import (
	"diskv/internal/state/idlewrite"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
	"diskv/server/node"
)

// A plain write that is likely to change nothing, such as a poll of an empty queue, has a trial like a script (trial.go). Its
// connection's forecast chooses it. Three more rules apply:
//
//  1. While a disk is low, the dispatcher chooses in place of the forecast (low_disk.go).
//  2. It gives its trial up if a write or a message follows in its pipeline. A declined trial would otherwise cost a second slot.
//  3. While the member holds the files of a mass deletion, the store declines a DEL that finds no key, because an undo has to see it.

// observeHolds tells the present store whether rule 3 applies. It runs on the event loop.
func (m *Member) observeHolds(r *replica.Replica) {
	if !m.Options.Shardmaster() && !r.Paused() {
		node.StoreOf(r).Deletions().SetFilesHeld(r.HoldsDeletion())
	}
}

// idleKinds numbers the commands that have an idle form.
var idleKinds = numberIdleWrites()

func numberIdleWrites() map[string]idlewrite.Kind {
	kinds := map[string]idlewrite.Kind{"setbit": idlewrite.SetBit, "script": idlewrite.ScriptLoad}
	next := idlewrite.FirstPlain
	for _, s := range kv.Commands().All() {
		if s.HasIdleForm() && kinds[s.Name] == 0 {
			kinds[s.Name] = next
			next++
		}
	}
	return kinds
}

// idleKind returns the kind of a request that may be such a write. Pollers call it.
func (m *Member) idleKind(req *command.Request) idlewrite.Kind {
	if !req.Write || req.Spec == nil || req.Command.Purpose != 0 || m.Options.Shardmaster() {
		return 0
	}
	if !req.Spec.IsOftenIdle(req.Command.Args) || req.Blocks() {
		return 0
	}
	kind := idleKinds[req.Spec.Name]
	if kind == idlewrite.ScriptLoad && !m.Router.View().Plain() {
		return 0 // the reply must wait for the other groups
	}
	return kind
}

// expectsIdle reports whether a request is a plain write that should have a trial. See [Member.wantsTrial] for fresh. Pollers call it.
func (r *resolver) expectsIdle(req *command.Request, fresh bool) bool {
	if req.IdleKind == 0 || !r.forecast.Pays(req.IdleKind) || req.Command.Session.IsValid() && !fresh {
		return false
	}
	return req.Command.Size() <= conn.FlushBytes && !r.member.needsScreening(req)
}

// noteIdle tells the forecast about a request with a reply. Pollers call it.
func (w *Replies) noteIdle(req *request) {
	switch {
	case req.IdleKind == 0:
	case req.trial:
		w.forecast.Saved(req.IdleKind)
	default:
		w.forecast.Logged(req.IdleKind, req.reply)
	}
}

// giveUpTrials makes writes of the plain trials in the open batch, and leaves the last batch open.
func (e *executor) giveUpTrials() {
	b := &e.batch
	e.replies.forecast.Wasted(b.idleKind)
	rest := b.rest()
	b.reset()
	e.executeAgain(rest)
}

// settleReads ends a batch of reads before a write.
func (e *executor) settleReads(next *command.Request) {
	e.logFollowed(next)
	if e.batch.idleKind != 0 && !next.Blocks() {
		e.giveUpTrials()
	}
	if e.followsReads(next) {
		e.finishBatch()
	}
}
