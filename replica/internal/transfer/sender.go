package transfer

import (
	"slices"
	"time"

	"diskv/internal/state/cold"
	"diskv/paxos"
)

// Sender streams a member's snapshots. On a leader it also chooses the source of each copy, and watches those of other sources.
// Methods that return members name those whose transfers have ended.
type Sender struct {
	out     Outbox
	to      [paxos.MaxReplicas]*stream
	active  paxos.Members // those with a stream
	history [paxos.MaxReplicas]history
	peers   peers

	pace       pace
	lastRead   paxos.ReplicaID  // the receivers take turns
	unreadable paxos.SnapshotID // offered to no leader any more
}

// history describes the transfers to a member since its last complete one.
type history struct {
	failures int
	reason   string // of the last failure

	// The member has a part of a copy from this source. Another source has other value files, and would begin at zero.
	partial paxos.Members
	// stalled means that a follower has made no progress, or keeps giving up, so the leader tries next.
	stalled bool
}

// NewSender returns a sender without transfers.
func NewSender(out Outbox) Sender { return Sender{out: out} }

// Receivers returns the members with a transfer.
func (s *Sender) Receivers() paxos.Members { return s.active }

// Sending returns the members whose source is this member.
func (s *Sender) Sending() paxos.Members {
	return s.active.Where(func(id paxos.ReplicaID) bool { return !s.to[id].referred })
}

// Offered returns the snapshot to which a leader may refer, or zero.
func (s *Sender) Offered(f *Facts) paxos.SnapshotID {
	if !f.Sound || !f.MayPin || f.Newest == s.unreadable {
		return paxos.SnapshotID{}
	}
	return f.Newest
}

// Progress describes the transfer to a member.
func (s *Sender) Progress(now time.Duration, to paxos.ReplicaID) Progress {
	t := s.to[to]
	if t == nil {
		return Progress{}
	}
	return Progress{Snapshot: t.snapshot, Source: t.source, Bytes: t.acked, Throughput: t.meter.throughput(now)}
}

// Problem returns the reason for which transfers to a member keep failing, or nothing.
func (s *Sender) Problem(to paxos.ReplicaID) string {
	if s.history[to].failures < 2 {
		return ""
	}
	return s.history[to].reason
}

// LowestSlot returns the lowest slot among the newest snapshot and those that this member sends. Their files must stay.
func (s *Sender) LowestSlot(newest paxos.Slot) paxos.Slot {
	for id := range s.Sending().All() {
		newest = min(newest, s.to[id].snapshot.Slot)
	}
	return newest
}

// Needs returns the slot after which a member needs the log, because it takes a copy or catches up after one.
func (s *Sender) Needs(now time.Duration, id paxos.ReplicaID) (after paxos.Slot, ok bool) {
	if t := s.to[id]; t != nil {
		return t.snapshot.Slot, true
	}
	p := &s.peers[id]
	return p.needs, p.needs != 0 && now < p.needsUntil
}

// Supply makes a leader get a member a snapshot of the slot least or a later one. A running copy goes on if it can.
func (s *Sender) Supply(f *Facts, to paxos.ReplicaID, least paxos.Slot) {
	if s.Continue(f, to, least) {
		return
	}
	h, receiver := &s.history[to], &s.peers[to]
	own := h.stalled || h.partial.Has(f.Self) || receiver.Source == f.Self && receiver.Receiving == f.Newest
	source, found := s.peers.newest(f, h.partial, least, confirmed)
	if !found {
		source, found = s.peers.newest(f, f.Others.Without(to), least, confirmed)
	}
	if !found && f.Newest == s.unreadable { // if the quorum needs the receiver, no further slot brings digests or a new snapshot
		source, found = s.peers.newest(f, f.Others.Without(to), least, unknown)
	}
	if own && f.Newest != s.unreadable || !found {
		s.Offer(f, to)
		return
	}
	s.start(f, to, source, s.peers[source].Offered)
}

// Continue makes a leader take over a member's running copy of the slot least or a later one. It returns false if there is none.
func (s *Sender) Continue(f *Facts, to paxos.ReplicaID, least paxos.Slot) bool {
	if t := s.to[to]; t != nil && t.snapshot.Slot >= least {
		return true
	}
	source, ok := s.peers.running(f, to, least)
	if !ok || s.history[to].stalled {
		return false
	}
	s.start(f, to, source, s.peers[to].Receiving)
	return true
}

// Offer begins to send this member's newest snapshot.
func (s *Sender) Offer(f *Facts, to paxos.ReplicaID) { s.start(f, to, f.Self, f.Newest) }

func (s *Sender) start(f *Facts, to, source paxos.ReplicaID, snapshot paxos.SnapshotID) {
	t := &stream{snapshot: snapshot, source: source, referred: source != f.Self, reached: -1, movedAt: f.Now, doubted: true, written: f.Written}
	s.to[to] = t
	s.active = s.active.With(to)
	s.history[to].stalled = false
	if t.referred {
		s.out.Event("a follower sends its snapshot", "peer", to, "source", source, "slot", snapshot.Slot, "bytes", snapshot.Size)
	} else {
		s.out.Event("sending a snapshot", "peer", to, "slot", snapshot.Slot, "bytes", snapshot.Size)
	}
	s.announce(f, to)
}

// announce sends the offer or the referral.
func (s *Sender) announce(f *Facts, to paxos.ReplicaID) {
	t := s.to[to]
	if !t.referred {
		s.out.Send(to, t.chunk(f, nil))
		return
	}
	t.sentAt = f.Now
	s.out.Send(to, paxos.SnapshotReferral{Ballot: f.Ballot, Source: t.source, Snapshot: t.snapshot})
}

// Lost records that messages to a member may have been lost.
func (s *Sender) Lost(to paxos.ReplicaID) {
	if t := s.to[to]; t != nil {
		t.doubted = true
	}
}

// Prompt repeats an offer or a referral that a member may have missed, because it has just answered its leader.
func (s *Sender) Prompt(f *Facts, to paxos.ReplicaID) {
	if t := s.to[to]; t != nil && t.doubted {
		t.doubted = false
		s.announce(f, to)
	}
}

// OnStanding takes the standing of another member. digest is this member's own of the slot that the other has applied, or 0.
// A follower begins and ends its transfers by it.
func (s *Sender) OnStanding(f *Facts, from paxos.ReplicaID, m *paxos.Standing, digest uint64) (ended paxos.Members) {
	p, t := &s.peers[from], s.to[from]
	p.hear(f, m, digest)
	copying := p.Receiving.Slot != 0
	switch {
	case t != nil && p.Receiving == t.snapshot && p.Source == t.source:
		if t.referred && p.Received >= 0 && p.Received <= t.snapshot.Size {
			t.reach(f.Now, p.Received)
			s.answered(from)
		} else if p.hasAll(f.Now, t.snapshot) { // no acknowledgement follows the last chunk
			t.next = p.Received
			t.reach(f.Now, p.Received)
		}
	case f.Leading:
	case copying && p.Source == f.Self && p.Receiving == s.Offered(f):
		s.Offer(f, from)
	case t != nil && (copying || p.Applied >= t.snapshot.Slot):
		return s.End(paxos.Only(from))
	}
	return 0
}

// answered records that a member takes part in its transfer.
func (s *Sender) answered(from paxos.ReplicaID) {
	h, t := &s.history[from], s.to[from]
	t.doubted = false
	if h.reason == silentReceiver { // it was down, or has made room
		h.failures = 0
	}
	if t.acked > 0 {
		h.partial = paxos.Only(t.source)
	}
}

// OnAck moves the window of a transfer. It ends one whose snapshot the member has installed.
func (s *Sender) OnAck(f *Facts, from paxos.ReplicaID, m paxos.SnapshotAck) (installed paxos.Members) {
	t := s.to[from]
	switch {
	case t == nil || m.Slot != t.snapshot.Slot || m.Digest != t.snapshot.Digest || m.Offset > uint64(t.snapshot.Size):
	case m.Installed:
		s.history[from] = history{}
		s.out.Event("snapshot sent", "peer", from, "slot", m.Slot)
		return s.End(paxos.Only(from))
	case !t.referred:
		t.ack(f.Now, m)
		s.answered(from)
		s.readAhead(f)
	}
	return 0
}

// rereadPause is the time between two attempts to send a snapshot that cannot be read. A newer snapshot ends it.
const rereadPause = 5 * time.Second

// OnRead sends the result of a read, and requests the next one.
func (s *Sender) OnRead(f *Facts, to paxos.ReplicaID, slot paxos.Slot, offset int64, data []byte, err error) (ended paxos.Members) {
	t := s.to[to]
	if t == nil || t.snapshot.Slot != slot || t.read == nil || t.read.offset != offset {
		return 0
	}
	s.pace.measure(f.Now-t.read.began, len(data))
	s.pace.charge(f, f.Limit, t.read.began, len(data))
	t.read = nil
	switch {
	case err != nil:
		s.out.Warn("snapshot could not be read", "slot", slot, "error", err.Error())
		s.fail(to, cold.UnreadableSource)
		if s.unreadable == t.snapshot { // the leader has found no other source, and would begin again at once
			t.failedUntil = f.Now + rereadPause
			return 0
		}
		s.unreadable = t.snapshot
		return s.End(paxos.Only(to))
	case offset != t.next: // the receiver wants another part by now
	default:
		for part := range slices.Chunk(data, chunkBytes) {
			s.out.Send(to, t.chunk(f, part))
		}
	}
	s.readAhead(f)
	return 0
}

// readAhead requests the next read of each stream that has space in its window. The streams share the window of this member.
func (s *Sender) readAhead(f *Facts) {
	first := s.lastRead + 1
	for i := range paxos.ReplicaID(paxos.MaxReplicas) {
		to := (first + i) % paxos.MaxReplicas
		t := s.to[to]
		if t == nil || t.referred || !s.pace.ready(f.Now) || !t.wantsRead(f.Window/int64(s.Sending().Size())) {
			continue
		}
		t.read = &read{offset: t.next, began: f.Now}
		s.lastRead = to
		s.out.Read(to, t.snapshot.Slot, t.next, step(f.Limit, ReadBytes))
	}
}

// Tick repeats offers and referrals, reads what the pace has held back, and ends dead transfers.
func (s *Sender) Tick(f *Facts) (ended paxos.Members) {
	for id := range s.active.All() {
		t := s.to[id]
		switch reason := t.obstacle(f); {
		case t.failedUntil != 0:
			if f.Now >= t.failedUntil || f.Newest != t.snapshot {
				ended = ended.With(id)
			}
		case !f.Leading && !f.Sound:
			s.out.Event(eventGivenUp, "peer", int(id), "slot", t.snapshot.Slot, "because", "the data of this member may be damaged")
			ended = ended.With(id)
		case t.referred && !s.peers.canFinish(f, t.source, id, t.snapshot):
			s.out.Event(eventGivenUp, "peer", int(id), "slot", t.snapshot.Slot, "because", "its source no longer sends it")
			s.sourceStopped(f, id)
			ended = ended.With(id)
		case reason != "":
			s.out.Event(eventGivenUp, "peer", int(id), "slot", t.snapshot.Slot, "because", reason)
			s.fail(id, reason)
			s.history[id].stalled = t.referred && s.peers[id].alive(f.Now)
			ended = ended.With(id)
		case t.read == nil && f.Now >= t.sentAt+ResendAfter:
			s.announce(f, id)
		}
	}
	s.End(ended)
	s.readAhead(f)
	return ended
}

// sourceStopped records that a follower no longer sends its snapshot to a member. If that follower is healthy, it has met one of its
// own limits, which are lower than the leader's. It gets a second try, because the member keeps its value files.
func (s *Sender) sourceStopped(f *Facts, to paxos.ReplicaID) {
	h, t := &s.history[to], s.to[to]
	switch {
	case !s.peers[to].alive(f.Now):
	case t.acked == 0: // its snapshots may follow each other too fast
		h.stalled = true
	case s.peers.healthy(f, t.source):
		s.fail(to, "its source gives the copy up")
		h.stalled = h.failures > 1
	}
}

const eventGivenUp = "transfer of a snapshot given up"

// ReadyAt returns the time until which the pace holds reads back.
func (s *Sender) ReadyAt() time.Duration { return s.pace.readyAt }

func (s *Sender) fail(to paxos.ReplicaID, reason string) {
	s.history[to].failures++
	s.history[to].reason = reason
}

// StepDown ends the referrals of a former leader. Its own transfers go on.
func (s *Sender) StepDown() (ended paxos.Members) {
	return s.End(s.active &^ s.Sending())
}

// Forget drops all about the former machine of a place.
func (s *Sender) Forget(id paxos.ReplicaID) (ended paxos.Members) {
	s.history[id] = history{}
	s.peers[id] = peer{}
	return s.End(paxos.Only(id))
}

// End ends the transfers to some members, complete or not.
func (s *Sender) End(to paxos.Members) (ended paxos.Members) {
	ended = to & s.active
	for id := range ended.All() {
		s.to[id] = nil
	}
	s.active &^= ended
	return ended
}
