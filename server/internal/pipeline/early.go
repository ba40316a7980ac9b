package pipeline

import (
	"time"

	"diskv/server/internal/command"
)

// A command outside the log usually waits for the replies to all earlier commands. Between two writes that would cost an
// fsync, and each transaction has such commands. But MULTI, PING or SELECT need neither the state nor an earlier reply. So they
// pass the open batch: they run at once, and only their replies wait for their turn.

// earlyReplies holds the replies that were finished before those of earlier requests. They are numbered from the start
// of the connection. Each request notes in [command.Request.Behind] how many precede it, so it keeps its place in any later batch.
type earlyReplies struct {
	text    []byte
	list    []earlyReply // the first one has the number written
	written int
	// due is the number of those that precede the present command. It is below the total only in [executor.executeAgain].
	due int
	// lastTime is the latest date that TIME has had on the connection, in µs.
	lastTime int64
}

type earlyReply struct {
	start, end int  // in text
	isTime     bool // the reply to TIME, which is made at its turn
}

// The bounds of the waiting replies of one client.
const (
	maxEarlyReplies = 8 * maxBatch
	maxEarlyBytes   = 256 << 10
)

// hasRoom reports whether a further reply of about that size may wait.
func (q *earlyReplies) hasRoom(bytes int) bool {
	return len(q.list) < maxEarlyReplies && len(q.text)+bytes <= maxEarlyBytes
}

// isAtEnd reports whether all waiting replies precede the present command.
func (q *earlyReplies) isAtEnd() bool { return q.due == q.written+len(q.list) }

// add keeps a copy of a reply, which is empty for a client that wants none.
func (q *earlyReplies) add(reply []byte, isTime bool) {
	start := len(q.text)
	q.text = append(q.text, reply...)
	q.list = append(q.list, earlyReply{start: start, end: len(q.text), isTime: isTime && len(reply) > 0})
	q.due++
}

// nextTime sets the date of a TIME, and returns it. It lies between the clocks of the writes around it. nextWrite is the
// date in µs at which the later one has run, or 0 without such a write.
func (q *earlyReplies) nextTime(nextWrite int64) time.Time {
	date := nextWrite
	if date == 0 {
		date = time.Now().UnixMicro()
	}
	if q.lastTime-date > maxClockSkew.Microseconds() {
		q.lastTime = 0
	}
	q.lastTime = max(date, q.lastTime)
	return time.UnixMicro(q.lastTime)
}

// maxClockSkew is the longest time for which TIME stands still, rather than step back between the group's clock and this member's.
const maxClockSkew = time.Second

// writeEarly appends the waiting replies up to a number. nextWrite is as for nextTime.
func (w *Replies) writeEarly(number int, nextWrite int64) {
	q := &w.early
	if number <= q.written {
		return
	}
	count := number - q.written
	for _, reply := range q.list[:count] {
		if reply.isTime {
			w.out.Append(command.AppendTime(w.out.Spare(), q.nextTime(nextWrite)))
		} else {
			w.out.Append(q.text[reply.start:reply.end])
		}
	}
	q.written = number
	if count < len(q.list) {
		q.list = q.list[count:]
	} else if cap(q.text) > keptReplies || cap(q.list) > keptBatch {
		q.list, q.text = nil, nil
	} else {
		q.list, q.text = q.list[:0], q.text[:0]
	}
}

// writeDue appends the waiting replies behind an answered batch, and before them the messages that it has caused.
func (w *Replies) writeDue() {
	if w.early.due == w.early.written || w.conn.Quitting() || w.killed() {
		return // at the end of a connection, an earlier request may have got no reply
	}
	w.takePushes()
	w.out.LockWriter()
	w.writeEarly(w.early.due, 0)
}

// postpone moves the output from a position on behind the requests of the batch, if there are any.
func (e *executor) postpone(start int, isTime bool) {
	if len(e.batch.reqs) > 0 {
		e.replies.early.add(e.out.Since(start), isTime)
		e.out.Truncate(start)
	}
}

// mayPass reports whether a command may be answered before the open batch, if it does not depend on that.
func (e *executor) mayPass(replyBytes int) bool {
	b := &e.batch
	switch {
	case len(b.reqs) == 0 || e.session.Forwarded:
		return false
	case e.member.Monitors.Any(), e.member.Metrics.SlowLog.Wants(0): // they show every command, in order
		return false
	case b.listens && b.kind == forwards: // their messages have no moment among the replies
		return false
	}
	return e.replies.early.hasRoom(replyBytes)
}

// passesBatch reports whether a handler runs before the open batch.
func (p *Pipeline) passesBatch(cmd *command.Command) bool {
	if !p.executor.mayPass(len(cmd.Args[len(cmd.Args)-1])) {
		return false
	}
	switch cmd.Handler {
	case "multi", "discard", "unwatch", "ping", "echo", "select", "asking", "client|caching":
		return true
	case "time":
		return p.executor.batch.kind >= writes // a query has no moment that a later script could share
	case "exec":
		return len(cmd.Args) == 1 && p.isOneRequest(&p.session.Tx) && !p.member.Node.FullMemory() // the batch may free memory
	}
	return false
}
