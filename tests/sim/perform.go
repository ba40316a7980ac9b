package sim

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"slices"
	"time"

	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
)

// action executes one field of the node's output.
type action func(n *node)

// perform executes an output in the order of its fields.
func (n *node) perform(output replica.Output) {
	n.out = output
	out := &n.out
	if n.w.sabotage != nil {
		n.w.sabotage(out)
	}
	for _, e := range out.Events {
		n.w.check.event(n, e)
	}
	n.actions = n.actions[:0]
	add := func(set bool, a action) {
		if set {
			n.actions = append(n.actions, a)
		}
	}
	add(len(out.Records) > 0, (*node).appendRecords)
	add(len(out.Messages) > 0, func(n *node) { n.w.net.send(n, n.out.Messages) })
	add(len(out.AfterSync) > 0, func(n *node) {
		n.held = append(n.held, heldMessages{sync: n.out.Sync, messages: n.out.AfterSync})
		n.release(0) // the sync may have ended meanwhile
	})
	add(len(out.Replies) > 0, func(n *node) { each(n.out.Replies, n.answer) })
	add(out.Identity != nil, func(n *node) { n.storeIdentity(*n.out.Identity) })
	add(out.Peers != nil, func(n *node) { n.storePeers(n.out.Peers) })
	add(len(out.LogReads) > 0, func(n *node) { each(n.out.LogReads, n.readLog) })
	add(out.Holds != nil || len(n.deletions) > 0, func(n *node) { n.storeHolds(n.out.Holds) })
	add(out.Roll, func(n *node) { n.disk.ask(write{roll: true}) })
	add(out.Snapshot != nil, func(n *node) { n.takeSnapshot(n.out.Snapshot) })
	add(len(out.SnapshotReads) > 0, func(n *node) { each(n.out.SnapshotReads, n.readSnapshot) })
	add(out.SnapshotWrite != nil, func(n *node) { n.writeSnapshot(*n.out.SnapshotWrite) })
	add(out.SnapshotLoad != nil, func(n *node) { n.loadSnapshot() })
	add(out.DropLog != 0, func(n *node) { n.disk.ask(write{drop: n.out.DropLog}) })
	add(out.DropSnapshots != 0, func(n *node) { n.disk.dropSnapshots(n.out.DropSnapshots) })
	add(len(out.Fetches) > 0, func(n *node) { each(n.out.Fetches, n.runJob) })
	add(out.Spill != nil, func(n *node) { n.runJob(n.out.Spill) })
	add(out.Heal != nil, func(n *node) { n.heal(n.out.Heal) })
	add(out.UnsoundSnapshot != 0, func(n *node) { n.put(n.findDamage) })
	add(out.ProbeDisk, (*node).probeDisk)
	add(out.Verify != 0, func(n *node) { n.verify(n.out.Verify) })
	add(out.DiscardQuarantine, (*node).discardQuarantine)
	add(out.DiscardValues != nil, func(n *node) { n.discardValues(n.out.DiscardValues.Slot) })
	add(out.Lost != "", func(n *node) { n.toldLost(n.out.Lost) })
	add(out.Forked != "", func(n *node) { n.toldForked(n.out.Forked) })
	add(out.Retired != "", func(n *node) {
		n.w.mark("changes: former member reads the news in its log")
		n.retire(n.out.Retired)
	})
	add(out.More, func(n *node) { n.put(func(*replica.Replica) {}) })
	n.act(n.actions)
}

// act runs the actions of an output. The process may crash or pause between two of them.
func (n *node) act(actions []action) {
	n.busy = true
	if n.paused > n.w.now {
		n.later(min(n.paused-n.w.now, maxNap), func() { n.act(actions) }) // the end of the faults may end the pause earlier
		return
	}
	for i, a := range actions {
		switch a(n); {
		case n.rep == nil: // the process has ended itself
			return
		case n.suffers(n.w.plan.fatal):
			n.w.mark("crash inside an output")
			n.w.kill(n)
			return
		case n.suffers(n.w.plan.stall):
			n.w.mark("pause")
			n.paused = n.w.now + n.dice.around(4*n.w.plan.replica.ElectionTimeout)
			n.act(actions[i+1:])
			return
		}
	}
	n.busy = false
	if len(n.inbox) > 0 || n.w.plan.asksForTicks && n.alarm <= n.w.now { // the alarm has rung meanwhile, or is not set yet
		n.wake()
	}
}

func each[T any](all []T, do func(T)) {
	for _, v := range all {
		do(v)
	}
}

// answer sends a reply to the client.
func (n *node) answer(r replica.Reply) {
	switch token := r.Token.(type) {
	case func([]byte):
		n.answerCall(r, token)
		return
	case *request:
		if a := token.allow; a != nil && a.Begun != nil {
			token.finishLater(a.Begun)
		} else {
			token.finish(r)
		}
		return
	case *wait:
		token.finish(r)
		return
	case afterRollback:
		if r.Outcome == replica.Done {
			token()
		}
		return
	case nil, finisher, replica.OptionsToken:
		return // the state shows the outcome, or the loop has it
	}
	a := r.Token.(*attempt)
	if n.w.doomed && r.Outcome == replica.Done {
		n.w.fail("member %d answers %v, though a majority has lost its disks", n.id, a.op)
	}
	st := n.rep.Status()
	if m := n.machine(); m.store != nil {
		st.LogTime = m.store.SessionTime(st.LogTime)
	}
	ans := answer{
		outcome: r.Outcome, data: slices.Clone(r.Data), leader: n.leaderIn(&st),
		logTime: st.LogTime, applied: st.Applied,
	}
	if r.Outcome == replica.Done && wrongShard(r.Data) {
		ans = answer{wrong: true, owner: n.w.ownerOf(n.machine().config, a.op.shard())}
	}
	if refusedForRoom(r.Data) {
		ans = answer{outcome: replica.Overloaded}
	}
	n.sendAnswer(a, ans)
}

// storeIdentity creates a new log if necessary, and then replaces IDENTITY.
func (n *node) storeIdentity(id replica.NewIdentity) {
	store := func() {
		was := n.disk.id
		n.disk.store(id.Identity)
		if was.Phase != replica.PhaseMember && n.disk.id.Phase == replica.PhaseMember {
			n.joined = true
			if was.Phase == replica.PhaseRestored {
				n.w.genesis.checkVoter(n)
				n.w.check.restarted(n, n.w.genesis.header.Slot)
			}
			if was.HasLog() {
				n.disk.room = room{cramped: n.disk.room.cramped}
				n.readmitted()
			} else {
				n.w.mark("formed")
			}
		}
		n.put((*replica.Replica).IdentityStored)
	}
	if id.State == nil {
		n.later(n.disk.syncTime(), store)
		return
	}
	n.later(n.disk.syncTime(), func() {
		n.disk.createLog(id.Identity.LogID, id.State)
		n.later(n.disk.syncTime(), store)
	})
}

// storePeers replaces PEERS. Some writes fail.
func (n *node) storePeers(content []byte) {
	n.later(n.disk.syncTime(), func() {
		if n.suffers(n.w.plan.badSave) {
			n.put(func(r *replica.Replica) { r.PeersStored(errDisk) })
			return
		}
		n.disk.peers = content
		n.put(func(r *replica.Replica) { r.PeersStored(nil) })
	})
}

// readLog reads chosen entries for a slow member. The disk may have dropped them meanwhile.
func (n *node) readLog(lr paxos.LogRead) {
	n.w.mark("log read")
	n.later(n.dice.around(15*time.Millisecond), func() {
		entries := must(replica.ChosenEntries(n.disk.records(lr.From, lr.Through), lr.From, lr.Limit))
		if len(entries) == 0 {
			n.w.mark("log read empty")
		}
		n.put(func(r *replica.Replica) { r.LogRead(lr.For, entries) })
	})
}

var errDisk = errors.New("input/output error")

// takeSnapshot writes a snapshot from an image, while the state changes.
func (n *node) takeSnapshot(task *replica.SnapshotTask) {
	w := n.w
	n.later(n.dice.between(0, 20*time.Millisecond), func() {
		if n.suffers(w.plan.badSave) {
			w.mark("snapshot failed")
			n.put(func(r *replica.Replica) { r.SnapshotSaved(replica.SnapshotInfo{}, errDisk) })
			return
		}
		if state, ok := task.Image.(*image).Image.(*kv.Image); ok {
			state.IncludePostings()
			state.KeepStubs()
		}
		file := must(encodeSnapshot(task.Header, task.Image.(*image)))
		if err := n.disk.admit(len(file)); err != nil {
			w.mark("snapshot on a full disk")
			n.put(func(r *replica.Replica) { r.SnapshotSaved(replica.SnapshotInfo{}, err) })
			return
		}
		n.later(n.disk.syncTime(), func() {
			info := n.disk.storeSnapshot(task.Header, file)
			w.mark("snapshot taken")
			n.put(func(r *replica.Replica) { r.SnapshotSaved(info, nil) })
		})
	})
}

// readSnapshot reads a part of a snapshot, often less than requested.
func (n *node) readSnapshot(task replica.SnapshotReadTask) {
	n.later(n.disk.syncTime(), func() {
		limit := task.Limit
		if !n.w.calm {
			limit = min(limit, 1+n.dice.IntN(n.w.plan.piece))
		}
		data, err := n.disk.readSnapshot(task.Slot, task.Offset, limit)
		if n.suffers(n.w.plan.badSave / 4) {
			data, err = nil, errDisk
		}
		if err != nil {
			n.w.mark("transfer failed")
		}
		n.put(func(r *replica.Replica) { r.SnapshotRead(task, data, err) })
	})
}

// writeSnapshot appends a part to a partly received snapshot, or only reports its length.
// It verifies and stores the complete file.
func (n *node) writeSnapshot(task replica.SnapshotWriteTask) {
	n.later(n.disk.syncTime(), func() {
		d := n.disk
		if n.suffers(n.w.plan.badSave / 4) {
			n.w.mark("transfer failed")
			n.put(func(r *replica.Replica) { r.SnapshotWritten(0, nil, errDisk) })
			return
		}
		if err := cmp.Or(n.shortage(), d.admit(len(task.Data))); err != nil {
			n.put(func(r *replica.Replica) { r.SnapshotWritten(0, nil, err) })
			return
		}
		if d.partial.info != task.Snapshot {
			d.partial = partialFile{info: task.Snapshot}
		}
		have := int64(len(d.partial.data))
		switch {
		case len(task.Data) == 0 && have > 0:
			n.w.mark("transfer resumed")
		case len(task.Data) > 0 && task.Offset == have:
			d.partial.data = append(slices.Clip(d.partial.data), task.Data...)
			have = int64(len(d.partial.data))
		}
		if have < task.Snapshot.Size {
			n.w.mark("transfer in pieces")
			n.put(func(r *replica.Replica) { r.SnapshotWritten(have, nil, nil) })
			return
		}
		file := d.partial.data
		d.partial = partialFile{}
		if sha256.Sum256(file) != task.Snapshot.Digest {
			n.w.fail("member %d: the snapshot of slot %d that was received is not the one that was sent", n.id, task.Snapshot.Slot)
		}
		d.values.receive(file)
		loaded := must(decodeSnapshot(n, file))
		d.storeSnapshot(loaded.Header, file)
		n.installed = n.w.now
		d.room.refused = false
		n.bySnap = n.bySnap || n.w.check.names(loaded.Header.State, n)
		n.put(func(r *replica.Replica) {
			if n.inLongCommand() {
				n.w.mark("members: snapshot arrives within a long command")
			}
			n.w.check.installed(n, task.Snapshot.Slot)
			n.received = loaded
			r.SnapshotVerified(loaded.Header)
			if !r.Loading() {
				machineOf(loaded.Machine).DropKeys()
			}
		})
	})
}
