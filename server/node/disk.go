package node

import (
	"errors"
	"io/fs"
	"sync"

	"diskv/kv"
	"diskv/replica"
	"diskv/wal"
)

// diskWorker runs disk tasks one after the other, beside the loop. Before each task it
// asks may whether the node still holds the directory.
type diskWorker struct {
	may   func() bool
	mu    sync.Mutex
	more  sync.Cond
	tasks []func()
	ended bool
	done  chan struct{}
}

func newDiskWorker(may func() bool) *diskWorker {
	w := &diskWorker{may: may, done: make(chan struct{})}
	w.more.L = &w.mu
	go w.run()
	return w
}

func (w *diskWorker) do(task func()) {
	w.mu.Lock()
	w.tasks = append(w.tasks, task)
	w.mu.Unlock()
	w.more.Signal()
}

func (w *diskWorker) run() {
	defer close(w.done)
	for {
		w.mu.Lock()
		for len(w.tasks) == 0 && !w.ended {
			w.more.Wait()
		}
		if w.ended {
			w.mu.Unlock()
			return
		}
		task := w.tasks[0]
		w.tasks[0] = nil // it may hold an image, and with that removed files
		w.tasks = w.tasks[1:]
		w.mu.Unlock()
		if w.may() {
			task()
		}
	}
}

// close ends the worker after its current task.
func (w *diskWorker) close() {
	w.mu.Lock()
	w.ended = true
	w.mu.Unlock()
	w.more.Signal()
	<-w.done
}

// carryOutDisk passes work on the log and the snapshots to the disk workers. Each
// worker keeps the order of its tasks.
func (n *Node) carryOutDisk(out replica.Output) {
	n.noteActivity(len(out.Records) + len(out.Replies))
	n.saveDroppedLibraries()
	if len(out.Fetches) > 0 {
		n.fetchers.add(out.Fetches)
	}
	if job := out.Spill; job != nil {
		n.spiller.do(func() {
			job.Work()
			n.inbox.put(func(r *replica.Replica) { r.JobDone(job) })
		})
	}
	if out.Heal != nil {
		n.heal(*out.Heal)
	}
	if slot := out.UnsoundSnapshot; slot != 0 {
		n.guard.Report(n.guard.Files(), n.dir.UnsoundSnapshot(slot))
	}
	log := n.log // a repair may replace it before a worker runs
	if content := out.Peers; content != nil {
		n.disk.do(func() {
			err := n.dir.StorePeers(content)
			n.inbox.put(func(r *replica.Replica) { r.PeersStored(err) })
		})
	}
	for _, task := range out.LogReads {
		n.readLog(task)
	}
	if holds := out.Holds; holds != nil {
		n.saver.do(func() {
			if err := n.dir.StoreHolds(*holds); err != nil {
				n.logger.Warn(holdsLost, "error", err)
			}
		})
	}
	if out.Roll {
		log.Roll()
	}
	if task := out.Snapshot; task != nil {
		n.saves.Begun = n.stopwatch.now
		n.noteDeletions()
		n.saver.do(func() {
			info, err := n.dir.SaveSnapshot(forRestart(*task), n.ended)
			n.inbox.put(func(r *replica.Replica) {
				n.saves.Count, n.saves.Took = n.saves.Count+1, n.stopwatch.now-n.saves.Begun
				n.saves.Failures++
				if err == nil {
					n.saves.Failures = 0
				}
				r.SnapshotSaved(info, err)
			})
		})
	}
	for _, task := range out.SnapshotReads {
		if again := n.offers.note(task); again {
			_, _ = n.guard.Scrub() // a member with a snapshot has files
		}
		n.disk.do(func() { n.readChunk(task) })
	}
	if out.ProbeDisk {
		n.prober.do(func() {
			err := n.dir.Probe()
			n.inbox.put(func(r *replica.Replica) { r.DiskProbed(err) })
		})
	}
	if out.Verify != 0 {
		n.guard.Verify(out.Verify)
	}
	if out.DiscardQuarantine {
		n.receiver.do(func() { // before the next chunk, which needs the space
			if err := n.dir.DiscardQuarantine(); err != nil {
				n.logger.Warn("the files in quarantine could not be removed: remove them by hand", "error", err)
			}
		})
	}
	if wanted := out.QuarantinedSnapshot; wanted != nil {
		n.searchQuarantine(*wanted)
	}
	if task := out.SnapshotWrite; task != nil {
		n.dir.NoteMemory(n.replica.Machine().Memory())
		n.receiving = true
		n.receiver.do(func() { n.writeChunk(task) })
	} else if n.receiving && !n.replica.Receiving() {
		n.receiving = false
		n.receiver.do(n.dir.StopReceiving)
	}
	if info := out.SnapshotLoad; info != nil {
		n.saver.do(func() { // after a running snapshot, whose image keeps the dropped keys
			loaded, err := n.dir.LoadSnapshot(info.Slot)
			n.inbox.put(func(r *replica.Replica) { r.SnapshotWritten(info.Size, loaded, err) })
		})
	}
	if slot := out.DropLog; slot != 0 {
		n.disk.do(func() {
			if err := log.DropThrough(uint64(slot)); err != nil && !errors.Is(err, wal.ErrClosed) {
				n.logger.Warn("old segments of the log could not be removed; the next snapshot tries again", "error", err)
			}
		})
	}
	if slot := out.DropSnapshots; slot > out.DropLog {
		n.disk.do(func() {
			if err := n.dir.NoteHeld(log, slot); err != nil {
				n.logger.Warn("damage in the log that is kept for an undo or for an absent member may stop the next start", "error", err)
			}
		})
	}
	if slot := out.DropSnapshots; slot != 0 {
		n.saver.do(func() {
			err := n.dir.DropSnapshots(slot)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				n.logger.Warn("old snapshots could not be removed; the next snapshot tries again", "error", err)
			}
		})
	}
}

// readChunk reads a part of a snapshot for a peer, on a disk worker.
func (n *Node) readChunk(task replica.SnapshotReadTask) {
	buffer, data, err := readPooled(func(b []byte) ([]byte, error) { return n.dir.ReadSnapshotInto(b, task) })
	n.inbox.put(func(r *replica.Replica) {
		n.chunks.read(task.For, buffer, data)
		r.SnapshotRead(task, data, err)
	})
}

// writeChunk writes a part of a peer's snapshot, on a disk worker.
func (n *Node) writeChunk(task *replica.SnapshotWriteTask) {
	offset, verified, err := n.dir.ReceiveSnapshot(task)
	n.inbox.put(func(r *replica.Replica) {
		if verified == nil {
			r.SnapshotWritten(offset, nil, err)
		} else {
			r.SnapshotVerified(*verified)
		}
		if verified != nil && !r.Loading() {
			n.dir.SkipLoad()
		}
		if buffer := n.chunks.written(task.Data); buffer != nil {
			buffer.Recycle()
		}
	})
}

// noteActivity tells the disk workers about the foreground work of a round, to which they give way.
func (n *Node) noteActivity(count int) {
	activity := n.dir.Activity()
	activity.Syncing.Store(len(n.syncs) > 0)
	if count > 0 {
		activity.Add(uint64(count))
	} else {
		activity.Commit.Store(uint64(n.leaderCommit))
	}
}

// drained is an image that frees its keys as it writes them.
type drained struct{ *kv.Image }

func (d drained) Records(add func(record []byte) error) error { return d.Drain(add) }

// readOnce returns a task whose image has no further reader.
func readOnce(task replica.SnapshotTask) *replica.SnapshotTask {
	if image, ok := task.Image.(*kv.Image); ok {
		task.Image = drained{image}
	}
	return &task
}

// forRestart is readOnce for the member's own snapshot. Unlike a backup, that has stubs, and the postings of the indexes.
func forRestart(task replica.SnapshotTask) *replica.SnapshotTask {
	if image, ok := task.Image.(*kv.Image); ok {
		image.KeepStubs()
		image.IncludePostings()
	}
	return readOnce(task)
}

const holdsLost = "the state before a mass deletion may not stay for its time: copy the directory if you need that state"

// restoreHolds tells the loaded replica which old files it has to keep.
func (n *Node) restoreHolds() {
	holds, err := n.dir.Holds()
	if err != nil {
		n.logger.Warn(holdsLost, "error", err)
	}
	n.replica.RestoreHolds(holds)
}
