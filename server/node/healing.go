package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"diskv/datadir"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/guard"
	"diskv/wal"
)

// This file connects the three parts of a repair. Package guard finds the damage, the replica stops voting and
// describes the new files, and [datadir.Healing] writes them.

// removalTime is the pause before a repair creates files. If somebody is removing the whole directory, the member
// must stop, and not fill it again.
const removalTime = 50 * time.Millisecond

// Guard returns the guard of the member's files.
func (n *Node) Guard() *guard.Guard { return n.guard }

// useLog makes a log the member's own. Only the loop calls it after the start.
func (n *Node) useLog(log *wal.Log) {
	n.log = log
	n.guard.Watch(n.dir.Watch(log))
	if err := log.Err(); err != nil { // logFailed has ignored it during the repair
		n.logFailed(err)
	}
}

// SecureFiles checks the files before a clean stop, and repairs them. The node fails if they stay damaged.
func (n *Node) SecureFiles() {
	err := n.guard.Secure(n.running)
	if err != nil && !errors.Is(err, context.Canceled) {
		n.Fail(err)
	}
}

// beginHealing takes a finding of the guard. It does not block.
func (n *Node) beginHealing(damage *datadir.Damage) {
	replaceAll := func(r *replica.Replica) { n.stopVoting(r, damage) }
	if !n.dir.HoldsNoVote(damage.File) {
		n.inbox.put(replaceAll)
		return
	}
	n.disk.do(func() {
		time.Sleep(removalTime)
		if err := n.dir.RestoreSmallFiles(damage); err != nil {
			n.inbox.put(replaceAll) // that repeats its attempts, and reports their errors
			return
		}
		n.inbox.put(func(*replica.Replica) { n.useLog(n.log) })
	})
}

// stopVoting gives up the log, until heal has replaced it.
func (n *Node) stopVoting(r *replica.Replica, damage *datadir.Damage) {
	healing := n.dir.Heal(n.log, damage)
	n.healing = healing
	n.syncs = nil
	n.votes.drop()
	r.FilesDamaged()
	if damage.Missing() {
		n.saver.do(func() { time.Sleep(removalTime) })
		n.disk.do(func() { time.Sleep(removalTime) })
	}
	// The saver may be busy for minutes. Write seals again after an error, and reports it.
	n.disk.do(func() { _ = healing.Seal() })
}

// heal passes an attempt to the saver.
func (n *Node) heal(task replica.HealTask) {
	healing := n.healing
	n.saver.do(func() {
		if task.Snapshot != nil {
			task.Snapshot = forRestart(*task.Snapshot)
		}
		info, log, failure := healing.Write(&task, n.ended)
		if failure != nil {
			n.inbox.put(func(r *replica.Replica) {
				r.Healed(info, failure)
				n.guard.RepairFailed(failure)
			})
			return
		}
		adopted := false
		_ = n.Do(func(r *replica.Replica) {
			adopted = true
			n.healing = nil
			n.useLog(log)
			r.Healed(info, nil)
		})
		if quarantine, err := healing.Tidy(); err != nil {
			n.logger.Warn("the replaced files could not be cleared away; the next start or snapshot removes them", "error", err)
		} else {
			n.logger.Info("the remains of the damaged files are in quarantine", "dir", quarantine)
		}
		if !adopted {
			_ = log.Close() // the loop has ended, and all records are durable
		}
	})
}

// logFailed ends the node after a failed write, unless the log is being replaced or has only lost its files.
func (n *Node) logFailed(err error) {
	files := n.guard.Files()
	damage := datadir.DamageOf(err)
	switch {
	case files == nil && n.guard.Status().Findings > 0:
	case files != nil && damage != nil && damage.Missing():
		n.guard.Report(files, damage)
	default:
		n.Fail(fmt.Errorf("log: %w", err))
	}
}

// readLog reads entries for a lagging member. Damage starts a repair, after which that member gets the new snapshot.
func (n *Node) readLog(task paxos.LogRead) {
	log, files := n.log, n.guard.Files()
	n.disk.do(func() {
		entries, err := readChosen(log, task)
		if damage := datadir.DamageOf(err); damage != nil {
			n.guard.Report(files, damage)
		} else if err != nil && !errors.Is(err, wal.ErrClosed) {
			n.Fail(fmt.Errorf("log: %w", err))
		}
		n.inbox.put(func(r *replica.Replica) { r.LogRead(task.For, entries) })
	})
}

// offers has the slot of the snapshot that each member has last read from its first byte.
type offers [paxos.MaxReplicas]paxos.Slot

// note records a read, and reports whether a member begins the same file again. It has then probably found
// a wrong checksum, and would do so until the next regular scrub.
func (o *offers) note(task replica.SnapshotReadTask) (again bool) {
	if task.Offset != 0 {
		return false
	}
	again = o[task.For] == task.Slot
	o[task.For] = task.Slot
	return again
}
