package replica

import "time"

// A replica has no timers: every timeout is a comparison in Tick. Frequent ticks would keep an idle member's
// processor awake, and rare ones would delay requests. So the replica tells its driver when it needs the next one.

const (
	// choreInterval is the least time between two runs of the chores. A busy member has a round for nearly each message.
	choreInterval = 2 * time.Millisecond
	// settlingTime follows a change of the leader. A new one proposes its level and its options step by step, so each round does the chores.
	settlingTime = time.Second
)

// chores tells when the regular tasks are due.
type chores struct{ next, settledAt time.Duration }

// begin reports whether they are due, and notes that they are done.
func (c *chores) begin(now time.Duration) (due bool) {
	due = now >= c.next || now < c.settledAt
	if due {
		c.next = now + choreInterval
	}
	return due
}

// unsettle follows a change of the leader.
func (c *chores) unsettle(now time.Duration) { c.settledAt = now + settlingTime }

// Tick sets the time. The driver must call it before every other input.
func (r *Replica) Tick(now Time) {
	passed := now.Mono - r.now.Mono
	r.now = now
	if r.core == nil {
		r.tickForming()
		return
	}
	r.values.fetcher.Now = now.Mono
	r.watchClock()
	r.core.Tick(now.Mono)
	r.updateRole()
	if due := r.chores.begin(now.Mono); due {
		r.doChores(passed)
	}
	r.tickSnapshots()
	r.tickClock()
	r.tickReports()
}

// doChores does the regular tasks that can wait for some milliseconds. A tick precedes the inputs of its round, so none of them
// can answer an input before the next tick anyway.
func (r *Replica) doChores(sinceLastTick time.Duration) {
	r.tickValues()
	r.tickBusy()
	r.expireRequests(sinceLastTick)
	r.measurePace()
	r.tickSender()
	r.tickIntake()
	r.tickReads()
	r.tickSharing()
	r.tickReceipts()
	r.tickRecovery()
	r.rollbackDetector.tick(r.now.Mono, r.others(), r.leading, r.core.Applied())
	r.tickLevels()
	r.tickProfiles()
	r.tickMembers()
	r.tickDigests()
	r.appliedHistory.tick(r.now.Mono, r.core.Applied())
	if r.opts.ProbesDisk {
		if r.disk.beginProbe(r.now.Mono) {
			r.out.ProbeDisk = true
		}
	}
}

// restAfter is the time without records, replies and applied slots after which a replica may be
// idle. The work that follows a request, such as announcing its slot, ends earlier.
const restAfter = 100 * time.Millisecond

// longestRest keeps the regular tasks of a follower going when heartbeats stay away.
const longestRest = 300 * time.Millisecond

// NextTick returns the time by which the driver should call Tick and Output again, unless an input
// comes first. A replica with work asks for a tick after interval at the latest. An idle leader
// waits for its next heartbeat, and an idle follower for its election. Their regular tasks take
// place with the heartbeats.
func (r *Replica) NextTick(interval time.Duration) time.Duration {
	soon := r.now.Mono + interval
	if r.core == nil {
		return soon
	}
	if at, holding := r.proposals.gather.Deadline(r.now.Mono); holding {
		soon = min(soon, at)
	}
	paced := false
	for _, at := range [...]time.Duration{r.transfers.ReadyAt(), r.download.ReadyAt()} {
		if at > r.now.Mono {
			soon, paced = min(soon, at), true
		}
	}
	due, rests := r.core.NextTick()
	switch {
	case due <= r.now.Mono: // the core waits for its disk
		return soon
	case !rests || paced || r.download.Active() || !r.idle():
		return min(due, soon)
	case r.sender.HasWaits():
		probeAt, _ := r.sender.NextProbe()
		due = min(due, max(probeAt, soon))
	}
	return min(due, r.now.Mono+min(r.opts.electionTimeout(), longestRest))
}

// idle reports whether this member has had no work for a while, and only blocked commands wait.
func (r *Replica) idle() bool {
	_, connected := r.sender.NextProbe()
	requests := len(r.proposals.queue) + len(r.proposals.waiting) + len(r.intake.queue)
	return requests == 0 && !r.sender.HasCommands() && r.now.Mono >= max(r.workedAt, r.runner.appliedAt)+restAfter &&
		(connected || !r.sender.HasWaits()) && r.id.Phase == PhaseMember && !r.Founding() && !r.levels.mustRise() && !r.Busy() && !r.clock.Doubts() && !r.reads.needTicks()
}
