package proxy

import (
	"slices"
	"time"

	"diskv/internal/redis/resume"
)

// With Redis, a subscriber misses messages only if its connection breaks, and some applications rely on that. Behind the proxy it
// resumes at the next member (following.go). Where that cannot be proved to be whole, it has a gap. Closing its connection then would end
// the subscribers that never reconnect, so that is a choice.

// absence is the time of a subscriber between two links.
type absence struct {
	begun   bool
	since   time.Duration
	proved  bool     // the new link has replayed all missed messages
	gap     bool     // it may have cost messages
	counted bool     // that gap, since the last link that could pass on messages
	asked   []string // the members that lack some of those messages
}

// beginAbsence notes that a link has failed, which may have passed on messages. It may close the connection.
func (c *Conn) beginAbsence(passedMessages bool) {
	if c.state.subscriptions() == 0 {
		return
	}
	if !c.absence.begun {
		c.absence = absence{begun: true, since: c.now}
	}
	c.absence.proved = false
	c.absence.counted = c.absence.counted && !passedMessages
	if len(c.cursor) == 0 {
		c.noteGap()
	}
}

// watchAbsence counts the gap of a subscriber that has been away for longer than the members keep messages. It returns whether it has.
func (c *Conn) watchAbsence() (counted bool) {
	a := &c.absence
	if !a.begun || a.gap || c.closing || c.now-a.since <= resume.KeepTime {
		return false
	}
	c.noteGap()
	return true
}

// endAbsence notes that a link is ready for commands. It may close the connection. A caller of Celery is closed only now, because it
// could not have read its results before.
func (c *Conn) endAbsence() {
	if c.absence.begun && !c.absence.proved {
		c.noteGap()
	}
	gap := c.absence.gap
	c.absence = absence{}
	if c.link.cause != "" && len(c.caller.unconfirmed) > 0 {
		c.caller.delayed = true
	}
	if gap && c.awaitsResult() {
		c.closeCaller()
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
	if !c.absence.begun && c.awaitsResult() {
		c.closeCaller()
	}
	if c.CloseOnGap {
		c.close()
	}
}
