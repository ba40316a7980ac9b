package sim

import (
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/indexdef"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/loop"
	"diskv/shard/master"
)

// A process runs the rounds of package loop, as diskvd does. This file gives them their facts, carries out their
// results, and checks these rules:
//
//   - A leader does not rest while an index has steps to take, or a key has expired.
//   - The reply to FT.DROPINDEX DD leaves a member only when its keys are gone there.
//   - Only a member with less memory than the data needs is stopped for that.
//   - An input that waits for a paused command runs between two commands.
//   - maxmemory enters the log only at a level that takes it.

// roundFacts is what a process keeps between its rounds.
type roundFacts struct {
	measuredAt time.Duration // on the clock of the process
	usedThen   int64         // the memory of the state at that measurement
	restsSince time.Duration // on the same clock; see checkRest
	rests      int           // rounds since then
}

func (n *node) loopConfig() loop.Config {
	c := loop.Config{Mover: n.w.mover, Tick: n.w.plan.tick}
	if n.w.service == paxos.ServiceShardmaster {
		c.Masters = func(r *replica.Replica) *master.Machine { return machineOf(r.Machine()).masters }
	} else {
		c.Store = func(r *replica.Replica) *kv.Store { return machineOf(r.Machine()).store }
	}
	if n.w.slipsOptions() {
		flags := n.flags()
		c.Flags = func(paxos.Service) groupopt.Flags { return flags }
	}
	return c
}

// beginRound passes the facts, and the inputs that diskvd has without any client.
func (n *node) beginRound(now replica.Time, resources replica.Resources) {
	w := n.w
	facts := loop.Facts{WaiterBytes: 1 << 20, ClientsPaused: n.clientsPaused(), CopyLimit: n.copyLimit()}
	if _, low := n.loop.LowDisk(); low || w.now < w.lowDisksUntil || w.scene != nil && w.scene.lowDisks {
		facts.LowDiskError = lowDiskError
	}
	n.loop.Begin(now, facts)
	if now.Mono >= n.round.measuredAt+w.plan.replica.Heartbeat {
		n.round.measuredAt = now.Mono
		n.round.usedThen = n.machine().Memory()
		n.loop.Measured(int64(resources.FreeDisk), leastDisk)
		n.checkHandover()
	}
	if w.service == paxos.ServiceSharded {
		// The simulated cluster holds no group back, so their levels differ more often than in diskvd.
		n.rep.LimitLevel(0)
		n.loop.SetClusterLevel(max(w.masters.level, release.Floor))
	}
	if n.rep.Paused() && n.suffers(0.1) {
		n.loop.BetweenCommands(n.afterPause)
	}
}

// checkHandover follows a measurement. A leader refuses no write while it hands over for its disk.
func (n *node) checkHandover() {
	if !n.loop.Dispatcher().HandOver {
		return
	}
	n.w.mark("members: leader with a low disk refuses nothing")
	if _, low := n.loop.LowDisk(); low {
		n.w.fail("leader %v refuses writes while it hands over", n)
	}
}

// clientsPaused reports whether CLIENT PAUSE is in force.
func (n *node) clientsPaused() bool { return n.w.scene != nil && n.w.now < n.w.scene.pausedUntil }

func (n *node) afterPause(r *replica.Replica) {
	if r.Paused() {
		n.w.fail("member %v runs an input within the command that it should wait for", n)
	}
	n.w.mark("input waits for a paused command")
}

// finisher is a token of the loop or of its dispatcher.
type finisher interface{ Finish(replica.Reply) }

// followOutput lets the loop follow an output, and gives its tokens their replies.
func (n *node) followOutput(out *replica.Output) {
	if slices.ContainsFunc(out.Replies, announcesSteps) {
		n.w.mark("members: reply of a drop held")
	}
	n.loop.Follow(out)
	out.Replies = splitRuns(out.Replies)
	for _, r := range out.Replies {
		if announcesSteps(r) {
			n.w.fail("member %v gives a client the reply %q", n, r.Data)
		}
		if _, blocked := r.Token.(kv.WaitingClient); blocked {
			n.w.mark("members: dispatcher attempts a blocked command")
		}
		if token, ok := r.Token.(finisher); ok {
			token.Finish(r)
		}
	}
}

func announcesSteps(r replica.Reply) bool {
	_, dropping := indexdef.ParseDropping(r.Data)
	return dropping
}

// droppedAll checks the reply to a command whose logged reply announces steps. It returns false for any other command.
func (c *checker) droppedAll(q *request, reply []byte) bool {
	slot, dropping := indexdef.ParseDropping([]byte(q.op.outcome))
	if !dropping {
		return false
	}
	if string(reply) != "+OK\r\n" || q.at.machine().store.DroppingSince(slot) {
		c.w.fail("member %v answers %v with %q, and has not deleted its keys", q.at, q.op, reply)
	}
	c.w.mark("members: reply of a drop released")
	return true
}

// endRound ends a round, and carries out its results. It returns false if the process has ended.
func (n *node) endRound(now time.Duration) bool {
	w := n.w
	next := n.loop.End()
	if next.Outgrown {
		n.stopOutgrown()
		return false
	}
	n.setAlarm(now, next.At)
	if next.Again {
		n.put(func(*replica.Replica) {})
	}
	for _, req := range next.Requests {
		n.carry(req)
	}
	for _, e := range next.Events {
		w.check.event(n, e)
		if strings.HasSuffix(e.Text, "more disk space") {
			w.mark("members: leader with a low disk hands over")
		}
	}
	n.checkRest(now)
	return true
}

func (n *node) stopOutgrown() {
	limit, used := n.measure().MemoryLimit, n.round.usedThen
	if limit == 0 || used <= int64(limit/2) {
		n.w.fail("member %v stops with %d bytes of data and --max-memory %d", n, used, limit)
	}
	n.w.mark("members: outgrown member stops")
	n.w.kill(n)
}

// hasUpkeep reports whether the next batch would take a step of an index, or remove an expired key.
func (n *node) hasUpkeep() bool {
	store := n.machine().store
	if store == nil || n.rep.Paused() {
		return false
	}
	clock, _ := n.rep.LeaderTime()
	at, expires := store.NextExpiry()
	return store.IndexStepDue() || expires && at <= clock
}

// checkRest fails the run if a leader has had upkeep and no batch for many rounds, and for a long time.
func (n *node) checkRest(now time.Duration) {
	const patientRounds = 10
	changesVoters := func() bool { return n.rep.Status().Last > n.rep.Applied() } // no batch may follow before that is chosen
	if !n.rep.LeadsIdly() || n.clientsPaused() || !n.hasUpkeep() || changesVoters() {
		n.round.rests = 0
		return
	}
	if n.round.rests == 0 {
		n.round.restsSince = now
	}
	n.round.rests++
	if rested := now - n.round.restsSince; n.round.rests > patientRounds && rested > 3*n.opts.ElectionTimeout {
		n.w.fail("leader %v has left its upkeep undone for %v", n, rested)
	}
}
