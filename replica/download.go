package replica

import (
	"errors"
	"time"

	"diskv/internal/diskspace"
	"diskv/internal/release"
	"diskv/paxos"
)

// download is a follower's end of a transfer.
type download struct {
	out      *outbox
	incoming *incoming // nil: none
	failure  copyFailure
}

// copyFailure is the last error of a copy that has made no progress since. The leader offers its snapshot again each second.
type copyFailure struct {
	err     error // nil: none
	at      time.Duration
	offset  int64
	applied paxos.Slot // by the member at that time
}

// shortage returns the reason why the last offer did not fit on the disk, or nil.
func (d *download) shortage(now time.Duration) *diskspace.Shortage {
	short, _ := errors.AsType[*diskspace.Shortage](d.failure.err)
	if now > d.failure.at+3*resendAfter {
		return nil
	}
	return short
}

// forgetFailure ends the failure of a member that has moved on.
func (d *download) forgetFailure(applied paxos.Slot) {
	if applied > d.failure.applied {
		d.failure = copyFailure{}
	}
}

// fail gives a copy up. It warns only of the first one in a series of shortages.
func (d *download) fail(now time.Duration, applied paxos.Slot, err error) {
	in := d.incoming
	short := errors.As(err, new(*diskspace.Shortage))
	if !short || d.shortage(now) == nil {
		d.out.warn("snapshot could not be received", "slot", in.info.Slot, "error", err.Error())
	}
	d.failure = copyFailure{err: err, at: now, offset: max(in.offset, 0), applied: applied}
	d.incoming = nil
}

// incoming is a snapshot that is being received.
type incoming struct {
	info   SnapshotInfo
	from   paxos.ReplicaID
	ballot paxos.Ballot
	offset int64
	busy   bool // a SnapshotWriteTask or the load is under way
	fedAt  time.Duration
}

// onChunk requests the write of a piece, or tells the leader which one comes next. A snapshot that is
// not needed counts as installed.
func (d *download) onChunk(now time.Duration, from paxos.ReplicaID, m paxos.SnapshotChunk, needed bool) {
	info := SnapshotInfo{Slot: m.Slot, Digest: m.Digest, Size: int64(m.Size)}
	switch in := d.incoming; {
	case !needed:
		d.ack(&incoming{info: info, from: from, ballot: m.Ballot}, info.Size, true)
		return
	case in != nil && in.busy:
		return
	case in == nil || in.info != info || in.from != from:
		d.incoming = &incoming{info: info, from: from, offset: -1}
		if d.shortage(now) == nil {
			d.out.event("receiving a snapshot", "peer", from, "slot", m.Slot, "bytes", m.Size)
		}
	}
	in := d.incoming
	in.ballot, in.fedAt = m.Ballot, now
	switch {
	case in.offset < 0:
		d.write(0, nil) // asks for the size of the part from an earlier attempt
	case len(m.Data) == 0 || int64(m.Offset) != in.offset:
		d.ack(in, in.offset, false)
	default:
		d.write(in.offset, m.Data)
	}
}

func (d *download) write(offset int64, data []byte) {
	d.incoming.busy = true
	d.out.SnapshotWrite = &SnapshotWriteTask{Snapshot: d.incoming.info, Offset: offset, Data: data}
}

// written takes the outcome of a write. It returns the snapshot if that is complete.
func (d *download) written(now time.Duration, applied paxos.Slot, offset int64, complete bool, err error) *incoming {
	in := d.incoming
	in.busy = false
	switch {
	case errors.Is(err, release.ErrOther): // the process ends
	case err != nil:
		d.fail(now, applied, err)
	case complete:
		d.incoming = nil
		return in
	default:
		if offset > d.failure.offset {
			d.failure = copyFailure{}
		}
		in.offset = offset
		d.ack(in, offset, false)
	}
	return nil
}

func (d *download) ack(in *incoming, offset int64, installed bool) {
	d.out.send(in.from, paxos.SnapshotAck{Ballot: in.ballot, Slot: in.info.Slot, Digest: in.info.Digest, Offset: uint64(offset), Installed: installed})
}
