package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/paxos"
)

// rollbackDetector recognises a member that has started from an old copy of its disk. Such a member has forgotten
// promises and entries, and its vote could overrule an acknowledged write. So each member remembers how
// far the others' disks have come, and tells each one at its start. A member that holds less than another
// one remembers has lost its disk.
//
// This is a best effort, and no argument for safety depends on it. To avoid false alarms,
// a replica remembers only state that was durable when the member reported it.
type rollbackDetector struct {
	self *Identity
	out  *outbox

	memory  peerMemory
	dirty   bool          // memory has changed since it was last stored
	storeAt time.Duration // time of the next write for small changes
	asked   members       // started members that get an answer after the next write
	storing *storing

	// State of the own disk.
	told   members // members that have answered since this process started
	sayAt  time.Duration
	growAt time.Duration // see announceGrowth
	// start is the content of the own disk at the start of the process, or at the last
	// announcement. It is empty if this replica was no voter then. said adds the later
	// acknowledgements to each member. It is the most that the member can
	// remember.
	start paxos.Holding
	said  [paxos.MaxReplicas]paxos.Holding
}

// members is a set of members.
type members [paxos.MaxReplicas]bool

// storing is a memory that is being written to the disk.
type storing struct {
	memory peerMemory
	answer members // the members that get an answer after the write
}

// peerMemory is the content of the file PEERS.
type peerMemory [paxos.MaxReplicas]rememberedDisk

// rememberedDisk is the highest known state of a disk. A zero nonce means an
// unknown disk.
type rememberedDisk struct {
	nonce uint64
	paxos.Holding
}

const (
	// startedInterval is the time between two announcements of a start to
	// members that have not answered.
	startedInterval = time.Second
	// peersInterval is the time between two writes of acknowledgements to the
	// disk. A start is written at once.
	peersInterval = 10 * time.Second
)

// hear adds the durable state from a message of the disk's member. It reports
// whether the memory has changed.
func (d *rememberedDisk) hear(h paxos.Holding) bool {
	old := *d
	if h.BootID != 0 && (d.BootID == 0 || h.Boot > d.Boot) { // some messages have no boot number
		d.Boot, d.BootID = h.Boot, h.BootID
	}
	grow(&d.Holding, h)
	return *d != old
}

// grow raises the slot and the ballot of h to the values of o.
func grow(h *paxos.Holding, o paxos.Holding) {
	h.Last = max(h.Last, o.Last)
	if h.Promised.Less(o.Promised) {
		h.Promised = o.Promised
	}
}

// acknowledges returns the state that a message declares durable on its
// sender's disk.
func acknowledges(m paxos.Message) (paxos.Holding, bool) {
	switch m := m.(type) {
	case paxos.Accepted:
		return paxos.Holding{Last: m.Through, Promised: m.Ballot}, true
	case paxos.Promise:
		return paxos.Holding{Promised: m.Ballot}, true
	case paxos.Prepare:
		return paxos.Holding{Promised: m.Ballot}, true
	case paxos.Started:
		return m.Holding, true
	}
	return paxos.Holding{}, false
}

// begin prepares the announcement of a voter's start. durable is the slot and the ballot on its disk. It
// is empty for a replica that has just become a voter, whose state may not be durable yet.
func (p *rollbackDetector) begin(now time.Duration, durable paxos.Holding) {
	p.start = durable
	p.start.Boot, p.start.BootID = p.self.Boot, p.self.BootID
	for i := range p.said {
		p.said[i] = p.start
	}
	p.told = members{}
	p.sayAt = now
	p.storeAt = now + peersInterval
	p.growAt = now + peersInterval
}

// tick repeats unanswered announcements, and writes the memory from time
// to time.
func (p *rollbackDetector) tick(now time.Duration, others paxos.Members, leading bool, applied paxos.Slot) {
	if p.self.Phase == PhaseMember && now >= p.sayAt {
		p.sayAt = now + startedInterval
		for id := range others.All() {
			if !p.told[id] {
				p.out.send(id, paxos.Started{Holding: p.start})
			}
		}
	}
	if leading && now >= p.growAt && applied > p.start.Last {
		p.announceGrowth(now, others, applied)
	}
	if p.dirty && now >= p.storeAt {
		p.store(now)
	}
}

// announceGrowth tells the followers how far the leader's log has grown. They hear no
// acknowledgements from it, and could not recognise a copy from its present term otherwise.
func (p *rollbackDetector) announceGrowth(now time.Duration, others paxos.Members, applied paxos.Slot) {
	p.growAt, p.start.Last = now+peersInterval, applied
	for i := range p.said {
		grow(&p.said[i], p.start)
	}
	p.out.broadcast(others, paxos.Started{Holding: p.start})
}

// recordSent records the acknowledgements in outgoing messages.
func (p *rollbackDetector) recordSent(messages []paxos.Envelope) {
	for _, e := range messages {
		if h, ok := acknowledges(e.Message); ok {
			grow(&p.said[e.To], h)
		}
	}
}

// hear records the durable state that a member reports from its last chosen disk.
func (p *rollbackDetector) hear(e paxos.Envelope, h paxos.Holding) {
	d := &p.memory[e.From]
	if d.nonce != e.Incarnation.Nonce {
		*d = rememberedDisk{nonce: e.Incarnation.Nonce}
	}
	if d.hear(h) {
		p.dirty = true
	}
}

// onStarted sends a started member the remembered state of its disk. If
// necessary it stores that state first. chosen is the member's last chosen disk.
func (p *rollbackDetector) onStarted(now time.Duration, e paxos.Envelope, chosen paxos.Incarnation) {
	switch {
	case chosen.Nonce != e.Incarnation.Nonce:
		// Unless this replica lags, the disk has a successor. A group of two finds no leader that could say so.
		p.out.send(e.From, paxos.RejoinNotice{Chosen: chosen})
	case p.dirty || p.storing != nil:
		p.asked[e.From] = true
		p.store(now)
	default:
		p.answerStarted(e.From, p.memory[e.From])
	}
}

func (p *rollbackDetector) answerStarted(to paxos.ReplicaID, d rememberedDisk) {
	p.out.send(to, paxos.Remembered{Nonce: d.nonce, Holding: d.Holding})
}

// store requests a write of the memory, unless one is under way.
func (p *rollbackDetector) store(now time.Duration) {
	if p.storing != nil {
		return
	}
	p.storing = &storing{memory: p.memory, answer: p.asked}
	p.asked = members{}
	p.dirty = false
	p.storeAt = now + peersInterval
	p.out.Peers = encodePeers(p.self.Cluster, &p.memory)
}

// stored takes the outcome of a write of the memory.
func (p *rollbackDetector) stored(now time.Duration, err error) {
	stored := p.storing
	p.storing = nil
	if err != nil {
		p.dirty, p.asked = true, members{}
		p.out.warn("the record of the other members' disks could not be written", "error", err.Error())
		return
	}
	for id, answer := range stored.answer {
		if answer {
			p.answerStarted(paxos.ReplicaID(id), stored.memory[id])
		}
	}
	if p.asked != (members{}) {
		p.store(now)
	}
}

// onRemembered compares a member's memory of this disk with the most that the
// member can remember. If the member remembers more, this disk is an old copy, and lost says why.
func (p *rollbackDetector) onRemembered(from paxos.ReplicaID, m paxos.Remembered) (lost string) {
	if p.self.Phase != PhaseMember || m.Nonce != p.self.Incarnation.Nonce {
		return ""
	}
	p.told[from] = true
	said := p.said[from]
	var what string
	switch {
	case m.Boot > p.self.Boot, m.Boot == p.self.Boot && m.BootID != p.self.BootID:
		what = fmt.Sprintf("start %d of this disk, and this one, number %d, is another", m.Boot, p.self.Boot)
	case m.Last > said.Last:
		what = fmt.Sprintf("slot %d in this log, which ended at slot %d", m.Last, said.Last)
	case said.Promised.Less(m.Promised):
		what = fmt.Sprintf("that this disk promised ballot %v, which promised %v", m.Promised, said.Promised)
	default:
		return ""
	}
	return fmt.Sprintf("member %d remembers %s; it is an old copy", from, what)
}

// PeersStored answers the Peers of an Output. After an error nothing has
// changed. The replica tries again later, or when a member asks again.
func (r *Replica) PeersStored(err error) { r.rollbackDetector.stored(r.now.Mono, err) }

// startPeers announces the start of this voter to the other members; see [rollbackDetector.begin].
func (r *Replica) startPeers(durable paxos.Holding) {
	r.rollbackDetector.begin(r.now.Mono, durable)
	r.rollbackDetector.tick(r.now.Mono, r.others(), r.leading, r.core.Applied())
}

// isDiskOf reports whether a message comes from its member's last chosen disk.
func (r *Replica) isDiskOf(e paxos.Envelope) bool {
	return r.core.Incarnations()[e.From].Nonce == e.Incarnation.Nonce
}

// peersMagic and peersVersion begin the file PEERS. On disk.
const (
	peersMagic   = "DISKVPE\x00"
	peersVersion = 1
)

// encodePeers returns the content of the file PEERS:
//
//	magic 8 | version u8 | count u8 | reserved 6, zero | cluster u64 |
//	count times: nonce u64, boot u64, boot id u64, last slot u64, promised ballot |
//	crc32c u32 of all before
//
// The count includes the members up to the last one with a known disk.
func encodePeers(cluster paxos.ClusterID, m *peerMemory) []byte {
	n := len(m)
	for n > 0 && m[n-1] == (rememberedDisk{}) {
		n--
	}
	dst := []byte(peersMagic)
	dst = append(dst, peersVersion, byte(n), 0, 0, 0, 0, 0, 0)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(cluster))
	for _, d := range m[:n] {
		dst = binary.LittleEndian.AppendUint64(dst, d.nonce)
		dst = paxos.AppendHolding(dst, d.Holding)
	}
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst, castagnoli))
}

// decodePeers is the inverse of encodePeers.
func decodePeers(b []byte) (paxos.ClusterID, peerMemory, error) {
	var m peerMemory
	sum := len(b) - 4
	if sum < 0 || binary.LittleEndian.Uint32(b[sum:]) != crc32.Checksum(b[:sum], castagnoli) {
		return 0, m, fmt.Errorf("PEERS: its checksum is wrong")
	}
	if len(b) > len(peersMagic) && string(b[:len(peersMagic)]) == peersMagic && b[len(peersMagic)] != peersVersion {
		return 0, m, release.Unreadable("PEERS of version", b[len(peersMagic)], peersVersion)
	}
	r := wire.NewReader(b[:sum])
	magic, version, n, zero := r.Fixed(8), r.Uint8(), int(r.Uint8()), r.Fixed(6)
	cluster := paxos.ClusterID(r.Uint64())
	if r.Err() == nil && (string(magic) != peersMagic || version != peersVersion || string(zero) != "\x00\x00\x00\x00\x00\x00" || n > len(m)) {
		r.Fail(fmt.Errorf("%w: version %d with %d members", wire.ErrBadValue, version, n))
	}
	for i := 0; i < n && r.Err() == nil; i++ {
		m[i] = rememberedDisk{nonce: r.Uint64(), Holding: paxos.ReadHolding(r)}
	}
	if r.Err() == nil && n > 0 && m[n-1] == (rememberedDisk{}) {
		r.Fail(fmt.Errorf("%w: %d members with nothing at their end", wire.ErrBadValue, n))
	}
	if err := r.Close(); err != nil {
		return 0, peerMemory{}, fmt.Errorf("PEERS: %w", err)
	}
	return cluster, m, nil
}

// CheckPeers returns an error if the content of the file PEERS is invalid. A
// replica treats an invalid file like a missing one.
func CheckPeers(content []byte) error {
	_, _, err := decodePeers(content)
	return err
}

// restore restores the memory of the other members' disks from the file PEERS. A
// damaged file, or one of another cluster, counts as empty. The error wraps
// [release.ErrOther].
func (p *rollbackDetector) restore(content []byte) error {
	if len(content) == 0 {
		return nil
	}
	cluster, m, err := decodePeers(content)
	switch {
	case errors.Is(err, release.ErrOther):
		return err
	case err != nil:
		p.out.warn("the record of the other members' disks is lost", "error", err.Error())
	case cluster == p.self.Cluster:
		p.memory = m
	}
	return nil
}
