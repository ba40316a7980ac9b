package lease

import (
	"math"
	"time"
)

// Members is the number of places in a group.
const Members = 7

// Timing has the durations of a [Grantor].
type Timing struct {
	Length   time.Duration // for which voters withhold; at most Longest
	Interval time.Duration // between two rounds
	Patience time.Duration // a holder is late if a chosen slot has waited so long for it
}

// Grantor is a leader's own lease, and its account of the leases of followers. It lasts for one term.
type Grantor struct {
	Timing

	wantedUntil time.Duration
	round       time.Duration // the newest
	voided      time.Duration // the rounds up to this one give no lease
	released    time.Duration // the voters were told so up to this one
	until       time.Duration
	loans       [Members]loan
}

// loan has the grants for one member. It outlasts a change of that member's machine, because the old
// one may still read.
type loan struct {
	asked   Request // not granted yet
	askedBy time.Duration

	Request               // the newest granted one
	until   time.Duration // 0: no grant
	slot    uint64        // see [Grant]
	held    uint64        // the holder has the slots up to this one

	awaited   uint64 // a chosen slot that waits for the holder; 0: none
	waitSince time.Duration
	recallAt  time.Duration

	ban, bannedUntil time.Duration

	settled, unsettled uint64 // as told to the holder
}

// The ban of a late holder doubles, until it has been punctual for a time. So a stumble costs its readers little, and
// a distant or overloaded member seldom delays a write.
const (
	shortestBan = 100 * time.Millisecond
	longestBan  = 30 * time.Second
	punctual    = 10 * time.Second
)

// Never is a time that does not come.
const Never = time.Duration(math.MaxInt64)

// Want records a read.
func (g *Grantor) Want(now time.Duration) { g.wantedUntil = now + interest }

// Idle reports whether the grantor has nothing to do.
func (g *Grantor) Idle(now time.Duration) bool { return now >= g.wantedUntil && !g.Lent() }

// BeginRound reports whether a round begins now. The time is its name.
func (g *Grantor) BeginRound(now time.Duration) bool {
	if now >= g.wantedUntil || g.round != 0 && now < g.round+g.Interval {
		return false
	}
	g.round = now
	return true
}

// Round returns the newest round.
func (g *Grantor) Round() time.Duration { return g.round }

// Confirmed takes the newest round that a quorum has confirmed. The lease counts from the start of the round.
func (g *Grantor) Confirmed(round time.Duration) {
	if round > g.voided {
		g.until = max(g.until, round+margin(g.Length))
	}
}

// End returns the end of the leader's own lease.
func (g *Grantor) End() time.Duration { return g.until }

// Void ends the leader's own lease. The rounds so far give no other.
func (g *Grantor) Void() { g.voided, g.until = g.round, 0 }

// Release reports whether the voters may stop withholding for the rounds so far, and whether that is news.
func (g *Grantor) Release() (ok, news bool) {
	if g.Lent() {
		return false, false
	}
	g.Void()
	news, g.released = g.released < g.round, g.round
	return true, news
}

// Ask takes a member's request.
func (g *Grantor) Ask(now time.Duration, id uint8, q Request) {
	g.Want(now)
	g.loans[id].asked, g.loans[id].askedBy = q, now+g.Interval
}

// Grant answers a member's request, if it has one that the leader can grant. last is the end of the leader's log.
func (g *Grantor) Grant(now time.Duration, id uint8, last uint64) (_ Grant, ok bool) {
	l := &g.loans[id]
	if now >= l.askedBy || now >= g.until || now < l.bannedUntil || l.until != 0 && l.Process != l.asked.Process {
		return Grant{}, false
	}
	if l.until == 0 {
		l.Request = l.asked
		l.slot = last
		l.unsettled = last
	}
	l.AskedAt = max(l.AskedAt, l.asked.AskedAt)
	l.until = max(l.until, g.until)
	l.askedBy = 0
	return Grant{Request: l.asked, Length: g.until - now, Slot: l.slot}, true
}

// Holds reports whether a member may have a lease.
func (g *Grantor) Holds(id uint8) bool { return g.loans[id].until != 0 }

// Lent reports whether any member may have a lease.
func (g *Grantor) Lent() bool { return g.LentUntil() != 0 }

// LentUntil returns the end of the last grant, or 0.
func (g *Grantor) LentUntil() (end time.Duration) {
	for i := range g.loans {
		end = max(end, g.loans[i].until)
	}
	return end
}

// Held records that a process has the slots up to one, in memory at least.
func (g *Grantor) Held(id uint8, process, slot uint64) {
	if l := &g.loans[id]; l.until != 0 && l.Process == process {
		l.held = max(l.held, slot)
		if l.held >= l.awaited {
			l.awaited = 0
		}
	}
}

// Visible returns the last of the chosen slots that no holder lacks.
func (g *Grantor) Visible(now time.Duration, chosen uint64) uint64 {
	visible := chosen
	for i := range g.loans {
		l := &g.loans[i]
		if known := max(l.slot, l.held); l.until != 0 && known < chosen {
			visible = min(visible, known)
			if l.awaited == 0 {
				l.awaited, l.waitSince = chosen, now
			}
		}
	}
	return visible
}

// Recall reports whether the leader asks a holder for its lease now. It does so if the holder is late, or if
// it must. The caller has passed on all reports of holders that have arrived.
func (g *Grantor) Recall(now time.Duration, id uint8, must bool) bool {
	l := &g.loans[id]
	if l.awaited != 0 && now >= l.waitSince+g.Patience && now >= l.bannedUntil {
		g.Ban(now, id)
	}
	if l.until == 0 || !must && now >= l.bannedUntil || now < l.recallAt {
		return false
	}
	l.recallAt = now + g.Interval
	return true
}

// Ban makes the leader recall a member's lease, and grant it no other for a while.
func (g *Grantor) Ban(now time.Duration, id uint8) {
	l := &g.loans[id]
	if now > l.bannedUntil+punctual {
		l.ban = 0
	}
	l.ban = min(max(2*l.ban, shortestBan), longestBan)
	l.bannedUntil = now + l.ban
}

// Returned ends the grants for the requests of a process up to one.
func (g *Grantor) Returned(id uint8, last Request) {
	l := &g.loans[id]
	if l.asked.Process == last.Process && l.asked.AskedAt <= last.AskedAt {
		l.askedBy = 0
	}
	if l.Process == last.Process && l.AskedAt <= last.AskedAt {
		l.end()
	}
}

// Expire ends the grants whose time has passed, and reports whether there were any.
func (g *Grantor) Expire(now time.Duration) (ended bool) {
	for i := range g.loans {
		if l := &g.loans[i]; l.until != 0 && now >= l.until {
			l.end()
			ended = true
		}
	}
	return ended
}

func (l *loan) end() {
	*l = loan{asked: l.asked, askedBy: l.askedBy, ban: l.ban, bannedUntil: l.bannedUntil}
}

// Unsettle records that a member is sent a slot while clients are blocked. It reports whether the member must know.
func (g *Grantor) Unsettle(id uint8, slot uint64) bool {
	l := &g.loans[id]
	l.unsettled = max(l.unsettled, slot)
	return l.until != 0
}

// Settle reports whether a holder waits for the news that the slots up to one are settled.
func (g *Grantor) Settle(id uint8, slot uint64) (news bool) {
	l := &g.loans[id]
	news = l.until != 0 && l.settled < min(slot, l.unsettled)
	if news {
		l.settled = slot
	}
	return news
}

// NextTick returns the time of the next round, or the next at which a holder is late or its grant ends.
func (g *Grantor) NextTick(now time.Duration) time.Duration {
	next := Never
	consider := func(at time.Duration) {
		if at > now {
			next = min(next, at)
		}
	}
	if at := g.round + g.Interval; at < g.wantedUntil {
		consider(at)
	}
	for i := range g.loans {
		l := &g.loans[i]
		consider(l.until)
		if l.awaited != 0 {
			consider(l.waitSince + g.Patience)
		}
	}
	return next
}
