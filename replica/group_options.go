package replica

import (
	"time"

	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/paxos"
)

// optionReports holds what the members tell about their options. Some options, such as the archive, must be the same
// at all members, or the group would change its behaviour at a failover. So the leader turns the members' flags into
// options of the group; see package groupopt. It also leaves the leadership to another member while it
// cannot write the archive, because only a leader writes it.
type optionReports struct {
	self      paxos.ReplicaID
	resources *Resources
	out       *outbox

	own     *groupopt.Flags // nil: this replica takes no part
	encoded []byte
	of      [paxos.MaxReplicas]heardProfile
	poll    groupopt.Poll
	pollAt  time.Duration
	applied groupopt.Stored // as OnOptions last saw it

	unfitSince time.Duration // as a leader; 0: it can write the archive
	yieldedAt  time.Duration
	yields     int // recent hand-overs
}

// heardProfile is a profile and the time of its arrival.
type heardProfile struct {
	flags         groupopt.Flags
	cannotArchive bool
	maxMemory     uint64
	reportTime
}

const (
	pollInterval = 50 * time.Millisecond
	// A leader yields after yieldPatience election timeouts. That doubles with each of its hand-overs within yieldMemory,
	// because a store may refuse only the large objects, which only a leader writes.
	yieldPatience = 10
	yieldMemory   = time.Hour
	maxYields     = 8
)

// send follows each report.
func (p *optionReports) send(now time.Duration, others paxos.Members) {
	if p.own == nil {
		return
	}
	cannot, memory := p.resources.CannotArchive, p.resources.MemoryLimit
	p.of[p.self] = heardProfile{flags: *p.own, cannotArchive: cannot, maxMemory: memory, reportTime: reportedAt(now)}
	p.out.broadcast(others, paxos.Profile{CannotArchive: cannot, MaxMemory: memory, Flags: p.encoded})
}

func (p *optionReports) hear(now time.Duration, from paxos.ReplicaID, m paxos.Profile) {
	flags, err := groupopt.DecodeFlags(m.Flags)
	p.of[from] = heardProfile{flags: flags, cannotArchive: m.CannotArchive, maxMemory: m.MaxMemory, reportTime: reportTime{at: now, known: err == nil}}
}

// recent returns the profile of a member, or nil without a recent one.
func (p *optionReports) recent(now time.Duration, id paxos.ReplicaID) *heardProfile {
	if heard := &p.of[id]; heard.fresh(now) {
		return heard
	}
	return nil
}

// cannotArchive reports whether a member has recently said that it cannot write the archive.
func (p *optionReports) cannotArchive(now time.Duration, id paxos.ReplicaID) bool {
	heard := p.recent(now, id)
	return heard != nil && heard.cannotArchive
}

// wouldEndArchive reports whether the archive depends on this member rather than another one.
func (p *optionReports) wouldEndArchive(now time.Duration, id paxos.ReplicaID) bool {
	return p.cannotArchive(now, id) && !p.resources.CannotArchive
}

// appendFlags appends the flags of all voters. It returns nil if one has no recent profile, or while one waits alone.
func (p *optionReports) appendFlags(dst []groupopt.Flags, now time.Duration, m *paxos.Membership) []groupopt.Flags {
	if waitsAlone(m) {
		return nil
	}
	for id := range m.Voters.All() {
		heard := p.recent(now, id)
		if heard == nil {
			return nil
		}
		dst = append(dst, heard.flags)
	}
	return dst
}

// shouldYield reports whether this member has led for too long without being able to write the archive.
func (p *optionReports) shouldYield(now, electionTimeout time.Duration, leading bool) bool {
	if !leading || !p.resources.CannotArchive {
		p.unfitSince = 0
		return false
	}
	if p.unfitSince == 0 {
		p.unfitSince = now
	}
	if now > p.yieldedAt+yieldMemory {
		p.yields = 0
	}
	return now >= p.unfitSince+(yieldPatience*electionTimeout)<<p.yields
}

// yielded records a hand-over.
func (p *optionReports) yielded(now time.Duration) {
	p.unfitSince = 0
	p.yieldedAt = now
	p.yields = min(p.yields+1, maxYields)
	p.out.warn("this member cannot write the archive, so it hands the leadership over to one that can")
}

// SetFlags tells the replica the options with which its process was started.
func (r *Replica) SetFlags(f groupopt.Flags) {
	r.optionReports.own, r.optionReports.encoded = &f, f.Append(nil)
	if least := r.opts.LeastDatabases; least != nil {
		r.optionReports.poll.LeastDatabases = func() int { return least(r) }
	}
}

// GroupOptions returns the options that the group stores. The caller must not keep or change them.
func (r *Replica) GroupOptions() *groupopt.Stored {
	if m := r.machine.configured; m != nil {
		return m.GroupOptions()
	}
	return new(groupopt.Stored)
}

// publishOptions calls OnOptions if the options have changed.
func (r *Replica) publishOptions() {
	if r.opts.OnOptions != nil && *r.GroupOptions() != r.optionReports.applied {
		r.optionReports.applied = *r.GroupOptions()
		r.opts.OnOptions(&r.optionReports.applied)
	}
}

func (r *Replica) tickProfiles() {
	p := &r.optionReports
	if p.own == nil || r.levels.group < release.Floor || r.now.Mono < p.pollAt {
		return
	}
	p.pollAt = r.now.Mono + pollInterval
	if p.shouldYield(r.now.Mono, r.opts.electionTimeout(), r.leading) {
		r.yieldArchive()
	}
	voters := p.appendFlags(make([]groupopt.Flags, 0, paxos.MaxReplicas), r.now.Mono, r.Members())
	if len(voters) == 0 || !r.exec.whole() {
		return
	}
	edit, due := p.poll.Next(r.GroupOptions(), voters)
	if first, lacking := p.own.FirstKey(r.GroupOptions()); lacking {
		edit, due = first, true // before the archive, which a member without this flag would otherwise write in plain text
	}
	if due && r.leading {
		r.Propose(OptionsToken{}, edit.Append(nil)) // a repetition has no effect
		if r.core.Applied() < r.core.Last() {
			p.pollAt = r.now.Mono + memberReportInterval/4
		}
	}
}

// OptionsToken is the token of the edits that a leader proposes by itself.
type OptionsToken struct{}

// yieldArchive hands the leadership over to a member that can write the archive, if there is one.
func (r *Replica) yieldArchive() {
	m := r.Members()
	able := (m.Voters & r.others() & r.core.Current() &^ r.unfit()).Where(func(id paxos.ReplicaID) bool {
		return r.optionReports.recent(r.now.Mono, id) != nil && !m.Places[id].Drained
	})
	var except []paxos.ReplicaID
	for id := range (m.Voters &^ able).All() {
		except = append(except, id)
	}
	if able == 0 {
		return
	}
	if r.core.TransferLeadership(except...) {
		r.optionReports.yielded(r.now.Mono)
	}
}
