package pipeline

import (
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/settle"
	"diskv/internal/state/idlewrite"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
)

// Replies writes the replies of one client, in its version of the protocol.
type Replies struct {
	client
	log *recorder

	forecast     idlewrite.Forecast
	unrecorded   uint64 // the last round in which a trial has answered an operation that later writes follow
	early        earlyReplies
	mute         mute
	droppedError bool          // the running handler has failed without a reply
	waited       time.Duration // by the running handler, in Await
	stop         stop
	step         streamedStep
	capturing    bool // the current reply is not for the client, or not in its final form

	wrote     paxos.Slot // slot of the latest write that was executed here
	ordered   paxos.Slot // the same at the latest message for the other members
	wroteAway bool       // another member has executed writes of this connection
	ahead     bool       // this member may not have applied them yet
}

// Reply appends a RESP3 reply, converted to the client's protocol version.
func (w *Replies) Reply(resp3 []byte) {
	if command.IsError(resp3) {
		resp3 = w.takeError(resp3)
	}
	if w.drops() {
		return
	}
	if w.session.State.RESP3 {
		w.out.Append(resp3)
	} else {
		w.out.AppendRESP2(resp3)
	}
}

// takeError lets an error have its effects on the connection, and returns it as the client gets it.
func (w *Replies) takeError(reply []byte) []byte {
	w.stop.note(reply)
	if isFinal := !w.capturing || w.step.answersExec; isFinal {
		w.endIfMuted(reply)
		reply = w.stop.errorBehindWrites(reply)
	}
	w.member.Traffic.CountError(reply[1:])
	w.droppedError = w.drops()
	return reply
}

// Fail appends an error, whose text begins with its code.
func (w *Replies) Fail(text string) { w.Reply(resp.AppendError(nil, text)) }

// failRequest is Fail for the reply to a request.
func (w *Replies) failRequest(req *command.Request, text string) {
	reply := resp.AppendError(nil, text)
	w.Reply(reply)
	w.stop.noteRequest(req, reply)
}

// refuse answers a request that was not executed, and counts it.
func (w *Replies) refuse(req *command.Request, refusal string) {
	req.Stats.Reject()
	w.failRequest(req, refusal)
}

// Raw appends bytes that need no conversion.
func (w *Replies) Raw(b []byte) {
	if !w.drops() {
		w.out.Append(b)
	}
}

// Bulk appends a string, and copies it only once.
func (w *Replies) Bulk(b []byte) {
	if !w.drops() {
		w.out.AppendBulk(b)
	}
}

// Spare is [conn.Output.Spare] for the next Raw.
func (w *Replies) Spare() []byte { return w.out.Spare() }

// KeepBuffer is [conn.Output.Keep].
func (w *Replies) KeepBuffer(bytes int) { w.out.Keep(bytes) }

// Nothing appends the null or the error that stands in place of an array.
func (w *Replies) Nothing(v resp.Value) {
	if v.Kind == resp.KindNull && !w.session.State.RESP3 {
		w.Raw(replyNullArray)
		return
	}
	w.Reply(resp.AppendValue(nil, v))
}

// begin precedes the reply to a request of the batch. All earlier requests have theirs.
func (w *Replies) begin(req *request) {
	w.mute.silent = req.Silent
	if req.follows != 0 && !w.withinReply() {
		w.out.TakePushesBefore(req.follows)
	}
	w.writeEarly(req.Behind, req.ranAt)
}

// resume returns to the current command after the replies of a batch.
func (w *Replies) resume(current mute) { w.mute = current }

// complete appends the reply of a request, and counts the request. Pollers call it, so it
// must not block.
func (w *Replies) complete(req *request, now time.Duration) {
	w.noteIdle(req)
	w.noteRefusal(req)
	if req.Step && command.IsError(req.reply) && !w.session.Migrating {
		req.reply = resp.AppendError(nil, refusalFor(req, command.ErrorText(req.reply)))
	}
	size := len(req.reply)
	if !req.adopted {
		start := w.out.Len()
		w.replyTo(req)
		size = w.out.Len() - start
	}
	failed := command.IsError(req.reply)
	if failed {
		w.stop.noteRequest(&req.Request, req.reply)
	}
	w.count(req, now, size, failed)
	if req.Write {
		w.wrote = max(w.wrote, req.slot)
	}
	if req.Write && !invitesRetry(req.reply) {
		w.noteWrite(req)
	}
	req.reply, req.adopted = nil, false
}

// noteWrite follows the reply to a write that may have run. The steps of other handlers than EXEC are safe to repeat.
func (w *Replies) noteWrite(req *request) {
	if !w.capturing || req.Spec == command.Transaction {
		w.stop.wroteIn = w.conn.In.Pipeline()
	}
}

// replyTo appends the reply of a request in the shape of the client's protocol. It copies a large one only once.
func (w *Replies) replyTo(req *request) {
	if w.session.State.RESP3 {
		w.Reply(req.reply)
		return
	}
	if len(req.reply) >= conn.FlushBytes && !w.drops() && !command.IsError(req.reply) {
		if converter := req.Converter(); converter.Shape != 0 {
			w.out.AppendConverted(&converter, req.reply)
			return
		}
	}
	w.Reply(req.Reshape(req.reply))
}

// count adds an answered request to the statistics and the logs of commands. These show no frame
// of DISKV.ONCE, because the id of a session is a secret.
func (w *Replies) count(req *request, now time.Duration, replyBytes int, failed bool) {
	req.Stats.Done(now-req.Begun, failed)
	if req.Untraced {
		w.log.traceAnswered(req)
	}
	if req.Step {
		req.Stats.Step()
	}
	if req.Spec == command.Users { // an ACL command has its own entries, without hashes
		return
	}
	late := w.log.recordLatency(now - req.Begun)
	if late && w.log.hasOwnEntry(req) {
		w.log.logLate(req, now)
	}
	switch large := &w.member.Metrics.LargeReplies; {
	case w.capturing || w.session.Migrating: // a step of a handler, which counts itself
	case req.Spec != command.Transaction:
		w.session.Answered.Add(1)
		w.log.logSizes(req.Command.Args, replyBytes, func() [][]byte { return kv.WithoutSecrets(req.Command.Args) })
	case large.WantsSize(replyBytes):
		large.AddSized(command.Args("EXEC"), replyBytes, w.session.Addr, w.session.State.Name)
	}
}

// Written returns a slot that covers all writes of the connection. The slots of
// forwarded writes are unknown, but every later leader has them in its log. So are those that a proxy's client has made on an earlier relay.
func (w *Replies) Written(s *replica.Status) paxos.Slot {
	if w.wroteAway || w.wrote == 0 && w.session.Relay {
		return max(w.wrote, s.Last, 1)
	}
	return max(w.wrote, 1)
}

// flush sends the finished replies, and then the queued messages unless they would split the reply to EXEC.
func (w *Replies) flush() bool {
	if w.session.InExec {
		w.out.LockWriter()
		return w.out.Send()
	}
	return w.out.Flush()
}

// adopt gives the output a very large reply without a copy, if the client gets it as it is. A full member has no memory for
// that copy while its next script runs. [Replies.complete] and [Replies.flushIfLarge] must follow.
func (w *Replies) adopt(req *request) bool {
	if len(req.reply) < maxReplies || req.step.Action != settle.Answer || command.IsError(req.reply) || w.capturing || w.drops() || w.session.InExec {
		return false
	}
	converter := req.Converter()
	shaped := converter.Shape != 0 || slices.ContainsFunc(converter.Inner, func(s resp.Shape) bool { return s != 0 })
	if !w.session.State.RESP3 && (shaped || !resp.IsPlain(req.reply)) {
		return false
	}
	return w.out.Adopt(req.reply)
}

// expect prepares for a reply, and for as many of the later bytes as will leave with it.
func (w *Replies) expect(reply, later int) {
	if w.out.Staged() > 0 { // this one will probably move to the spool by itself
		w.out.Expect(reply)
		return
	}
	w.out.Grow(reply, max(min(later, maxReplies-w.out.Len()), 0))
}

// flushIfLarge sends the finished replies if they are large. More replies of the same batch
// may follow, so nobody else may send yet.
func (w *Replies) flushIfLarge() {
	if w.out.Len() < conn.FlushBytes || w.capturing {
		return
	}
	staged := w.out.StageOwed()
	if !staged && (w.out.Len() >= maxReplies || !w.out.FitsReads(0)) {
		w.send()
	}
}

// replyPatience is the time for which finished replies wait for the later slots of their pipeline.
const replyPatience = 10 * time.Millisecond

// sendOverdue follows the replies to a part of a batch. It sends them if they are staged, or have waited long.
func (w *Replies) sendOverdue() {
	if w.capturing {
		return
	}
	waited := w.out.TimeWait(w.member.Node.Uptime())
	if w.out.Staged() > 0 || waited >= replyPatience && !w.session.InExec {
		w.send()
	}
}

// maxStaged is the size of a client's staged replies at which the next long read waits for it.
const maxStaged = 64 << 20

// flushStaged follows a long reply that may be staged. It sends that reply, unless the later replies would take scarce memory meanwhile.
func (w *Replies) flushStaged() {
	if w.out.Mark() < conn.FlushBytes || w.capturing {
		return
	}
	staged := w.out.StageOwed()
	if !staged || w.out.Staged() >= maxStaged {
		w.send()
	}
}

// send sends the finished replies, and ends the connection after an error.
func (w *Replies) send() {
	sent := w.out.Send()
	if !sent {
		w.conn.Quit()
	}
}

// letPushesPass is [conn.Output.LetPushesPass], unless a handler still needs the finished replies.
func (w *Replies) letPushesPass() {
	if w.session.InExec || w.out.Len() > 0 && w.capturing {
		return
	}
	w.out.LetPushesPass()
}

// Await polls done until it returns true, the timeout passes, or the client or the
// node is gone. A timeout of zero means no limit.
func (w *Replies) Await(timeout time.Duration, done func() bool) {
	w.await(timeout, done, true)
}

// AwaitWork is Await for a command that does not block in Redis. It also completes for a client that has
// closed its sending side.
func (w *Replies) AwaitWork(timeout time.Duration, done func() bool) {
	w.await(timeout, done, false)
}

func (w *Replies) await(timeout time.Duration, done func() bool, endsWithInput bool) {
	const often, seldom = time.Millisecond, 20 * time.Millisecond
	if !w.session.InExec {
		if !w.flush() { // the client may be waiting for earlier replies
			w.conn.Quit()
			return
		}
	}
	w.setBlocked(true)
	defer w.setBlocked(false)
	begun, every := time.Now(), often
	defer func() { w.waited += time.Since(begun) }()
	var gone chan struct{} // nil during a short wait
	for !done() && !w.member.Pool.Stopping() && !w.killed() {
		left := every
		if timeout > 0 {
			left = min(every, timeout-time.Since(begun))
			if left <= 0 {
				return
			}
		}
		select {
		case <-time.After(left):
		case <-gone:
			return
		case <-w.member.Node.Done():
			return
		}
		every = min(every+every/4, seldom)
		if endsWithInput && every == seldom && gone == nil {
			gone = make(chan struct{})
			defer w.conn.In.WatchEndOrThrottle(func() { close(gone) })()
		}
	}
}

// setBlocked shows the start or the end of a wait in INFO and CLIENT LIST.
func (w *Replies) setBlocked(blocked bool) {
	w.session.State.Blocked = blocked
	w.session.Show()
	w.conn.In.SetWaiting(blocked)
	if w.fromOwnGroup() {
		return // the client's own member counts it
	}
	if blocked {
		w.member.blocked.Add(1)
	} else {
		w.member.blocked.Add(-1)
	}
}
