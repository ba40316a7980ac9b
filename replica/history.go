package replica

import (
	"math"

	"diskv/internal/release"
	"diskv/paxos"
)

// An archive keeps the chosen entries of a group beyond its log. A restore is only right if it begins with the
// state of one slot, and applies the later entries exactly as a member did. So the replica names each state by a
// position, captures one on request, and lends its own code for entries to a [Player].

// Position names the state of a group after a slot.
type Position struct {
	Slot   paxos.Slot
	Date   int64  // ns since the Unix epoch
	Digest uint64 // of all replies and changes so far; 0: not known
}

// Contradicts reports whether two positions prove different states at one slot.
func (p Position) Contradicts(q Position) bool {
	return p.Slot == q.Slot && p.Digest != q.Digest && p.Digest != 0 && q.Digest != 0
}

// Position returns the position of the snapshot.
func (h *SnapshotHeader) Position() Position {
	return Position{Slot: h.Slot, Date: h.LogTime + h.WallOffset, Digest: h.Digest}
}

// Position returns the position of the state. ok is false in the middle of a slot, and
// before the group has formed.
func (r *Replica) Position() (p Position, ok bool) {
	if r.core == nil || !r.exec.whole() {
		return Position{}, false
	}
	h := r.headerAt(r.core.Applied())
	return h.Position(), true
}

// Doubted returns the last slot at which the state of some member is known to have differed
// from that of others, or 0. The result lasts only until that member is repaired.
func (r *Replica) Doubted() (s paxos.Slot) {
	if r.StateDiffers() {
		s = r.core.Applied()
	}
	for i := range r.Members().All().All() {
		asked := r.reports.of[i].Reload
		onlyBehind := r.reports.lacksRoom(i) && r.diskReports.of[i].known && r.diskReports.of[i].Copies.Applied < asked // see lowDisk
		if !onlyBehind {
			s = max(s, asked)
		}
	}
	return s
}

// headerAt describes the machine, which has just applied a slot. It omits the hard state.
func (r *Replica) headerAt(s paxos.Slot) SnapshotHeader {
	h := SnapshotHeader{Slot: s, LogTime: r.clock.Applied(), WallOffset: r.clock.Offset(), Level: r.levels.group, Digest: r.digests.chain}
	if peak := r.clock.Peak(); h.Level >= release.DateLeaps {
		h.PeakDate, h.PeakOffset = peak.Date, peak.Offset
	}
	return h
}

// snapshotTask returns the present state, which must be that of a whole slot.
func (r *Replica) snapshotTask() *SnapshotTask {
	task := &SnapshotTask{Header: r.headerAt(r.core.Applied()), Image: r.machine.Image()}
	task.Header.State = paxos.AppendHardState(nil, r.core.SnapshotState())
	return task
}

// Capture requests a state with every write that was acknowledged before the call. It
// proposes an empty batch, which proves the leadership and dates the state. The replica
// calls done once, with nil unless it leads until that batch is applied. A member that cannot repair its
// files gives the state that it has.
func (r *Replica) Capture(done func(*SnapshotTask)) {
	if r.stranded() {
		done(r.snapshotTask())
		return
	}
	if r.leading && !r.suspect() {
		if slot, ok := r.proposeBatch(nil); ok {
			r.captures.add(slot, done)
			return
		}
	}
	done(nil)
}

// Player applies chosen entries exactly as a replica does, but without a group.
type Player struct {
	r    Replica
	slot paxos.Slot
}

// NewPlayer returns a player for the machine of a snapshot. An empty machine has the zero header.
func NewPlayer(m StateMachine, h SnapshotHeader) (*Player, error) {
	p := &Player{slot: h.Slot}
	r := &p.r
	r.opts.setDefaults()
	r.machine = resolve(m)
	r.connectParts()
	r.SetAddresses(nil)
	r.digests.chain = h.Digest
	r.restoreClock(h)
	if h.Slot == 0 {
		r.digests.chain = firstDigest
	}
	return p, r.levels.set(max(h.Level, release.Initial))
}

// Apply applies the entry of the next slot.
func (p *Player) Apply(e paxos.Entry) error {
	p.slot, p.r.exec = e.Slot, execution{left: math.MaxInt64, redo: []paxos.Entry{e}}
	p.r.values.announce(e)
	return p.r.apply(e)
}

// Header describes the present state. It has no hard state.
func (p *Player) Header() SnapshotHeader { return p.r.headerAt(p.slot) }
