package replica

import (
	"time"

	"diskv/paxos"
)

// applyLag tells whether a follower applies the log promptly. A follower answers its clients from its own
// state, so one that lags would keep them waiting although the group is fast. It forwards their commands
// instead. Each measurement takes the time until the follower has applied the leader's commit index of
// its beginning.
type applyLag struct {
	leaderCommit paxos.Slot
	heard        bool          // leaderCommit is known
	heardAt      time.Duration // see CutOff
	movedAt      time.Duration // time of its last rise
	target       paxos.Slot
	since        time.Duration
	overdue      bool // the present measurement has taken too long
	prompt       bool

	sharedAt time.Duration // see tickSharing
}

const (
	// maxLag is the longest measurement of a prompt follower, in election timeouts.
	maxLag = 3
	// sharingInterval is the time between two calls of tickSharing.
	sharingInterval = 10 * time.Millisecond
)

// hearCommit takes the commit index of a leader.
func (p *applyLag) hearCommit(now time.Duration, commit paxos.Slot) {
	if commit > p.leaderCommit {
		p.leaderCommit, p.movedAt = commit, now
	}
	if !p.heard {
		p.heard = true
		p.target = commit
		p.since = now
	}
}

// lead counts a leader as prompt.
func (p *applyLag) lead(now time.Duration, opts *Options) {
	p.heard = true
	p.prompt = true
	p.overdue = false
	p.target = 0
	p.since = now
	p.heardAt = now - opts.electionTimeout()
}

// measure continues the measurement of a follower.
func (p *applyLag) measure(now time.Duration, opts *Options, applied paxos.Slot, paused bool) {
	switch {
	case !p.heard:
	case applied >= p.target:
		p.prompt, p.overdue = !p.overdue, false
		p.target, p.since = p.leaderCommit, now
	case paused && now > p.movedAt+opts.probeInterval(): // the leader is no faster
		p.since = now
	case now > p.since+maxLag*opts.electionTimeout():
		p.prompt, p.overdue = false, true
	}
}

// Serves reports whether this member takes requests with [Replica.Submit], [Replica.ReadHere] and
// [Replica.Await]. A follower does while it applies the log promptly, also during an election. If it waits for a damaged
// value like its leader, it takes them to refuse them, because forwarding would only delay the error.
func (r *Replica) Serves() bool {
	if r.leading || r.values.groupDown {
		return true
	}
	return r.applyLag.prompt && !r.opts.LeaderOnly && r.Numbers() && !r.HasLostDisk() && r.digests.reload == nil && !r.download.Active() &&
		!r.reports.lacksRoom(r.id.Index) && !r.values.hung && !r.values.incomplete()
}

// CutOff reports whether the group may have changed keys long ago, and this member has not applied that: it
// lags, or has heard no leader for two election timeouts. An ordinary election is shorter. A leader learns of its
// isolation late, so it has only one timeout left then.
func (r *Replica) CutOff() bool {
	return !r.leading && (r.applyLag.overdue || r.now.Mono > r.applyLag.heardAt+2*r.opts.electionTimeout())
}

// ElectionTimeout returns [Options.ElectionTimeout], or its default.
func (r *Replica) ElectionTimeout() time.Duration { return r.opts.electionTimeout() }

func (r *Replica) measurePace() {
	if r.leading {
		r.applyLag.lead(r.now.Mono, &r.opts)
	} else {
		r.applyLag.measure(r.now.Mono, &r.opts, r.core.Applied(), r.exec.paused)
	}
}

// tickSharing sends news that no request waits for. A leader announces its commit index, so that
// followers soon invalidate caches and wake readers. Each member reports samples of its reads, so that
// the next leader knows them too.
func (r *Replica) tickSharing() {
	if r.now.Mono < r.applyLag.sharedAt+sharingInterval || !r.Numbers() {
		return
	}
	r.applyLag.sharedAt = r.now.Mono
	if r.leading {
		for id := range r.others().All() {
			r.core.Announce(id, min(r.core.Commit(), r.core.Held(id))) // a later slot would cut the batch of the reserve short
		}
	}
	if m := r.machine.sampling; m != nil {
		if list := m.TakeSamples(r.others() != 0); len(list) > 0 {
			r.out.broadcast(r.others(), paxos.Samples{List: list})
		}
	}
}

// announce makes a leader tell some members at once when a slot is chosen.
func (r *Replica) announce(to paxos.Members, s paxos.Slot) {
	for id := range (to & r.Members().All()).All() {
		r.core.Announce(id, s)
	}
}

// Hasten makes a leader send its entries to all members at once for a while, despite
// [Options.ReserveDelay]. It serves clients that wait for more copies than those of a quorum.
func (r *Replica) Hasten() {
	for id := range r.others().All() {
		if r.leading {
			r.core.Serving(id)
		}
	}
}
