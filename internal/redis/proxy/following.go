package proxy

import (
	"time"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resume"
)

// The proxy follows each subscriber with a cursor, from which the next member replays (package resume). A message may match several
// subscriptions. The proxy holds its copies until their mark has come, so a link that breaks passes on all of them or none.

// following is the part of a link for that.
type following struct {
	resumes bool   // the member will replay, so the messages before its first position would come twice
	marked  bool   // that position has come, and a mark follows each message
	held    []byte // the copies of the next message

	replayed    bool          // that message has come with its age
	publishedBy time.Duration // see [dates.ofReplayed]
}

// resubscribe appends the commands that begin the subscriptions again. The last one asks for the replay.
func (c *Conn) resubscribe() {
	l := &c.link
	l.following.resumes = len(c.cursor) > 0 && c.state.subscriptions() > 0
	last := relay.Prefix{Follows: true, Cursor: c.cursor.Append(nil)}
	l.requests = c.state.appendSubscriptions(l.requests, &last)
}

// takeMessage takes a copy of a published message, with its first word and the rest.
func (c *Conn) takeMessage(push, word, rest []byte) {
	f := &c.link.following
	switch {
	case f.replayed && c.subscribedAfter(f.publishedBy, word, rest):
	case f.marked:
		f.held = append(f.held, push...)
	case !f.resumes:
		c.passMessage(push)
	}
}

// takeFrame takes a mark, an age or a position.
func (c *Conn) takeFrame(push []byte) {
	frame, err := resume.ParseFrame(push)
	switch {
	case err != nil:
		c.breakLink("the member has sent a malformed position")
	case frame.IsMark:
		c.takeMark(frame.Label)
	case frame.IsAge:
		c.link.following.replayed = true
		c.link.following.publishedBy = c.dates.ofReplayed(frame.Source, c.now-frame.Age)
	default:
		c.takePosition(frame.Position)
	}
}

func (c *Conn) takeMark(label resume.Label) {
	f := &c.link.following
	if fresh := c.cursor.Pass(label.ID); fresh {
		c.passHeld(label.Turn)
	}
	if f.replayed {
		c.dates.note(label.ID.Source, f.publishedBy)
	} else {
		c.dates.note(label.ID.Source, c.now)
	}
	f.dropHeld()
}

// passHeld passes on the copies of a message, unless the subscriber has got it under another ID, or has got a later one of its publisher.
// A subscriber that outlasts a gap may miss messages, but still relies on their order.
func (c *Conn) passHeld(turn resume.Turn) {
	order := c.turns.Take(turn)
	if order == resume.Overtaken {
		c.noteGap()
	}
	if order == resume.InOrder {
		c.passMessage(c.link.following.held)
	}
}

// passMessage passes on the copies of a message, unless they lie behind a gap that is about to close the connection.
func (c *Conn) passMessage(copies []byte) {
	if !c.absence.gap || !c.closesAtGap() {
		c.send(copies)
	}
}

// ageTurns forgets the publishers whose last message all members have had time to get. They drop a later copy themselves.
// An outage may keep a message from them, so it does not count.
func (c *Conn) ageTurns() {
	if c.link.phase != serving || !c.members.Ready() {
		c.turnsAgedAt = c.now
	} else if c.now-c.turnsAgedAt > resume.KeepTime {
		c.turnsAgedAt = c.now
		c.turns.Age()
	}
}

// dropHeld forgets the held copies and their age, and keeps only a small buffer.
func (f *following) dropHeld() {
	const small = 512
	f.replayed = false
	f.held = f.held[:0]
	if cap(f.held) > small {
		f.held = nil
	}
}

func (c *Conn) takePosition(p resume.Position) {
	f, cursor := &c.link.following, c.cursor
	resumes := f.resumes && !f.marked
	var gap bool
	if resumes {
		gap = cursor.Resume(p)
	} else {
		gap = cursor.Advance(p)
	}
	gap = gap && c.state.subscriptions() > 0
	if gap && c.otherWitness() != "" {
		c.askWitness(c.otherWitness())
		return
	}
	c.cursor = cursor
	c.dates.forget(c.now)
	f.marked = true
	if resumes {
		c.absence.proved = !gap
	}
	if gap {
		c.noteGap()
	}
}

// isMessage reports whether a push is a message that a mark would follow. It takes its first word and the rest.
func isMessage(word, rest []byte) bool {
	switch string(word) {
	case "pmessage", "smessage":
		return true
	case "message":
		channel, _ := cutFrame(rest)
		return string(stringOf(channel)) != invalidations
	}
	return false
}
