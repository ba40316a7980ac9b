package sim

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"time"

	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
)

// disk is a member's data directory, which survives the process. Log writes become durable
// in order, one sync at a time. All other files become durable at once, because real files
// are replaced by atomic renames. Durable data stays decoded, because the real log has
// goroutines; package vfs decides the fate of unsynced data.
type disk struct {
	w    *group
	node *node

	identity  []byte           // content of IDENTITY
	id        replica.Identity // the decoded identity
	stale     bool             // an old copy was restored, and no member has recognised it yet
	fork      bool             // the old copy has the same incarnation as the disk that it replaced
	forkBoot  uint64           // number of starts recorded in that copy
	peers     []byte           // content of PEERS
	joined    int64            // date in the file of the place; 0: a founder
	log       *logDir
	snapshots map[paxos.Slot][]byte // complete files
	partial   partialFile           // the newest partly received file
	holds     []replica.Hold
	owed      []deletion // see checkOwed
	values    valueDisk
	room      room

	queue   []write // log writes that are not durable yet
	syncing bool
	boot    int // identifies the process; writes of earlier processes are void
	stalled time.Duration

	hangsUntil time.Duration // see startHangs
	size       int64         // in bytes; 0: unlimited (filling.go)
}

// partialFile is a partly received snapshot file.
type partialFile struct {
	info replica.SnapshotInfo
	data []byte
}

// logDir is the log on disk.
type logDir struct {
	id       uint64
	segments []segment
	dropped  paxos.Slot // the highest slot in a dropped segment
}

// segment is a part of the log that is dropped as a whole. It begins with the hard state
// that was newest at the time.
type segment struct {
	records []replica.Record
	last    paxos.Slot // the highest slot of an entry
}

// write is one request to the log.
type write struct {
	records []replica.Record
	sync    uint64
	roll    bool       // begins a new segment
	drop    paxos.Slot // drops the segments without entries above this slot
}

func newDisk(w *group, n *node) *disk {
	return &disk{w: w, node: n, values: valueDisk{node: n}, snapshots: make(map[paxos.Slot][]byte)}
}

// store replaces IDENTITY.
func (d *disk) store(id replica.Identity) {
	d.identity, d.id = replica.AppendIdentity(nil, id), id
	d.w.cluster = cmp.Or(d.w.cluster, id.Cluster)
}

// createLog creates a new log with its first state. It replaces a log that IDENTITY never
// named.
func (d *disk) createLog(id uint64, state []byte) {
	rec := replica.Record{Kind: replica.RecordState, Payload: state}
	d.log = &logDir{id: id, segments: []segment{{records: []replica.Record{rec}}}}
}

// ask queues a write. All queued writes share the next sync.
func (d *disk) ask(wr write) {
	for i, r := range wr.records {
		wr.records[i] = r.Joined()
		d.w.check.appended(d.node, wr.records[i])
	}
	d.queue = append(d.queue, wr)
	d.sync()
}

func (d *disk) sync() {
	if d.syncing || len(d.queue) == 0 {
		return
	}
	d.syncing = true
	n, boot := len(d.queue), d.boot
	d.w.after(d.syncTime(), func() {
		if boot != d.boot {
			return
		}
		d.syncing = false
		done := d.queue[:n]
		d.queue = slices.Clone(d.queue[n:])
		var sync uint64
		for _, wr := range done {
			d.carryOut(wr)
			sync = max(sync, wr.sync)
		}
		d.sync()
		if sync != 0 {
			d.w.trace.note(d.w.now, noteDurable, uint64(d.node.id), sync)
			d.w.printf("member %d: sync %d has ended", d.node.id, sync)
			d.node.durable(sync)
		}
	})
}

func (d *disk) syncTime() time.Duration {
	w := d.w
	if w.now < d.hangsUntil {
		return d.hangsUntil - w.now
	}
	if w.calm {
		return w.plan.sync
	}
	t := w.diskDice.between(w.plan.sync/4, 2*w.plan.sync)
	if w.diskDice.chance(w.plan.syncTail) {
		t += w.diskDice.between(0, w.plan.slow)
	}
	return t + max(0, d.stalled-w.now)
}

// carryOut makes a write durable.
func (d *disk) carryOut(wr write) {
	log := d.log
	tail := &log.segments[len(log.segments)-1]
	for _, r := range wr.records {
		tail.records = append(tail.records, r)
		tail.last = max(tail.last, r.Slot)
		d.w.check.durable(d.node, r)
	}
	if wr.roll || len(tail.records) > d.w.plan.segment {
		log.segments = append(log.segments, segment{records: []replica.Record{d.newestState()}})
	}
	if wr.drop != 0 {
		n := 0
		for n < len(log.segments)-1 && log.segments[n].last <= wr.drop {
			log.dropped = max(log.dropped, log.segments[n].last)
			n++
			d.w.mark("log dropped")
		}
		log.segments = log.segments[n:]
		d.checkOwed()
	}
}

func (d *disk) newestState() replica.Record {
	for _, s := range slices.Backward(d.log.segments) {
		for _, r := range slices.Backward(s.records) {
			if r.Kind == replica.RecordState {
				return r
			}
		}
	}
	panic("sim: a log without a state")
}

// crash ends the process. A prefix of the unsynced writes may survive.
func (d *disk) crash() {
	d.boot++
	d.syncing = false
	_, size := d.powerCut(d.partial.data)
	d.partial.data = d.partial.data[:size]

	queue := d.queue
	d.queue = nil
	var pieces [][]byte
	for _, wr := range queue {
		if len(wr.records) == 0 {
			pieces = append(pieces, []byte("roll or drop"))
		}
		for _, r := range wr.records {
			pieces = append(pieces, r.Payload)
		}
	}
	left, _ := d.powerCut(pieces...)
	for _, wr := range queue {
		switch n := len(wr.records); {
		case left >= max(1, n):
			if d.carryOut(wr); n > 0 {
				d.w.mark("unsynced kept")
			}
		case left > 0:
			d.carryOut(write{records: wr.records[:left]})
			d.w.mark("batch torn")
			d.w.mark("unsynced lost")
		case n > 0:
			d.w.mark("unsynced lost")
		}
		left -= max(1, len(wr.records))
	}
}

// powerCut appends pieces to a file without a sync and cuts the power. It returns the
// number of pieces and bytes before the first damage, as a reader with checksums finds them.
func (d *disk) powerCut(pieces ...[]byte) (whole, size int) {
	m := vfs.NewMem() // has no faults, so no call fails
	f, _ := vfs.Create(m, "file")
	_ = m.SyncDir(".")
	w := io.NewOffsetWriter(f, 0)
	for _, p := range pieces {
		_, _ = w.Write(p)
	}
	dice := d.w.diskDice
	variants := m.Variants(dice.Rand, 1)
	v := variants[dice.IntN(len(variants))]
	if len(pieces) > 1 && dice.chance(0.7) { // cuts between two records matter most
		v = vfs.Variant{Kind: vfs.First, N: uint64(1 + dice.IntN(len(pieces)-1))}
	}
	left, _ := vfs.ReadFile(m.CrashClone(v), "file")
	for i, p := range pieces {
		for _, b := range p {
			if size == len(left) || left[size] != b {
				return i, size
			}
			size++
		}
	}
	return len(pieces), size
}

// records returns the durable entries of the slots from first to last.
func (d *disk) records(first, last paxos.Slot) []replica.Record {
	var out []replica.Record
	for _, s := range d.log.segments {
		if s.last < first {
			continue
		}
		for _, r := range s.records {
			if r.Kind == replica.RecordEntry && r.Slot >= first && r.Slot <= last {
				out = append(out, r)
			}
		}
	}
	return out
}

// newestSnapshot returns the slot of the newest snapshot file, or 0.
func (d *disk) newestSnapshot() paxos.Slot {
	var newest paxos.Slot
	for s := range d.snapshots {
		newest = max(newest, s)
	}
	return newest
}

// storeSnapshot stores a complete file.
func (d *disk) storeSnapshot(h replica.SnapshotHeader, file []byte) replica.SnapshotInfo {
	d.snapshots[h.Slot] = file
	d.w.check.promised(d.node, h.State)
	return replica.SnapshotInfo{Slot: h.Slot, Digest: sha256.Sum256(file), Size: int64(len(file))}
}

// dropSnapshots removes the files below slot s that have no hold.
func (d *disk) dropSnapshots(s paxos.Slot) {
	for slot := range d.snapshots {
		if slot < s && !slices.ContainsFunc(d.holds, func(h replica.Hold) bool { return h.Slot == slot }) {
			delete(d.snapshots, slot)
		}
	}
	d.checkOwed()
	if d.partial.info.Slot <= s {
		d.partial = partialFile{}
	}
}

// readSnapshot returns a part of a file.
func (d *disk) readSnapshot(s paxos.Slot, off int64, limit int) ([]byte, error) {
	file, ok := d.snapshots[s]
	if !ok {
		return nil, fmt.Errorf("no snapshot of slot %d", s)
	}
	if err := d.values.checkForTransfer(file); err != nil {
		return nil, err
	}
	if off > int64(len(file)) {
		return nil, fmt.Errorf("snapshot of slot %d has %d bytes, not %d", s, len(file), off)
	}
	return file[off:min(off+int64(limit), int64(len(file)))], nil
}

// unread returns the record that stands for a segment in a replay.
func (s *segment) unread() replica.Record {
	whole := replica.Record{Kind: replica.RecordUnread}
	for _, rec := range s.records {
		whole.Slot = cmp.Or(whole.Slot, rec.Slot)
		whole.Unread += int64(len(rec.Payload))
	}
	return whole
}
