package replica

import (
	"bytes"
	"hash/crc32"
	"math"
	"time"

	"diskv/paxos"
)

// digests compares the states of the members. Consensus makes their logs equal, but a fault in the state
// machine or a flipped bit can still make their states differ. Nobody would notice before a failover, and a
// snapshot would spread the damage. So each member keeps a running
// digest of every reply and effect since the group began. The leader names a
// slot in its reports, and all members report their digests of that slot.
//
// A member that a majority contradicts keeps its log and its votes, which do
// not depend on the state. It replaces the state by the leader's snapshot, and
// applies the later entries again. Without such a majority the members only
// raise an alarm.
type digests struct {
	chain uint64 // through the last applied slot; 0: not known
	kept  [digestsKept]slotDigest
	// recent has each of the last slots. By it a leader confirms the state of a follower that is to send a snapshot.
	recent [digestsKept]slotDigest

	slot    paxos.Slot // that the members compare
	own     uint64     // this member's digest of it; 0: not known
	since   time.Duration
	lookAt  time.Duration
	differs bool // the members disagree, and no majority decides
	reload  *reload
	retryAt time.Duration // no reload before
}

// slotDigest is the digest of the state after a slot.
type slotDigest struct {
	slot   paxos.Slot
	digest uint64
}

const (
	// digestSpacing is the distance between two slots that can be compared.
	digestSpacing = 16
	digestsKept   = 1024
	// digestInterval is the time between two looks at the reports.
	digestInterval = memberReportInterval / 2
	// digestPatience is the time for which the leader waits for the digests of a slot.
	digestPatience = 5 * time.Second
	// reloadPause is the time between two reloads. Members with incompatible
	// builds would otherwise send snapshots all the time.
	reloadPause = 10 * time.Minute
	// firstDigest is the digest of a state that has applied nothing.
	firstDigest = 1
)

// reload is the replacement of a state that a majority contradicts.
type reload struct {
	from    paxos.Slot    // the lowest slot of a suitable snapshot
	entries []paxos.Entry // applied since
	bytes   int
	// forValue means that the state was right, but lacked a damaged value.
	forValue bool
	// discarded means that the member has given up all its value files; see discard_values.go.
	discarded bool
}

// discardedValues reports whether the member waits for a snapshot without its value files.
func (d *digests) discardedValues() bool { return d.reload != nil && d.reload.discarded }

// lacksValue reports whether the member waits for a snapshot because of a damaged value.
func (d *digests) lacksValue() bool { return d.reload != nil && d.reload.forValue }

// allowedBacklog returns the bytes of entries that the member accepts although it cannot apply them. Its copy may take long, or not
// fit while another member is down, and the group needs its vote meanwhile. The entries stay in memory, so --max-memory bounds them.
func (d *digests) allowedBacklog(maxMemory uint64) int {
	const share, least = 8, 1 << 10
	if !d.lacksValue() {
		return 0
	}
	return int(min(max(maxMemory/share, least), math.MaxInt32/2))
}

// maxReload limits the entries that a member keeps for a reload, unless the
// state is larger. Above the limit the member requests a newer snapshot.
const maxReload = 256 << 20

func mixDigest(digest, v uint64) uint64 {
	digest = (digest ^ v) * 0x9e3779b97f4a7c15
	return digest ^ digest>>32
}

// addReply adds the reply of a command to the digest. An error counts without
// its text, because a release may change the text. An array may contain errors, so
// only its length counts.
func (d *digests) addReply(reply []byte) {
	if len(reply) > 0 && reply[0] == '-' {
		reply = reply[:1]
	} else if len(reply) > 0 && reply[0] == '*' {
		reply, _, _ = bytes.Cut(reply, []byte("\r"))
	}
	if d.chain != 0 {
		d.chain = mixDigest(d.chain, uint64(len(reply))<<32|uint64(crc32.Checksum(reply, castagnoli)))
	}
}

// endSlot completes the digest of a slot.
func (d *digests) endSlot(e paxos.Entry, m *machine) {
	if d.chain != 0 {
		if m.digester != nil {
			d.chain = mixDigest(d.chain, m.digester.Effects())
		}
		d.chain = max(mixDigest(d.chain, uint64(e.Slot)), 1)
	}
	d.recent[e.Slot%digestsKept] = slotDigest{e.Slot, d.chain}
	if e.Slot%digestSpacing == 0 {
		d.kept[e.Slot/digestSpacing%digestsKept] = slotDigest{e.Slot, d.chain}
	}
	if e.Slot == d.slot {
		d.own = d.chain
	}
	if d.reload != nil {
		d.reload.keep(e, max(maxReload, m.Bytes()))
	}
}

func (l *reload) keep(e paxos.Entry, limit int64) {
	l.entries = append(l.entries, e)
	l.bytes += len(e.Value)
	if int64(l.bytes) > limit {
		*l = reload{from: e.Slot}
	}
}

// of returns the digest of a slot, or 0 if it is not known.
func (d *digests) of(s paxos.Slot) uint64 {
	if k := d.kept[s/digestSpacing%digestsKept]; k.slot == s {
		return k.digest
	}
	return 0
}

// ofRecent is like of for any of the last slots.
func (d *digests) ofRecent(s paxos.Slot) uint64 {
	if k := d.recent[s%digestsKept]; k.slot == s {
		return k.digest
	}
	return 0
}

// compare starts the comparison of a slot.
func (d *digests) compare(s paxos.Slot, now time.Duration) {
	if s != d.slot {
		d.slot, d.own, d.since = s, d.of(s), now
	}
}

// digestVotes has the voters' digests of the compared slot.
type digestVotes struct {
	of              map[uint64]int // the number of voters by digest
	answers, quorum int
	complete        bool // it is not worth waiting for further answers
}

// count collects the digests of the compared slot.
func (d *digests) count(now time.Duration, voters paxos.Members, self paxos.ReplicaID, reports *reports) digestVotes {
	votes, all := digestVotes{of: map[uint64]int{}, quorum: voters.Quorum()}, true
	for id := range voters.All() {
		v, fresh := d.own, true
		if id != self {
			report := &reports.of[id]
			v, fresh = report.Digest, report.known && now < report.at+3*memberReportInterval
			if report.DigestSlot != d.slot {
				v = 0
			}
		}
		if v != 0 {
			votes.of[v]++
			votes.answers++
		} else if fresh {
			all = false
		}
	}
	votes.complete = d.slot == 0 || all || now >= d.since+digestPatience
	return votes
}

// judge acts on the digests of one slot.
func (d *digests) judge(now time.Duration, votes digestVotes, applied paxos.Slot, out *outbox) {
	if d.slot == 0 || votes.answers < 2 {
		return
	}
	majority := uint64(0)
	for v, n := range votes.of {
		if n >= votes.quorum {
			majority = v
		}
	}
	contradicted := majority != 0 && d.own != 0 && d.own != majority
	switch {
	case d.reload != nil:
	case contradicted && now < d.retryAt:
		if !d.differs {
			d.differs = true
			out.warn("the state of this member differs from that of the majority again: run the same release on every member; the next attempt follows later",
				"slot", d.slot, "in", (d.retryAt - now).Round(time.Second))
		}
	case contradicted:
		d.reload = &reload{from: applied}
		out.warn("the state of this member differs from that of the majority: it keeps its log and its vote, and loads the state from the leader", "slot", d.slot)
	case majority == 0 && len(votes.of) > 1 && votes.complete && !d.differs:
		d.differs = true
		out.warn("the states of the members differ, and no majority agrees: nothing is changed; see docs/troubleshooting.md#members-that-differ", "slot", d.slot)
	case len(votes.of) == 1 && votes.complete && d.differs:
		d.differs = false
		out.event("the states of the members agree again", "slot", d.slot)
	}
}

// tickDigests compares the reports of the members.
func (r *Replica) tickDigests() {
	d := &r.digests
	if r.now.Mono < d.lookAt {
		return
	}
	d.lookAt = r.now.Mono + digestInterval
	r.serveReloads()
	if r.hasLeader && !r.leading {
		if s := r.reports.of[r.leader].DigestSlot; s != 0 {
			d.compare(s, r.now.Mono)
		}
	}
	votes := d.count(r.now.Mono, r.Members().Voters, r.id.Index, &r.reports)
	d.judge(r.now.Mono, votes, r.core.Applied(), &r.out)
	if d.reload != nil && r.leading {
		var wrong []paxos.ReplicaID
		for i := range r.Members().All().All() {
			if r.reports.of[i].Reload != 0 {
				wrong = append(wrong, i)
			}
		}
		r.core.TransferLeadership(wrong...)
	}
	if r.leading && d.reload == nil && votes.complete {
		d.compare(r.core.Applied()/digestSpacing*digestSpacing, r.now.Mono)
	}
}

// serveReloads makes the leader send a snapshot to the members that ask for one.
func (r *Replica) serveReloads() {
	if !r.leading || r.digests.reload != nil {
		return
	}
	for i := range r.Members().All().All() {
		report := &r.reports.of[i]
		if i == r.id.Index || report.Reload == 0 || r.transfers.Receivers().Has(i) || r.now.Mono >= report.at+2*memberReportInterval {
			continue
		}
		continued := r.transfers.Continue(r.transferFacts(), i, report.Reload)
		if continued {
			continue
		}
		if r.snapshots.newest.Slot >= report.Reload {
			r.transfers.Offer(r.transferFacts(), i)
		} else {
			r.TakeSnapshot()
		}
	}
}

// replaceState replaces a contradicted state by a snapshot. The next turns apply
// the later entries again. The core has applied them already.
func (r *Replica) replaceState(loaded *LoadedSnapshot) {
	entries := r.digests.reload.entries
	for len(entries) > 0 && entries[0].Slot <= loaded.Header.Slot {
		entries = entries[1:]
	}
	r.replaceMachine(loaded.Machine)
	r.restoreClock(loaded.Header)
	r.digests = digests{chain: loaded.Header.Digest, retryAt: r.now.Mono + reloadPause}
	r.exec, r.receipts = execution{redo: entries}, receipts{}
}

// StateDiffers reports whether the state of this member is known to be wrong, or the states
// of the members differ without a majority.
func (r *Replica) StateDiffers() bool { return r.digests.differs || r.digests.reload != nil }
