package transfer

import (
	"errors"
	"time"

	"diskv/internal/state/diskspace"
	"diskv/paxos"
)

// Receiver takes a copy, and passes its bytes to the disk.
type Receiver struct {
	out     Outbox
	in      *incoming // nil: none
	failure failure
	pace    pace
}

// Offer is a leader's word that a member should take a snapshot from a source.
type Offer struct {
	Snapshot paxos.SnapshotID
	Source   paxos.ReplicaID
	Ballot   paxos.Ballot // of the leader
}

func (o *Offer) is(s paxos.SnapshotID, source paxos.ReplicaID) bool {
	return o.Snapshot == s && o.Source == source
}

// incoming is a snapshot that is being received.
type incoming struct {
	Offer
	successor *Offer // replaces this one after the present write

	offset int64   // that the disk wants; -1: not known yet
	queue  []piece // the bytes from offset to tail
	tail   int64
	gap    bool  // the next acknowledgement asks for all after offset again
	gapAt  int64 // the tail at the last gap; the chunks that follow a lost one count once

	busy    bool // a write, the check or the load is under way
	writing int  // bytes of that write
	began   time.Duration

	fedAt time.Duration // of the last message of the source
	meter meter
}

type piece struct {
	offset int64
	data   []byte
}

func (p piece) end() int64 { return p.offset + int64(len(p.data)) }

// failure is the last error of a copy that has made no progress since. The leader repeats its offer each second.
type failure struct {
	err     error // nil: none
	offer   Offer
	at      time.Duration
	offset  int64
	applied paxos.Slot // by the member at that time
}

// NewReceiver returns a receiver without a copy.
func NewReceiver(out Outbox) Receiver { return Receiver{out: out} }

// Active reports whether a copy is under way.
func (r *Receiver) Active() bool { return r.in != nil }

// Busy reports whether the disk works on the copy.
func (r *Receiver) Busy() bool { return r.in != nil && r.in.busy }

// Flows reports whether the disk has accepted the copy under way, so far.
func (r *Receiver) Flows() bool { return r.in != nil && r.in.offset >= 0 }

// Offer returns the offer of the copy under way, or zero.
func (r *Receiver) Offer() Offer {
	if r.in == nil {
		return Offer{}
	}
	return r.in.Offer
}

// Progress describes the copy under way. The last write counts from its start, because it includes the check of the whole copy.
func (r *Receiver) Progress(now time.Duration) Progress {
	in := r.in
	if in == nil {
		return Progress{}
	}
	bytes := max(in.offset, 0)
	if in.busy && bytes+int64(in.writing) == in.Snapshot.Size {
		bytes = in.Snapshot.Size
	}
	return Progress{Snapshot: in.Snapshot, Source: in.Source, Bytes: bytes, Throughput: in.meter.throughput(now)}
}

// Err returns the last error of a copy, unless the member has made progress since.
func (r *Receiver) Err() error { return r.failure.err }

// Refused returns the offer of the copy that has had that error, or zero.
func (r *Receiver) Refused() Offer { return r.failure.offer }

// Shortage returns the reason why the last offer did not fit on the disk, or nil.
func (r *Receiver) Shortage(now time.Duration) *diskspace.Shortage {
	short, _ := errors.AsType[*diskspace.Shortage](r.failure.err)
	if now > r.failure.at+3*ResendAfter {
		return nil
	}
	return short
}

// ForgetFailure ends the failure of a member that has moved on.
func (r *Receiver) ForgetFailure(applied paxos.Slot) {
	if applied > r.failure.applied {
		r.failure = failure{}
	}
}

// OnOffer takes an offer or a referral of this member's leader. It replaces any other copy.
func (r *Receiver) OnOffer(f *Facts, o Offer) {
	switch in := r.in; {
	case in != nil && in.is(o.Snapshot, o.Source):
		in.Ballot = o.Ballot
		in.successor = nil
	case in != nil && in.busy:
		in.successor = &o
	default:
		r.begin(f, o)
	}
}

// begin asks the disk for the size of the part from an earlier attempt.
func (r *Receiver) begin(f *Facts, o Offer) {
	r.in = &incoming{Offer: o, offset: -1, gapAt: -1, fedAt: f.Now}
	if r.Shortage(f.Now) == nil {
		r.out.Event("receiving a snapshot", "peer", o.Source, "slot", o.Snapshot.Slot, "bytes", o.Snapshot.Size)
	}
	r.write(f, 0, nil)
}

// OnChunk takes a chunk of the copy under way, and ignores all others.
func (r *Receiver) OnChunk(f *Facts, from paxos.ReplicaID, m paxos.SnapshotChunk) {
	in := r.in
	if in == nil || !in.is(m.Snapshot(), from) {
		return
	}
	in.fedAt = f.Now
	if in.offset < 0 {
		return
	}
	in.take(piece{int64(m.Offset), m.Data}, f.Window)
	if !in.busy && len(in.queue) == 0 {
		r.ack(f)
	}
	r.writeNext(f)
}

// take queues a piece that continues the copy, and fits into the window. One without data names the sender's offset.
func (in *incoming) take(p piece, window int64) {
	switch {
	case p.offset > in.tail:
		in.gap = in.gap || in.gapAt != in.tail || len(p.data) == 0
		in.gapAt = in.tail
	case p.end() > in.tail && (len(in.queue) == 0 || in.tail-in.offset < window):
		in.queue = append(in.queue, p)
		in.tail = p.end()
	}
}

// seek takes the offset that the disk wants next. It may skip a file, or begin again.
func (in *incoming) seek(offset int64) {
	if in.offset < 0 || offset < in.offset {
		in.queue = nil
		in.tail = offset
		in.gap = true
	}
	in.offset = offset
	in.tail = max(in.tail, offset)
	for len(in.queue) > 0 && in.queue[0].end() <= offset {
		in.queue[0] = piece{}
		in.queue = in.queue[1:]
	}
}

func (r *Receiver) writeNext(f *Facts) {
	in := r.in
	if in.busy || len(in.queue) == 0 || !r.pace.ready(f.Now) {
		return
	}
	data := in.queue[0].data[in.offset-in.queue[0].offset:]
	r.write(f, in.offset, data[:step(f.Limit, len(data))])
}

func (r *Receiver) write(f *Facts, offset int64, data []byte) {
	in := r.in
	in.busy = true
	in.writing = len(data)
	in.began = f.Now
	r.out.Write(in.Snapshot, offset, data, f.Busy || f.Limit > 0)
}

// Written takes the offset after a write that has not completed the copy. It returns true for the first one of a copy.
func (r *Receiver) Written(f *Facts, offset int64) (begun bool) {
	in := r.in
	begun = in.offset < 0
	in.busy = false
	if offset == in.offset+int64(in.writing) { // otherwise the time went into the check of a file that the disk has already
		r.pace.measure(f.Now-in.began, in.writing)
	}
	r.pace.charge(f, f.Limit, in.began, in.writing)
	if offset > r.failure.offset {
		r.failure = failure{}
	}
	if in.successor != nil {
		r.begin(f, *in.successor)
		return false
	}
	in.seek(offset)
	in.meter.note(f.Now, offset)
	r.ack(f)
	r.writeNext(f)
	return begun
}

func (r *Receiver) ack(f *Facts) {
	in := r.in
	r.out.Send(in.Source, paxos.SnapshotAck{
		Ballot: in.Ballot, Slot: in.Snapshot.Slot, Digest: in.Snapshot.Digest, Offset: uint64(in.offset),
		Window: uint64(f.Window), Gap: in.gap,
	})
	in.gap = false
}

// Verified records that the copy is whole and durable. It stays busy until [Receiver.End].
func (r *Receiver) Verified() {
	r.failure = failure{}
	r.in.seek(r.in.Snapshot.Size)
}

// Fail gives the copy up. It warns only of the first one in a series of shortages.
func (r *Receiver) Fail(f *Facts, err error) {
	short := errors.As(err, new(*diskspace.Shortage))
	if !short || r.Shortage(f.Now) == nil {
		r.out.Warn("snapshot could not be received", "slot", r.in.Snapshot.Slot, "error", err.Error())
	}
	r.failure = failure{err: err, offer: r.in.Offer, at: f.Now, offset: max(r.in.offset, 0), applied: f.Applied}
	r.End()
}

// End forgets the copy. The disk keeps its part for a later one.
func (r *Receiver) End() { r.in = nil }

// Installed tells some members that this one has the state of an offer's slot, or a later one.
func (r *Receiver) Installed(o Offer, to paxos.Members) {
	s := o.Snapshot
	for id := range to.All() {
		r.out.Send(id, paxos.SnapshotAck{Ballot: o.Ballot, Slot: s.Slot, Digest: s.Digest, Offset: uint64(s.Size), Installed: true})
	}
}

// Tick writes what the pace has held back. It ends a copy whose source is silent, which would keep the member from taking
// its own snapshots, and from serving. fromLeader says that the source leads, so that nobody will offer another copy.
func (r *Receiver) Tick(f *Facts, fromLeader bool) {
	in := r.in
	patience := AliveFor
	if fromLeader {
		patience = Timeout
	}
	if !in.busy && len(in.queue) == 0 && f.Now >= in.fedAt+patience {
		r.End()
		return
	}
	r.writeNext(f)
}

// ReadyAt returns the time until which the pace holds writes back.
func (r *Receiver) ReadyAt() time.Duration { return r.pace.readyAt }
