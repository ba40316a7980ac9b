package proxy

import (
	"bytes"
	"slices"
	"time"

	"diskv/internal/redis/resume"
)

// Celery stores the result of a task under a key, and publishes it on a channel of the same name. The caller of the task subscribes,
// reads the key once over another connection, and then waits for the message. It never awaits the confirmation of its SUBSCRIBE, which
// can take half a second when any member fails. A result that comes between the read and the subscription would be lost.
//
//  1. A read of a result waits for the earlier subscriptions to that result.
//  2. A caller that may still have missed a result is closed, because it then reads the keys again. That is so at a gap, when the
//     subscription has waited for a new link, and when the read could not wait.
//  3. A closed caller reads first, and subscribes afterwards. So its new subscription resumes at the cursor of the closed connection.

// resultChannel is part of the name of such a channel.
const resultChannel = "celery-task-meta-"

// caller is the part of a connection that subscribes to results.
type caller struct {
	unconfirmed map[string]int // the number of its queued subscriptions to each result; nil: it is not in callers.subscribing
	readers     []*Conn        // wait for one of those
	delayed     bool           // it closes at its next confirmation, because only then does it have a cursor
	waits       bool           // it is among the readers of another connection
}

// callers is what the callers of a proxy have in common.
type callers struct {
	subscribing []*Conn
	released    []*Conn // readers whose wait may have ended

	// cursor is that of a caller that was closed lately. It serves all callers, because a channel belongs to one task, and so a replay
	// brings nobody an unwanted message.
	cursor  resume.Cursor
	takenAt time.Duration
}

// keepCursor takes the cursor of a caller. A recent one stays, because its own caller may not have returned yet, and it covers this one too.
func (all *callers) keepCursor(cursor resume.Cursor, now time.Duration) {
	if len(all.cursor) == 0 || now-all.takenAt > resume.KeepTime/2 {
		all.cursor = slices.Clone(cursor)
		all.takenAt = now
	}
}

// keptCursor returns a copy of the cursor, or nil if the members no longer keep the messages behind it.
func (all *callers) keptCursor(now time.Duration) resume.Cursor {
	if now-all.takenAt > resume.KeepTime {
		return nil
	}
	return slices.Clone(all.cursor)
}

// wake lets the released readers take a step.
func (all *callers) wake() {
	released := all.released
	all.released = nil
	for _, c := range released {
		c.caller.waits = false
		c.step()
	}
}

// noteSubscriptions notes the results to which a new command subscribes.
func (c *Conn) noteSubscriptions(cmd *command) {
	if !subscribesToResult(cmd) {
		return
	}
	if c.caller.unconfirmed == nil {
		c.caller.unconfirmed = map[string]int{}
		c.callers.subscribing = append(c.callers.subscribing, c)
	}
	for _, name := range cmd.args[1:] {
		c.caller.unconfirmed[string(name)]++
	}
}

// confirm notes that a subscription to a channel has begun.
func (k *caller) confirm(name []byte) {
	if k.unconfirmed[string(name)] > 1 {
		k.unconfirmed[string(name)]--
	} else {
		delete(k.unconfirmed, string(name))
	}
}

// releaseReaders lets those who wait for the connection look again. It forgets the subscriptions that have ended without a confirmation.
func (c *Conn) releaseReaders() {
	k := &c.caller
	if k.unconfirmed == nil {
		return
	}
	c.callers.released = append(c.callers.released, k.readers...)
	k.readers = nil
	if c.closing || len(c.queue) == 0 {
		*k = caller{waits: k.waits}
		c.callers.subscribing = slices.DeleteFunc(c.callers.subscribing, func(other *Conn) bool { return other == c })
	}
}

// awaitSubscriptions lets a read wait for the subscriptions to its results, and returns whether it must. It cannot wait for a caller
// that reads no replies, or that has another command first, because either may be waiting for this read.
func (c *Conn) awaitSubscriptions(cmd *command) (waits bool) {
	if len(c.callers.subscribing) == 0 || !readsResult(cmd) {
		return false
	}
	for _, other := range c.callers.subscribing {
		isUnconfirmed := func(key []byte) bool { return other.caller.unconfirmed[string(key)] > 0 }
		if other == c || len(other.queue) == 0 || !slices.ContainsFunc(cmd.args[1:], isUnconfirmed) {
			continue
		}
		if other.congested() || other.state.tx.open || other.queue[0].verb != subscription {
			other.caller.delayed = true
			continue
		}
		if !c.caller.waits {
			c.caller.waits = true
			other.caller.readers = append(other.caller.readers, c)
		}
		return true
	}
	return false
}

// closeCaller closes a connection that may have missed a result, and keeps its cursor.
func (c *Conn) closeCaller() {
	c.callers.keepCursor(c.cursor, c.now)
	c.close()
}

// resumeCaller lets the first subscription of a link begin at the kept cursor, if it is one to a result. It returns that cursor for the member.
func (c *Conn) resumeCaller(cmd *command) (cursor []byte) {
	kept := c.callers.keptCursor(c.now)
	if len(kept) == 0 || !subscribesToResult(cmd) {
		return nil
	}
	c.cursor = kept
	c.link.following.resumes = true
	return kept.Append(nil)
}

func (c *Conn) awaitsResult() bool {
	for channel := range c.state.subscribed[plainChannels] {
		if isResult([]byte(channel)) {
			return true
		}
	}
	return false
}

func subscribesToResult(cmd *command) bool {
	return cmd.name == "subscribe" && slices.ContainsFunc(cmd.args[1:], isResult)
}

func readsResult(cmd *command) bool {
	return (isNamed(cmd.args, "get") || isNamed(cmd.args, "mget")) && slices.ContainsFunc(cmd.args[1:], isResult)
}

func isResult(name []byte) bool { return bytes.Contains(name, []byte(resultChannel)) }
