package pipeline

import (
	"bytes"
	"hash/maphash"
	"slices"
	"sync/atomic"

	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/node"
)

// While the memory is full, a growing write has a trial (trial.go), in which the store refuses it as the log would (kv/dry_run.go).
// It then takes no slot and no session. Three rules keep that cheap and safe:
//
//  1. Workers go on in full memory, and a trial would only delay them. So the kinds of writes that have last passed get none.
//  2. The trial waits for the earlier writes of its pipeline, which may free memory. After a few such waits a small write shares their fsync instead.
//  3. No session remembers a trial, so a proxy or a member repeats its operation after a failure. That would change the order if a later
//     write of its round had run. So such a write takes the refusals before it into the log. If they have their replies, it waits for the next round.

// fullMemory is what the pipelines of a member know about the refusals of the store. Any goroutine may use it.
type fullMemory struct {
	refuses atomic.Bool
	seed    maphash.Seed
	passing [1024]atomic.Uint32 // kinds of writes, each at its remainder
}

// observe renews refuses. It runs on the event loop.
func (f *fullMemory) observe(r *replica.Replica) {
	if refuses := node.StoreOf(r).RefusesGrowth(); refuses != f.refuses.Load() {
		f.refuses.Store(refuses)
	}
}

// kindOf returns a hash of a command and its script or first key. It is never 0.
func (f *fullMemory) kindOf(req *command.Request) uint32 {
	hash := maphash.String(f.seed, req.Spec.Name)
	if args := req.Command.Args; len(args) > 1 {
		hash ^= maphash.Bytes(f.seed, args[1])
	}
	return max(uint32(hash), 1)
}

func (f *fullMemory) placeOf(kind uint32) *atomic.Uint32 {
	return &f.passing[kind%uint32(len(f.passing))]
}

// chooseRefusalTrial decides whether a write gets such a trial. Pollers call it.
func (r *resolver) chooseRefusalTrial(req *command.Request) {
	f := &r.member.fullMemory
	if !req.Grows || !f.refuses.Load() || !r.mayRefuseEarly(req) {
		return
	}
	if mayPass := req.TakesLowDiskStamp(); mayPass { // both shortages spare the same writes
		req.Kind = f.kindOf(req)
	}
	req.Refusable = req.Kind == 0 || f.placeOf(req.Kind).Load() != req.Kind
	if req.Refusable {
		req.IdleKind = 0 // no later write may end this trial
	}
}

// mayRefuseEarly reports whether the reply of a trial would be the right one for a growing write.
func (r *resolver) mayRefuseEarly(req *command.Request) bool {
	v := r.member.Router.View()
	switch {
	case req.Command.Session.IsValid() && !req.OnlyCopy && !req.Followed:
		return false // another copy could run later
	case req.Blocks() || req.Command.Purpose != 0 || r.member.refuseForDisk(req) != "":
		return false
	case v.Reading && !v.Serving:
		return false // it gets a redirect
	}
	return req.Keyed || v.Plain() // otherwise the reply may have to wait for the other groups
}

// noteRefusal learns from a request with a reply. Pollers call it.
func (w *Replies) noteRefusal(req *request) {
	if req.trial && req.Followed {
		w.unrecorded = req.Round
	}
	if req.Kind == 0 {
		return
	}
	passed := !bytes.Contains(req.reply, []byte(kv.OutOfMemory))
	if passed && req.trial && req.Spec.RunsScript() { // it may have hidden its refusal
		passed, _ = w.member.forecast.Pays(req.Command.Args[1])
	}
	if place := w.member.fullMemory.placeOf(req.Kind); passed {
		place.Store(req.Kind)
	} else {
		place.CompareAndSwap(req.Kind, 0)
	}
}

const (
	// freeSplits is the number of times that the trials of a pipeline wait for earlier writes, however small they are.
	freeSplits = 8
	// splitBytes is the size of a batch from which a further wait costs less than the space in the log.
	splitBytes = 32 << 10
)

// triesRefusal reports whether a request that runs here gets such a trial.
func (e *executor) triesRefusal(req *command.Request) bool {
	if !req.Refusable {
		return false
	}
	if !e.batch.hasWrites() || e.splits < freeSplits {
		return true
	}
	return !req.Followed && e.batch.bytes+req.Command.Size() >= splitBytes
}

// hasWrites reports whether the batch is one of writes, and is not empty.
func (b *batch) hasWrites() bool { return len(b.reqs) > 0 && b.kind == writes }

// logFollowed makes writes of the trials in the open batch that a logged write of their round is about to follow.
func (e *executor) logFollowed(next *command.Request) {
	b := &e.batch
	if !b.followed || e.replies.unrecorded == next.Round {
		return
	}
	rest := b.rest()
	b.reset()
	e.splits = freeSplits
	e.executeAgain(rest)
}

// takeBackFollowed is logFollowed for a batch that has run, if the store has declined a later trial.
func (b *batch) takeBackFollowed() {
	if !b.followed {
		return
	}
	first := slices.IndexFunc(b.reqs, func(req request) bool { return req.trial && req.Followed })
	declined := slices.IndexFunc(b.reqs, func(req request) bool { return req.outcome == replica.Declined })
	if first < 0 || declined <= first {
		return
	}
	for i := first; i <= declined; i++ {
		req := &b.reqs[i]
		b.replyBytes -= len(req.reply)
		req.outcome, req.reply = replica.Deferred, nil
	}
	b.reqs[first].outcome = replica.Declined
}

// errBehindTrial makes a member repeat a write, and all later ones.
const errBehindTrial = verdict.TryAgain + " an earlier write of this connection was answered outside the log; this one was not executed"

// refusalBehindTrial returns the error for a write that must wait for the next round before it goes to the log, or "".
func (e *executor) refusalBehindTrial(req *command.Request) string {
	switch {
	case !req.Write || req.Round == 0 || req.Round != e.replies.unrecorded:
		return ""
	case e.session.Relay:
		return verdict.LongRead // the proxy then sends the rest of the round again, on the same link
	}
	return errBehindTrial
}
