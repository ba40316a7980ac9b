package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"diskv/datadir/internal/transfer"
	"diskv/internal/sys/iolock"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
)

// A received snapshot is read back from the disk before it counts. If the memory allows, that read also builds the new state,
// while later chunks still arrive. The state then waits here, and nobody sees it before the replica asks for the load.
// Otherwise the read only verifies, and the load reads the file again after the replica has dropped its old state.

// negligibleShare is the divisor of the data limit that gives the size of a state beside which any other one fits.
const negligibleShare = 32

// receiving is the snapshot that arrives from a peer.
type receiving struct {
	mu       iolock.Mutex // held during the write of a chunk, and during a sweep of the value files
	file     *transfer.Incoming
	sweepDue atomic.Bool             // see FreeUnread
	loaded   *replica.LoadedSnapshot // by the read-back of file, which may write it until file has finished or is closed

	// The last offer that did not fit, and the bytes that it needs. The leader repeats it each second.
	refused transfer.Offer
	needed  int64
}

// close interrupts a transfer. A later one may continue it.
func (rc *receiving) close() {
	if rc.file != nil {
		rc.file.Close()
		rc.file = nil
	}
	discardState(rc.loaded)
	rc.loaded = nil
}

// StopReceiving frees the memory of a transfer that the replica has given up. A later one may continue with its files.
func (d *Dir) StopReceiving() {
	d.receiving.mu.Lock()
	defer d.receiving.mu.Unlock()
	d.receiving.close()
}

// NoteMemory takes the size of the replica's state in bytes. It decides whether the next received snapshot loads beside that state.
func (d *Dir) NoteMemory(bytes int64) { d.stateMemory.Store(bytes) }

// earlyBounds returns the bounds of a load beside the present state, for a snapshot of some size. That load writes no
// value file: it would take the space of the remaining chunks, and each interruption would leave garbage.
func (d *Dir) earlyBounds(size int64) (_ kv.RestoreBounds, fits bool) {
	present, limit := d.stateMemory.Load(), d.o.DataLimit
	if limit == 0 || present <= limit/negligibleShare {
		return kv.RestoreBounds{NoFiles: true}, true
	}
	spare := limit/2 - present // the image of a running snapshot may keep as much again
	return kv.RestoreBounds{Memory: spare, NoFiles: true}, spare >= size
}

// WriteSnapshot is [Dir.ReceiveSnapshot], and [Dir.LoadSnapshot] after the last chunk.
func (d *Dir) WriteSnapshot(task *replica.SnapshotWriteTask) (int64, *replica.LoadedSnapshot, error) {
	offset, verified, err := d.ReceiveSnapshot(task)
	if verified == nil {
		return offset, nil, err
	}
	loaded, err := d.LoadSnapshot(task.Snapshot.Slot)
	return offset, loaded, err
}

// ReceiveSnapshot adds a chunk to an incoming snapshot, and returns the offset of the next
// one. After the last chunk it waits until the snapshot is durable and verified, and returns its header.
// [Dir.LoadSnapshot] or [Dir.SkipLoad] must follow then. Only one goroutine may call it.
func (d *Dir) ReceiveSnapshot(task *replica.SnapshotWriteTask) (offset int64, verified *replica.SnapshotHeader, err error) {
	d.receiving.mu.Lock()
	defer d.receiving.mu.Unlock()
	offset, verified, err = d.receiveSnapshot(task)
	if err == nil {
		if d.reserve.isLent() {
			d.reserve.extendLoan()
		}
		return offset, verified, nil
	}
	if rc := &d.receiving; rc.file != nil && errors.Is(err, syscall.ENOSPC) {
		rc.refused = rc.file.Offer()
		rc.needed = rc.file.Missing()
		err = cmp.Or(d.checkRoomForCopy(rc.needed), err)
	}
	d.receiving.close()
	return 0, nil, fmt.Errorf("receive snapshot: %w", err)
}

func (d *Dir) receiveSnapshot(task *replica.SnapshotWriteTask) (int64, *replica.SnapshotHeader, error) {
	s, rc := task.Snapshot, &d.receiving
	offer := transfer.Offer{Slot: uint64(s.Slot), Digest: s.Digest, Size: s.Size}
	if rc.file == nil || rc.file.Offer() != offer {
		if err := d.beginReceiving(offer); err != nil {
			return 0, nil, err
		}
	}
	if len(task.Data) > 0 {
		rc.file.WriteThrough(task.Paced)
		if err := rc.file.Write(task.Offset, task.Data); err != nil {
			return 0, nil, err
		}
	}
	if rc.file.Offset() < s.Size {
		return rc.file.Offset(), nil, nil
	}
	header, err := d.finishReceiving()
	return s.Size, header, err
}

func (d *Dir) beginReceiving(offer transfer.Offer) error {
	rc := &d.receiving
	rc.close()
	d.SkipLoad()
	if offer == rc.refused {
		if err := d.checkRoomForCopy(rc.needed); err != nil {
			return err
		}
	}
	file, err := transfer.Receive(d.values.Disk, offer, d.values.sweep)
	if err != nil {
		return err
	}
	file.LoadWith(func(rd *snapshot.Reader) { rc.loaded = d.loadEarly(rd) })
	rc.file = file
	return nil
}

// loadEarly returns the state in a snapshot that is being read back, or nil. The read-back reports a damaged file, and
// [Dir.LoadSnapshot] meets any other error again.
func (d *Dir) loadEarly(rd *snapshot.Reader) *replica.LoadedSnapshot {
	bounds, fits := d.earlyBounds(rd.Info().Size)
	if h := rd.Header(); !fits || h.Cluster != d.Cluster() || h.Group != d.o.Group {
		return nil
	}
	step := d.loadPacer(d.newest.arriving.Load)
	loaded, _ := d.values.workspace.load(rd, d.Identity().Service, d.o.Group, bounds, func([]byte) { step() })
	return loaded
}

func (d *Dir) finishReceiving() (*replica.SnapshotHeader, error) {
	rc := &d.receiving
	d.newest.arriving.Store(true)
	defer d.newest.arriving.Store(false)
	info, err := rc.file.Finish()
	if err != nil {
		return nil, err
	}
	defer rc.close()
	if info.Header.Cluster != d.Cluster() || info.Header.Group != d.o.Group {
		return nil, fmt.Errorf("%s belongs to another group", info.Path)
	}
	d.noteSnapshot(info, rc.file.Files())
	d.received.Store(rc.loaded)
	rc.loaded = nil
	return new(ReplicaHeader(info.Header)), nil
}

// LoadSnapshot returns the state in a received snapshot.
func (d *Dir) LoadSnapshot(slot paxos.Slot) (*replica.LoadedSnapshot, error) {
	defer d.values.Settle() // the former state is dropped, and its last snapshot has ended
	loaded := d.received.Swap(nil)
	if loaded != nil && loaded.Header.Slot == slot {
		return loaded, nil
	}
	discardState(loaded)
	step := d.loadPacer(func() bool { return true })
	return d.values.workspace.readSnapshot(d.fs, d.Identity().Service, d.o.Group, snapshot.Path(d.snapshotPath(), uint64(slot)), func([]byte) { step() })
}

// SkipLoad frees the state of a received snapshot that the replica does not need. It does not wait.
func (d *Dir) SkipLoad() { discardState(d.received.Swap(nil)) }

// discardState lets go of the value files of a state that nobody has used. The state may be nil.
func discardState(loaded *replica.LoadedSnapshot) {
	if loaded == nil {
		return
	}
	if s, ok := loaded.Machine.(Store); ok {
		s.DropKeys()
	}
}

// pacedLoad is the time for which the load of a received snapshot gives way to a busy group, whose
// voters may need the same processors. It is well below the time for which the leader waits.
const pacedLoad = 6 * time.Second

// loadPacer returns the step of a load. While chunks are missing, the load gives way for any time.
func (d *Dir) loadPacer(complete func() bool) (step func()) {
	paced, begun := d.activity.Pacer(), time.Now()
	return func() {
		if time.Since(begun) < pacedLoad || !complete() {
			paced()
		}
	}
}
