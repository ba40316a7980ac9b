package node

import (
	"cmp"
	"fmt"
	"runtime"
	"sync"
	"time"

	"diskv/replica"
)

// Request is the token of a proposal or a query whose sender waits for the outcome.
type Request interface {
	// Finish runs on the loop, and must not block.
	Finish(replica.Reply)
}

// Hooks are the work of the packages above the node in each round of the loop, in order.
// None may block or be nil, and all must heed [replica.Replica.Paused]. now is the [Node.Uptime].
type Hooks struct {
	BeforeInputs func(r *replica.Replica)
	BeforeOutput func(r *replica.Replica, now time.Duration)
	// BeforeSend runs before a message or a reply can reveal the new state.
	BeforeSend  func(r *replica.Replica)
	Decided     func(batches []replica.Decided, now time.Duration)
	AfterOutput func(r *replica.Replica, now time.Duration)
}

// loop runs the rounds that no guest runs; see [Node.Run]. It returns after the last round of all.
func (n *Node) loop() {
	defer close(n.ended)
	var ringing sync.WaitGroup
	defer ringing.Wait()
	defer n.alarm.timer.close()
	n.replica.Start(n.now())
	defer n.replica.Close()
	defer n.inbox.close()
	n.carryOut(n.replica.Output())
	n.setAlarm()
	n.inbox.admitGuests()
	ringing.Go(n.ring)
	for n.failure.Load() == nil {
		select {
		case <-n.running.Done():
			return
		case <-n.inbox.wake:
			if inputs := n.inbox.take(); inputs != nil {
				n.runRound(inputs)
			}
		}
	}
}

// runRound runs a round that the inbox has begun, and then the task of [Node.AfterRound].
func (n *Node) runRound(inputs []Input) {
	if n.failure.Load() == nil {
		n.round(inputs)
	}
	task := n.afterRound
	n.afterRound = nil
	n.inbox.release(inputs)
	if task != nil {
		task()
	}
}

// AfterRound offers a short task to the goroutine of this round, which runs it beside later rounds
// and before the end of the loop. That saves waking another one. The task must not block. Each
// round accepts one task. Only the loop may call AfterRound.
func (n *Node) AfterRound(task func()) (accepted bool) {
	if n.afterRound != nil {
		return false
	}
	n.afterRound = task
	return true
}

// round passes inputs to the replica, and carries out its output.
func (n *Node) round(inputs []Input) {
	now := n.now()
	n.stopwatch.beginWork(now.Mono)
	if n.suspends.happened(now) {
		n.replica.Suspended()
	}
	n.rules.Begin(now, n.factsAt(now.Mono))
	n.followReserve(n.replica, now.Mono)
	n.followHeadroom(n.replica)
	n.followMajority(n.replica)
	n.hooks.BeforeInputs(n.replica)
	n.followPause()
	for _, in := range inputs {
		in(n.replica)
	}
	n.hooks.BeforeOutput(n.replica, now.Mono)
	n.carryOut(n.rules.Output())
	if n.failure.Load() != nil {
		return // BeforeSend may not have run, and nothing may leave the node
	}
	n.carryOutNext(n.rules.End())
	if n.failure.Load() != nil {
		return
	}
	n.hooks.AfterOutput(n.replica, now.Mono)
	if w := n.archiving.writer.Load(); w != nil {
		w.Follow(n.replica)
	}
	for _, done := range n.seen {
		close(done)
	}
	n.seen = n.seen[:0]
	n.setAlarm()
}

// now reads both clocks.
func (n *Node) now() replica.Time {
	t := time.Now()
	return replica.Time{Mono: t.Sub(n.started), Wall: t.UnixNano()}
}

// carryOut executes the replica's output, or passes it to a worker. Nothing leaves the
// node after a disk failure.
func (n *Node) carryOut(out replica.Output) {
	if out.Outdated != nil {
		n.Fail(out.Outdated)
		return
	}
	if len(out.Records) > 0 {
		index, bytes := n.appendRecords(out.Records)
		n.syncs = append(n.syncs, pendingSync{index: index, sync: out.Sync, slots: slotsOf(out.Records), bytes: bytes, begun: n.stopwatch.now})
	}
	if n.failure.Load() != nil {
		return
	}
	n.followMembers()
	n.followOptions()
	n.steps.follow(n.replica, n.Shared())
	n.hooks.BeforeSend(n.replica)
	n.rules.Follow(&out)
	n.sendAll(out.Messages)
	n.transport.Dispatch()
	if len(out.AfterSync) > 0 {
		n.votes.hold(out.AfterSync, out.Sync, n.syncs)
	}
	n.stopwatch.endWork(n.Uptime())
	for _, reply := range out.Replies {
		if req, ok := reply.Token.(Request); ok {
			req.Finish(reply)
		}
	}
	n.replica.Recycle(out.Replies)
	if len(out.Decided) > 0 {
		n.hooks.Decided(out.Decided, n.stopwatch.now)
	}
	if out.More {
		n.Post(nextTurn(&out))
	}
	if out.Identity != nil {
		n.storeIdentity(out.Identity)
	}
	n.carryOutDisk(out)
	n.notePlace()
	if out.Retired != "" {
		n.retire(out.Retired)
	}
	if out.Forked != "" {
		n.Fail(forked(out.Forked))
	}
	if newest := out.DiscardValues; newest != nil {
		n.Fail(valuesDiscard(newest.Slot))
	}
	if out.Lost != "" {
		n.Fail(&LostDiskError{out.Lost})
	}
	n.logEvents(out.Events)
}

// nextTurn returns the input with which the next turn begins at once. The writer of the log goes first if it has got records. On busy
// cores it would otherwise begin their fsync only after that turn.
func nextTurn(out *replica.Output) Input {
	if len(out.Records) > 0 {
		return func(*replica.Replica) { runtime.Gosched() }
	}
	return func(*replica.Replica) {}
}

func (n *Node) logEvents(events []replica.Event) {
	for _, ev := range events {
		if ev.Warn {
			if ev.Waiting {
				ev.Text = cmp.Or(n.overlooked(), ev.Text)
			}
			n.logger.Warn(ev.Text, ev.Attrs...)
		} else {
			n.logger.Info(ev.Text, ev.Attrs...)
		}
	}
}

// storeIdentity durably makes this replica a member, or a voter again.
func (n *Node) storeIdentity(id *replica.NewIdentity) {
	log, err := n.dir.Join(id)
	if log != nil {
		n.useLog(log)
	}
	if err != nil {
		n.Fail(fmt.Errorf("become a member: %w", err))
		return
	}
	n.inbox.put((*replica.Replica).IdentityStored)
}
