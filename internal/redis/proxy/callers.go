package proxy

import (
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/resume"
)

// Celery stores the result of a task under a key, and publishes it on a channel of the same name. The caller of the task reads that
// key again only when its connection breaks. So the proxy closes a caller that may have missed a result: at a gap, and when a failure
// has delayed its SUBSCRIBE, because Celery sends the task without waiting for the confirmation.
//
// The caller then reads the keys first, and subscribes afterwards. It would miss a result in between, and that is just when the tasks
// end that the failover has held up. So its new subscription resumes at the cursor of the closed connection.

// resultChannel is part of the name of such a channel.
const resultChannel = "celery-task-meta-"

// callersCursor is the cursor of a caller that was closed lately. It serves all callers, because a channel belongs to one task, and
// so a replay brings nobody an unwanted message.
type callersCursor struct {
	cursor  resume.Cursor
	takenAt time.Duration
}

// keep takes the cursor of a caller. A recent one stays, because its own caller may not have returned yet, and it covers this one too.
func (k *callersCursor) keep(cursor resume.Cursor, now time.Duration) {
	if len(k.cursor) == 0 || now-k.takenAt > resume.KeepTime/2 {
		*k = callersCursor{slices.Clone(cursor), now}
	}
}

// get returns a copy of the cursor, or nil if the members no longer keep the messages behind it.
func (k *callersCursor) get(now time.Duration) resume.Cursor {
	if now-k.takenAt > resume.KeepTime {
		return nil
	}
	return slices.Clone(k.cursor)
}

// noteDelayedResults has the connection close at the confirmation of a waiting subscription to a result. Only then does it have a cursor.
func (c *Conn) noteDelayedResults() {
	for _, cmd := range c.queue {
		cmd.delayed = subscribesToResult(cmd)
	}
}

// closeCaller closes a connection that may have missed a result, and keeps its cursor.
func (c *Conn) closeCaller() {
	c.callers.keep(c.cursor, c.now)
	c.close()
}

// resumeCaller lets the first subscription of a link begin at the kept cursor, if it is one to a result. It returns that cursor for the member.
func (c *Conn) resumeCaller(cmd *command) (cursor []byte) {
	kept := c.callers.get(c.now)
	if len(kept) == 0 || !subscribesToResult(cmd) {
		return nil
	}
	c.cursor = kept
	c.link.following.resumes = true
	return kept.Append(nil)
}

func (c *Conn) awaitsResult() bool {
	for channel := range c.state.subscribed[plainChannels] {
		if strings.Contains(channel, resultChannel) {
			return true
		}
	}
	return false
}

func subscribesToResult(cmd *command) bool {
	isResult := func(name []byte) bool { return strings.Contains(string(name), resultChannel) }
	return cmd.name == "subscribe" && slices.ContainsFunc(cmd.args[1:], isResult)
}
