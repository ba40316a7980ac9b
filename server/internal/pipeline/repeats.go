package pipeline

import (
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
)

// To resolve, check, wrap and answer a command costs more than to execute most of them. But nearly all of that follows from the
// connection and from the command's name, and a pipeline has few names. So a command that repeats a request of the open batch,
// its model, joins the run as a bare step: the checks that the model has passed hold for it too.
//
// A repeat has no rule of its own. As soon as anything but a small, successful reply happens to the batch, [batch.expand] makes a
// request of each repeat, and these take the way of all others. An operation of a proxy, and a command among riders, get their
// request at once.
//
// Invariants:
//  1. The repeats of a batch follow all its requests, which are of one kind.
//  2. No handler has run since the first command of the batch arrived, so the connection is as it was for the models.
//  3. Repeats outlast [batch.Finish] only if each step of the run has such a reply.

// repeat is such a command. As a token it stands for its model.
type repeat struct {
	*request
	args    [][]byte
	encoded []byte
	work    int64 // see [request.Worked]
}

// Worked takes the work of an expensive command from the replica.
func (r *repeat) Worked(work int64) { r.work += work }

const (
	// maxModels is the number of a batch's last requests that a command may repeat.
	maxModels = 4
	// maxRepeatBytes bounds the arguments of a repeat. A larger command costs far more than its checks.
	maxRepeatBytes = keptCommands / 2
)

// size returns the number of commands in the batch.
func (b *batch) size() int { return len(b.reqs) + len(b.repeats) }

// takesRepeats reports whether the batch that begins now may have repeats. The connection of a member names the user with each command.
func (b *batch) takesRepeats() bool {
	return b.kind <= writes && !b.listens && !b.screened && !b.session.Forwarded
}

// modelFor returns the request that a command repeats, or nil.
func (p *Pipeline) modelFor(args [][]byte) *request {
	b := &p.executor.batch
	if !b.repeatable {
		return nil
	}
	for i := len(b.reqs) - 1; i >= max(len(b.reqs)-maxModels, 0); i-- {
		if req := &b.reqs[i]; req.IsRepeatedBy(args) && req.isOrdinary() && p.resolver.continues(&req.Request) {
			return req
		}
	}
	return nil
}

// isOrdinary reports whether nothing but its entry has decided on a request.
func (req *request) isOrdinary() bool {
	switch {
	case req.Wrapped || req.Silent || req.Untraced || req.Step:
		return false
	case req.Write: // a deletion may change the client's tag, and full memory judges by the key
		return !req.trial && req.Kind == 0 && !req.Refusable && !req.OnlyDeletes()
	}
	return true
}

// tryRepeat adds a command to the open batch if it is a repeat. Pollers call it.
func (p *Pipeline) tryRepeat(args [][]byte) (added bool) {
	b := &p.executor.batch
	model := p.modelFor(args)
	if model == nil || resp.CommandSize(args) > maxRepeatBytes || !p.factsHold(model, args) {
		return false
	}
	if valid := b.checkArguments(model, args); !valid {
		return false
	}
	if b.mixed || model.Command.Session.IsValid() {
		added = p.addCopy(model, args)
	} else {
		added = b.addRepeat(model, args)
	}
	if !added {
		return false
	}
	p.session.ShowCommand(model.Stats)
	if p.member.HotKeys.Picks() {
		p.member.HotKeys.Count(int(model.Command.DB), args[1:2])
	}
	return true
}

// checkArguments checks the arguments of a repeat.
func (b *batch) checkArguments(model *request, args [][]byte) (valid bool) {
	if b.scratch == nil {
		b.scratch = scratches.Get().(*kv.Scratch)
		b.scratch.Level = b.view.Level
	}
	return b.scratch.AcceptsRepetition(&model.Prepared, args)
}

// addRepeat adds a bare step, unless the batch is full.
func (b *batch) addRepeat(model *request, args [][]byte) (added bool) {
	size := len(model.Encoded) + resp.CommandSize(args) // more than its encoding
	if b.size() >= maxBatch || b.bytes+size > maxBatchBytes {
		return false
	}
	if grown := b.conn.GrowBatch(b.memoryWith(&model.Request, size)); !grown {
		return false
	}
	b.makeRoom(size)
	start := len(b.commands)
	b.commands = model.AppendRepetition(b.commands, model.Encoded, args)
	b.repeats = append(b.repeats, repeat{request: model, args: args, encoded: b.commands[start:]})
	b.charged(&model.Request, len(b.commands)-start)
	return true
}

// addCopy adds a repeat as a request, unless it needs another batch.
func (p *Pipeline) addCopy(model *request, args [][]byte) (added bool) {
	req := model.Request
	req.Repeat(args)
	req.Encoded = nil
	if req.Command.Session.IsValid() {
		req.Command.Session = kv.SessionID{}
		if refusal := p.resolver.number(&req, &p.resolver.prefix); refusal != "" {
			return false
		}
	}
	return p.executor.add(&req, model.kind)
}

// factsHold reports whether all that others may have changed since the checks of a model is still the same, and holds for another key.
func (p *Pipeline) factsHold(model *request, args [][]byte) bool {
	view := p.member.Router.View()
	switch {
	case view != p.executor.batch.view || p.member.pause.Load() != nil || p.member.Monitors.Any():
		return false
	case p.replies.stop.IsActive() || !view.ServesKey(args[1]):
		return false
	case p.session.PermitsAll():
		return true
	}
	cmd := command.Command{Resolved: kv.Resolved{Named: model.Spec, Spec: model.Spec, Args: args}, Request: model.Request}
	cmd.Request.Repeat(args)
	return p.session.Permits(&cmd)
}

// endRepeats lets the batch take no further repeats.
func (b *batch) endRepeats() {
	b.repeatable = false
	if b.scratch != nil {
		scratches.Put(b.scratch)
		b.scratch = nil
	}
}

// expand makes a request of each repeat.
func (b *batch) expand() {
	if len(b.repeats) == 0 {
		return
	}
	if b.submitted == len(b.reqs) {
		b.submitted = b.size()
	}
	b.growRequests(b.size())
	for i := range b.repeats {
		r := &b.repeats[i]
		req := request{Request: r.Request, batch: b, kind: r.kind}
		req.Repeat(r.args)
		req.Encoded = r.encoded
		req.Worked(r.work)
		b.reqs = append(b.reqs, req)
	}
	b.dropRepeats()
}

func (b *batch) dropRepeats() {
	clear(b.repeats)
	b.repeats = b.repeats[:0]
}

// hasPlainReplies reports whether each step of a finished run has a successful reply, all of which are small together, and no log
// of commands wants a repeat. It runs on the event loop.
func (b *batch) hasPlainReplies() bool {
	size := 0
	for i := range b.run.Steps {
		step := &b.run.Steps[i]
		if step.Outcome != replica.Done || len(step.Reply) == 0 || command.IsError(step.Reply) {
			return false
		}
		size += len(step.Reply)
	}
	m := b.member.Metrics
	if size >= conn.FlushBytes || m.LargeReplies.WantsSize(size) || m.LargeRequests.WantsSize(maxRepeatBytes) || m.SlowLog.Wants(0) {
		return false
	}
	return !slices.ContainsFunc(b.repeats, func(r repeat) bool { return r.work > 0 })
}

// answerRepeats appends the replies to the repeats of a batch whose requests have theirs, and counts them. Pollers call it.
func (w *Replies) answerRepeats(b *batch, now time.Duration) {
	if len(b.repeats) == 0 || w.relayEnded() {
		return
	}
	steps := b.run.Steps[len(b.run.Steps)-len(b.repeats):]
	alike := 0 // the last repeats that have one model
	for i := range b.repeats {
		r, reply := &b.repeats[i], steps[i].Reply
		if r.IdleKind != 0 {
			w.forecast.Logged(r.IdleKind, reply)
		}
		if w.session.State.RESP3 {
			w.out.Append(reply)
		} else {
			w.out.AppendRESP2(r.ReshapeRepetition(r.args, reply))
		}
		alike++
		if i+1 == len(b.repeats) || b.repeats[i+1].request != r.request {
			r.Stats.Succeeded(now-r.Begun, alike)
			alike = 0
		}
	}
	w.wrote = max(w.wrote, steps[len(steps)-1].Slot)
	w.session.Answered.Add(int64(len(b.repeats)))
	b.dropRepeats()
}
