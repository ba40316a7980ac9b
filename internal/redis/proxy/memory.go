package proxy

import "time"

// The proxy holds each command until its reply, and each reply until the application has read it. A large one passes in parts (streams.go).
//
// Many libraries send a whole pipeline before they read a reply. So the proxy leaves further replies at the member while many are
// unread, and goes on reading commands (input.go).
//
// The end of a socket waits behind its unread bytes. So the proxy also goes on reading behind a blocking command, or it would give a
// job to a worker that has left. If the limit stops that, the connection is closed when its job arrives, and the job returns.
//
// Above the limit it reads only for connections that hold little. A command, a message or the reply to a write may be larger than
// the limit, so one connection at a time has the turn to complete one. Its bytes do not count against the others. A connection is closed if it
// holds much and makes no progress, or keeps a turn for which another one waits. A blocked command would keep its turn for any time, so it
// gives way at once.
//
// What counts as little shrinks with the number of connections. Thousands of them may get a large message at once, and then all wait for
// the turn, with the rest of their bytes in the members' sockets. So the turn passes on without a pause, in the order of the requests.
//
// A pipeline that is sent before any reply is read needs about twice the size of its commands. At the limit, the process takes about
// three times the limit, plus 32 KiB for each connection, or up to 96 KiB with TLS.

const (
	// allowance is the memory that each connection may always use for commands, and again for replies. With many connections it
	// shrinks, down to leastAllowance; see [shared.share].
	allowance, leastAllowance = 64 << 10, 4 << 10
	// maxUnread is the memory of the unread replies at which a connection takes no further ones.
	maxUnread = 1 << 20
	// stallTime is the time for which a connection may hold memory that others need.
	stallTime = 5 * time.Second
	// lateAfter is the time for which the turn waits for the next bytes of a reply.
	lateAfter = TickInterval
)

// memory is the account of all connections.
type memory struct {
	limit, total           int64
	subscribed             int64 // the part of the total for the names of subscriptions
	commandTurn, replyTurn turn
}

// turn is the right to exceed the limit.
type turn struct {
	holder                *Conn // nil: none
	wanted                bool  // by another connection, which asks again at each tick
	wantedSince, wantedAt time.Duration
	givenAt               time.Duration
	line                  []*Conn // have asked for it, the first one first
	inLine                map[*Conn]bool
}

func (t *turn) isWanted(now time.Duration) bool { return t.wanted && now-t.wantedAt <= time.Second }

// want puts a connection into the line.
func (t *turn) want(c *Conn) {
	if !t.isWanted(c.now) {
		t.wantedSince = c.now
	}
	t.wanted, t.wantedAt = true, c.now
	if t.inLine == nil {
		t.inLine = make(map[*Conn]bool)
	}
	if !t.inLine[c] {
		t.inLine[c] = true
		t.line = append(t.line, c)
	}
}

func (t *turn) give(c *Conn) {
	t.holder, t.givenAt = c, c.now
	c.usage.progressAt = c.now
}

// pass ends the turn of its holder, and gives it to the first connection in the line that still needs it.
func (t *turn) pass(demandOf func(*Conn) demand) {
	t.holder = nil
	t.wanted = false
	for t.holder == nil && len(t.line) > 0 {
		next := t.line[0]
		t.line[0] = nil
		t.line = t.line[1:]
		delete(t.inLine, next)
		if d := demandOf(next); d.stuck && d.held > d.allowed && !next.closing {
			t.give(next)
			next.Touch()
		}
	}
}

// demand describes the memory of a connection for one direction.
type demand struct {
	held    int64
	allowed int64 // whatever the others hold
	stuck   bool  // only more bytes can free it
}

// share returns the allowance for the present number of connections.
func (s *shared) share() int64 {
	return min(max(s.memory.limit/int64(4*len(s.conns)+1), leastAllowance), allowance)
}

// commandDemand describes the commands. A blocked command or an open transaction may stay for any time, and so keeps the whole allowance.
func (c *Conn) commandDemand() demand {
	d := demand{held: c.usage.commands, allowed: c.share(), stuck: len(c.queue) == 0}
	rests := d.stuck && c.reader != nil && !c.reader.Partial()
	if rests || c.blocked() {
		d.allowed = allowance
	}
	return d
}

func (c *Conn) replyDemand() demand {
	return demand{held: c.usage.replies, allowed: c.share(), stuck: c.unwritten == 0}
}

// endTurn passes the connection's turn on if it holds little, or has completed something that the pool can bear.
// The commands of several turns can then share an fsync.
func (c *Conn) endTurn(t *turn, demandOf func(*Conn) demand) {
	if t.holder != c {
		return
	}
	d := demandOf(c)
	if d.held <= d.allowed || !d.stuck && c.bearsTurns() {
		t.pass(demandOf)
	}
}

// bearsTurns reports whether the pool can take the bytes of the turns. It may exceed the limit by a quarter, besides the allowances.
func (s *shared) bearsTurns() bool {
	m := &s.memory
	return m.total-m.limit <= m.limit/4+2*s.share()*int64(len(s.conns))
}

// yieldTurn passes the turn for replies on if the rest of its reply is late, as after a lost packet. Others may have theirs in their sockets.
func (c *Conn) yieldTurn() {
	t := &c.memory.replyTurn
	if t.holder == c && c.unwritten == 0 && t.isWanted(c.now) && c.now-max(t.givenAt, c.usage.heardAt) >= lateAfter && c.bearsTurns() {
		t.pass((*Conn).replyDemand)
	}
}

// overdue reports whether others have waited too long for a connection to give up the turn.
func (t *turn) overdue(c *Conn) bool {
	return t.holder == c && t.isWanted(c.now) && c.now-t.wantedSince >= stallTime
}

// pooled returns the memory besides that of the turns.
func (m *memory) pooled() int64 {
	n := m.total
	if c := m.commandTurn.holder; c != nil {
		n -= c.usage.commands
	}
	if c := m.replyTurn.holder; c != nil {
		n -= c.usage.replies
	}
	return n
}

// usage is the part of one connection.
type usage struct {
	commands, replies int64
	subscribed        int64
	progressAt        time.Duration // when the application has last sent or taken bytes
	heardAt           time.Duration // when the member has last sent bytes
	unreadSince       time.Duration // when the output has last been empty
	refused           bool          // the driver waits for memory
	inputPaused       bool          // the limit keeps the driver from reading the application
	eviction          string        // why the connection has been closed for its memory
}

// account brings the usage up to date.
func (c *Conn) account() {
	u, m := &c.usage, &c.memory
	m.total -= u.commands + u.replies
	u.commands = c.queueBytes + c.backlog.bytes + c.state.txBytes + int64(len(c.link.requests))
	if c.reader != nil {
		u.commands += int64(c.reader.Held())
	}
	u.replies = c.unwritten + int64(len(c.link.partial)+len(c.link.following.held))
	m.total += u.commands + u.replies
	grown := c.state.subscribedBytes - u.subscribed
	u.subscribed += grown
	m.subscribed += grown
	m.total += grown
	c.endTurn(&m.commandTurn, (*Conn).commandDemand)
	c.endTurn(&m.replyTurn, (*Conn).replyDemand)
}

// maySubscribe reports whether the connection may keep another name. Names stay for any time, so they get only half of the limit.
func (c *Conn) maySubscribe(name []byte) bool {
	own := c.state.subscribedBytes + subscriptionSize(name)
	return own <= allowance || c.memory.subscribed-c.usage.subscribed+own <= c.memory.limit/2
}

// congested reports whether further replies should wait for the application. They go on if the backlog is larger, because
// the replies to a pipeline of writes take less memory than its commands.
func (c *Conn) congested() bool { return c.unwritten > maxUnread+c.backlog.bytes }

// blocked reports whether the first command may wait for any time.
func (c *Conn) blocked() bool { return len(c.queue) > 0 && c.queue[0].traits.Blocks }

// AdmitInput decides whether the driver may read from the application now. If not, the connection changes when it should ask again.
func (c *Conn) AdmitInput() bool {
	mayEnd := c.blocked() || c.isFailing() || c.isPaused() // the end of the input matters then, and arrives only behind all of it
	if c.queueBytes >= maxQueue && !c.congested() && !mayEnd || c.pinned && len(c.link.requests) >= maxQueue {
		c.usage.refused = true
		return false
	}
	if c.awaitsAdmission() && !c.isFailing() && !c.isPaused() {
		return false
	}
	admitted := c.admit(c.commandDemand(), &c.memory.commandTurn)
	c.usage.inputPaused = !admitted
	return admitted
}

// mayHaveLeft reports whether a pop has waited, and the proxy cannot see whether its worker is still there.
func (c *Conn) mayHaveLeft(cmd *command) bool {
	waited := cmd.wait != nil && (cmd.wait.ticket != 0 || c.trouble.active)
	return waited && cmd.write && c.usage.inputPaused && !c.inputEnded
}

// AdmitReplies is [Conn.AdmitInput] for the link. A round with sessions goes on in a congestion, because other connections need these.
// A stream never does.
func (c *Conn) AdmitReplies() bool {
	holdsSessions := c.link.phase != serving || c.sent > 0 && c.link.numbered && c.link.stream == nil
	if c.congested() && !holdsSessions {
		c.link.silence.paused = true
		return false
	}
	admitted := c.admit(c.replyDemand(), &c.memory.replyTurn)
	c.link.silence.paused = !admitted
	return admitted
}

// ReadSize returns the number of bytes that the driver may pass on from its next read of any socket.
func (p *Proxy) ReadSize() int {
	if p.memory.pooled() < p.memory.limit {
		return allowance
	}
	return int(p.share())
}

// admit decides about more bytes for a connection that holds some.
func (c *Conn) admit(d demand, t *turn) bool {
	used := c.memory.pooled()
	if t.holder == c {
		used += d.held
	}
	if d.held <= d.allowed || used <= c.memory.limit {
		return true
	}
	if d.stuck && t.holder == nil {
		t.give(c)
	}
	if d.stuck && t.holder != c {
		t.want(c)
	}
	admitted := d.stuck && t.holder == c
	c.usage.refused = c.usage.refused || !admitted
	return admitted
}

// watchMemory closes a connection that keeps memory from others. It returns whether the connection needs a step.
func (c *Conn) watchMemory() bool {
	asks := c.usage.refused
	c.usage.refused = false
	if c.blocksTurn() {
		c.usage.eviction = "its blocked command takes memory for which other clients wait"
		c.counts.Evicted++
		c.giveUp("ERR", "blocked commands fill the proxy's --max-buffers: raise it, or wait for fewer keys")
		return true
	}
	cause := c.causeToEvict()
	if cause == "" {
		return asks
	}
	c.evict(cause)
	return true
}

// blocksTurn reports whether a command that waits at the member keeps the turn from another connection, and will not end soon.
func (c *Conn) blocksTurn() bool {
	t := &c.memory.commandTurn
	if t.holder != c || !t.isWanted(c.now) || c.closing || len(c.queue) == 0 {
		return false
	}
	first := c.queue[0]
	if w := first.wait; w != nil && w.ticket != 0 && (w.ends == 0 || w.ends > c.now+stallTime) {
		return true
	}
	return t.overdue(c) && c.sent > 0 && (first.wait != nil || first.awaitsReplicas())
}

// evict closes the connection for its memory.
func (c *Conn) evict(cause string) {
	c.usage.eviction = cause
	c.counts.Evicted++
	c.dropOutput()
	c.close()
}

// blockedPipeline is the cause of an eviction.
const blockedPipeline = "the commands behind its blocking command do not fit"

// causeToEvict returns the reason for which the connection must give up its memory, or nothing.
func (c *Conn) causeToEvict() string {
	m, idle := &c.memory, c.now-c.usage.progressAt
	stalls := m.total > m.limit && idle >= stallTime
	sends := m.commandTurn.holder == c && len(c.queue) == 0 && !c.closing
	switch {
	case stalls && c.unwritten > 0 && c.backlog.bytes > 0:
		return "its pipeline does not fit, and it reads no replies"
	case stalls && c.blocked() && c.backlog.bytes > 0 && c.link.phase == serving:
		return blockedPipeline
	case stalls && c.unwritten > c.share():
		return "it does not read its replies"
	case c.unwritten > 0 && c.now-c.usage.unreadSince >= stallTime && m.replyTurn.overdue(c):
		return "it reads a large reply slowly, and other clients wait for that memory"
	case sends && (stalls || m.commandTurn.overdue(c)):
		return "it does not finish a large command"
	case c.closing && c.unwritten > 0 && idle >= max(c.Patience, stallTime):
		return "it does not read the last replies of its connection"
	}
	return ""
}

// Eviction returns the reason for which the connection has been closed to free its memory, or nothing.
func (c *Conn) Eviction() string { return c.usage.eviction }
