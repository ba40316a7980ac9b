package transfer

import (
	"time"

	"diskv/paxos"
)

// stream is a copy for one member. It leaves this member, unless the leader has referred the receiver to another source.
type stream struct {
	snapshot paxos.SnapshotID
	source   paxos.ReplicaID
	referred bool

	acked   int64 // bytes that the receiver has written
	reached int64 // the highest offset that it has named; -1: none
	meter   meter

	next   int64 // offset of the next chunk
	window int64 // of the receiver
	// allowed doubles with each round trip, and begins again when the receiver skips a file or misses a chunk. So a
	// receiver that has most files, or no space, does not cost a window each time.
	allowed int64
	read    *read // nil: none is under way

	sentAt      time.Duration
	movedAt     time.Duration // of the last progress
	doubted     bool          // the receiver may have missed the last message
	failedUntil time.Duration // end of the pause after a repeated failure of a read; 0: none
	written     int64         // Facts.Written at the start
}

type read struct {
	offset int64
	began  time.Duration
}

// verifiedPerSecond is the least speed, in bytes, at which a member checks a received snapshot.
const verifiedPerSecond = 32 << 20

// patience returns the time for which the receiver may stand still. After the last chunk it checks all that it has received.
func (t *stream) patience() time.Duration {
	if t.acked+ReadBytes < t.snapshot.Size {
		return Timeout
	}
	return Timeout + time.Duration(t.snapshot.Size/verifiedPerSecond)*time.Second
}

const silentReceiver = "the member takes no further data"

// obstacle returns the reason why the stream must end, or nothing.
func (t *stream) obstacle(f *Facts) string {
	switch {
	case f.Now >= t.movedAt+t.patience():
		return silentReceiver
	case t.written < f.Written-f.MaxLog:
		return "the writes are faster than the copy"
	case t.snapshot.Slot < f.Newest.Slot && !f.MayPin: // the receiver keeps the value files that it has, and gets the newest snapshot
		return "the disk of the leader or the source has no space for the writes during a copy"
	}
	return ""
}

// reach takes an offset of the receiver. One that begins again and again makes no progress, or it would keep the files for ever.
func (t *stream) reach(now time.Duration, offset int64) {
	t.acked = offset
	t.meter.note(now, offset)
	if offset > t.reached {
		t.reached = offset
		t.movedAt = now
	}
}

// ack moves the window.
func (t *stream) ack(now time.Duration, m paxos.SnapshotAck) {
	offset := int64(m.Offset)
	t.window = int64(min(m.Window, maxWindow))
	switch {
	case m.Gap || t.reached < 0 || offset > t.next:
		t.next = offset
		t.allowed = 1
		t.reach(now, offset)
	case offset > t.acked:
		t.allowed += offset - t.acked
		t.reach(now, offset)
	}
}

// wantsRead reports whether the next read fits into the receiver's window, and into the sender's.
func (t *stream) wantsRead(window int64) bool {
	if t.referred || t.failedUntil != 0 || t.reached < 0 || t.read != nil || t.next == t.snapshot.Size {
		return false
	}
	inFlight := t.next - t.acked
	return inFlight == 0 || inFlight < t.allowed && inFlight+ReadBytes <= min(window, t.window)
}

// chunk returns the message with the next bytes. Without any it is an offer, by which the receiver also notices a loss.
func (t *stream) chunk(f *Facts, data []byte) paxos.SnapshotChunk {
	s := t.snapshot
	m := paxos.SnapshotChunk{Ballot: f.Ballot, Slot: s.Slot, Digest: s.Digest, Size: uint64(s.Size), Offset: uint64(t.next), Data: data}
	t.next += int64(len(data))
	t.sentAt = f.Now
	return m
}
