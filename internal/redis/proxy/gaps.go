package proxy

import (
	"maps"
	"slices"
	"time"

	"diskv/internal/redis/resume"
)

// With Redis, a subscriber misses messages only if its connection breaks, and applications rely on that. Behind the proxy it resumes
// at the next member (following.go). Where that cannot be proved to be whole, it has a gap, and its connection closes.
//
// Many subscribers try only a few times to connect again, and then reload what they may have missed. So the proxy closes one only
// when a member answers again, or when its patience ends.

// absence is the time of a subscriber between two links.
type absence struct {
	begun   bool
	since   time.Duration
	proved  bool     // the new link has replayed all missed messages
	gap     bool     // it may have cost messages
	counted bool     // that gap, since the last link that could pass on messages
	asked   []string // the members that lack some of those messages

	servedAt time.Duration // the last tick at which it had a link, and a member was ready
}

// beginAbsence notes that a link has failed, which may have passed on messages.
func (c *Conn) beginAbsence(passedMessages bool) {
	if c.state.subscriptions() == 0 {
		return
	}
	if !c.absence.begun {
		c.absence = absence{begun: true, since: c.now, servedAt: c.absence.servedAt}
	}
	c.absence.proved = false
	c.absence.counted = c.absence.counted && !passedMessages
	if len(c.cursor) == 0 {
		c.noteGap()
	}
}

// watchAbsence counts the gap of a subscriber that has been away for longer than the members keep messages, and closes one whose
// patience has ended. Its link may still lead to a member that is cut off. It returns whether it has done either.
func (c *Conn) watchAbsence() (acted bool) {
	a := &c.absence
	if c.state.subscriptions() == 0 || !a.begun && (c.members.Ready() || c.members.works()) {
		a.servedAt = c.now
		return false
	}
	switch {
	case c.now-a.servedAt >= c.Patience && c.closesAtGap():
		c.noteGap()
		c.closeAtGap()
	case a.begun && !a.gap && c.now-a.since > resume.KeepTime && c.link.phase < subscribing: // from then on the member holds them
		c.noteGap()
	default:
		return false
	}
	return true
}

// endAbsence notes that a link is ready for commands. It closes a connection that has had a gap meanwhile.
func (c *Conn) endAbsence() {
	if c.absence.begun && !c.absence.proved {
		c.noteGap()
	}
	gap := c.absence.gap
	c.absence = absence{servedAt: c.absence.servedAt}
	if c.link.cause != "" && len(c.caller.unconfirmed) > 0 {
		c.caller.delayed = true
	}
	if gap {
		c.closeAtGap()
	}
}

// otherWitness returns a member that may have the messages which that of the link lacks, as after its restart. It returns nothing if
// none is left, or if a move would harm the connection.
func (c *Conn) otherWitness() string {
	if c.absence.gap || c.sent > 0 || c.pinned || c.state.feedsCache() {
		return ""
	}
	for _, who := range c.members.all {
		asked := who.address == c.link.address || slices.Contains(c.absence.asked, who.address)
		if !asked && c.members.answers(who) && who.cluster == c.members.cluster {
			return who.address
		}
	}
	return ""
}

// askWitness moves the connection to such a member.
func (c *Conn) askWitness(address string) {
	former := c.link.address
	c.breakLink("the member lacks messages for this subscriber")
	c.absence.asked = append(c.absence.asked, former)
	c.link.recheck = address
}

// noteGap counts a gap, once for each absence unless a replay has come in between. It may close the connection.
func (c *Conn) noteGap() {
	if !c.absence.counted {
		c.counts.Gaps++
	}
	c.absence.gap = c.absence.begun
	c.absence.counted = c.absence.begun
	if !c.absence.begun {
		c.closeAtGap()
	}
}

// closeAtGap tells a subscriber that it may have missed messages. A caller of Celery must learn that under any options.
func (c *Conn) closeAtGap() {
	switch {
	case c.awaitsResult():
		c.closeCaller()
	case c.closesAtGap():
		c.close()
	}
}

// closesAtGap reports whether a gap ends the connection.
func (c *Conn) closesAtGap() bool {
	return c.CloseOnGap && !resume.OutlastsGaps(maps.Keys(c.state.subscribed[patterns]))
}
