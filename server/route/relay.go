package route

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
)

// relays carry published messages to other members, outside the log. They use
// connections of their own, so they never delay a heartbeat.
//
// Invariants:
//  1. A member gets the messages in the order of the calls. From level 0.8 it may get one again, and knows it by its ID.
//  2. A publisher waits for the members that answer in time. So it cannot outrun them.
//  3. Messages without a waiting publisher have a memory limit for each member.
//  4. A publisher also waits for a majority of its group, and learns which messages have reached none. Until then its messages
//     outlast a failed link, so a short outage fails no message that would fail no write.
type relays struct {
	links   *outbound
	dropped atomic.Int64

	mu     sync.Mutex
	byAddr map[string]*relay
	closed bool
}

// relay is the queue for one member.
type relay struct {
	queue   []relayed
	bytes   int64
	running bool // a goroutine empties the queue
	late    bool // publishers do not wait for this member
	silent  bool // nobody waits for it; see [Router.noteSilence]
}

// relayed is one encoded command. Without a receipt nobody waits for its reply.
type relayed struct {
	command []byte
	receipt *receipt
	index   int  // in the receipt
	awaited bool // its publisher waits for the reply, even if it has a majority
	votes   bool // its member counts for a majority
	notice  bool // its loss is not counted
	failed  bool // once, at least
}

// Envelope has the encoded PUBLISH or SPUBLISH commands for some members. All envelopes of a call have the same messages.
type Envelope struct {
	Addrs    []string
	Commands [][]byte
}

// Delivery is what has become of a message at the other members.
type Delivery struct {
	Receivers int64 // at the members that have answered in time
	lacks     int   // voters for a majority
}

// HasMajority reports whether a majority of the group has the message.
func (d Delivery) HasMajority() bool { return d.lacks <= 0 }

// receipt collects the replies to the commands of one call.
type receipt struct {
	deliveries []Delivery // for each message
	missing    int        // awaited replies
	done       chan struct{}
	doubtful   int // messages without a majority
	open       int // replies of voters that may still come
	decided    chan struct{}
	repeats    bool // a message without a majority stays in the queues of the voters
}

const (
	// relayShare is the divisor of --max-memory for the queue of one member.
	relayShare = 64
	// relayedBytes is the memory of a queued command beside its bytes.
	relayedBytes = 256
	// relayWindow bounds the commands in one exchange, so that their replies fit into the
	// socket's buffer.
	relayWindow = 256 << 10
	// relayPause is the time between two attempts to reach a member.
	relayPause = 50 * time.Millisecond
)

func (m *relayed) size() int64 { return int64(relayedBytes + len(m.command)) }

// settle records the reply of a member, or its failure.
func (m *relayed) settle(receivers int64, arrived bool) {
	r := m.receipt
	if r == nil {
		return
	}
	r.deliveries[m.index].Receivers += receivers
	if m.votes && !r.isDecided() {
		r.vote(m.index, arrived)
	}
	m.release()
}

// release lets the publisher go on without this reply, once it has a majority.
func (m *relayed) release() {
	if !m.awaited {
		return
	}
	m.awaited = false
	m.receipt.missing--
	if m.receipt.missing == 0 {
		close(m.receipt.done)
	}
}

// isNeeded reports whether a message must be sent again after a failure.
func (m *relayed) isNeeded() bool {
	return m.votes && m.receipt.repeats && !m.receipt.deliveries[m.index].HasMajority()
}

func (r *receipt) isDecided() bool { return r.doubtful == 0 || r.open == 0 }

// vote counts the answer of a voter for a message.
func (r *receipt) vote(index int, arrived bool) {
	r.open--
	if arrived {
		r.deliveries[index].lacks--
		if r.deliveries[index].lacks == 0 {
			r.doubtful--
		}
	}
	if r.isDecided() {
		close(r.decided)
	}
}

// relayPatience is the longest time that a client waits for a silent member.
func (rt *Router) relayPatience() time.Duration { return rt.opts.Replica.RequestTimeout / 10 }

// BeginRelay sends messages to members, for their own subscribers. It never blocks. await returns what has become of each message,
// at about the deadline at the latest.
func (rt *Router) BeginRelay(envelopes []Envelope, deadline time.Time) (await func() []Delivery) {
	r, addrs := rt.queueAwaited(envelopes)
	return func() []Delivery {
		rt.awaitMembers(r.done, func() []string { return rt.relays.owing(addrs, r) })
		for _, addr := range rt.relays.markLate(addrs, r) {
			rt.noteSilence(addr)
		}
		rt.awaitDecision(r, deadline)
		rt.relays.mu.Lock()
		defer rt.relays.mu.Unlock()
		r.repeats = false
		return slices.Clone(r.deliveries)
	}
}

// awaitDecision waits until each message has a majority, or can get none.
func (rt *Router) awaitDecision(r *receipt, deadline time.Time) {
	select {
	case <-r.decided:
		return
	default:
	}
	select {
	case <-r.decided:
	case <-time.After(time.Until(deadline)):
	case <-rt.ctx.Done():
	}
}

// owes reports whether a receipt lacks a reply of the member.
func (to *relay) owes(r *receipt) bool {
	return r.missing > 0 && slices.ContainsFunc(to.queue, func(m relayed) bool { return m.receipt == r && m.awaited })
}

// owing returns the members that still owe a reply.
func (all *relays) owing(addrs []string, r *receipt) []string {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool { return !all.byAddr[addr].owes(r) })
}

// markLate marks the members that still owe a reply as late, and returns them.
func (all *relays) markLate(addrs []string, r *receipt) (late []string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, addr := range addrs {
		if to := all.byAddr[addr]; to.owes(r) {
			to.late = true
			late = append(late, addr)
		}
	}
	return late
}

// RelayLater is like [Router.BeginRelay] for one command, for which nobody waits.
func (rt *Router) RelayLater(addrs []string, command []byte) {
	rt.queueUnawaited(addrs, relayed{command: command})
}

// RelayNotice is [Router.RelayLater] for a command that is no message, but must keep its place among them.
func (rt *Router) RelayNotice(addrs []string, command []byte) {
	rt.queueUnawaited(addrs, relayed{command: command, notice: true})
}

// Unrelayed returns the number of messages that may have missed another member.
func (rt *Router) Unrelayed() int64 { return rt.relays.dropped.Load() }

// countLoss counts a command that may have missed its member.
func (all *relays) countLoss(m *relayed) {
	if !m.notice {
		all.dropped.Add(1)
	}
}

// queueAwaited queues the messages of a publisher, and returns their receipt and their members.
func (rt *Router) queueAwaited(envelopes []Envelope) (r *receipt, addrs []string) {
	v := rt.View()
	voters, needed := v.otherVoters()
	r = &receipt{done: make(chan struct{}), decided: make(chan struct{}), repeats: v.Level >= release.RecoveredMessages}
	r.deliveries = slices.Repeat([]Delivery{{lacks: needed}}, len(envelopes[0].Commands))
	if needed > 0 {
		r.doubtful = len(r.deliveries)
	}
	all := &rt.relays
	all.mu.Lock()
	defer all.mu.Unlock()
	needsLate := all.countTimely(voters) < needed
	for _, e := range envelopes {
		addrs = append(addrs, e.Addrs...)
		for _, addr := range e.Addrs {
			m := relayed{receipt: r, awaited: all.to(addr).isTimely(), votes: slices.Contains(voters, addr)}
			for m.index, m.command = range e.Commands {
				rt.queue(addr, m, m.awaited || m.votes && needsLate)
			}
		}
	}
	if r.missing == 0 {
		close(r.done)
	}
	if r.isDecided() {
		close(r.decided)
	}
	return r, addrs
}

func (rt *Router) queueUnawaited(addrs []string, m relayed) {
	rt.relays.mu.Lock()
	defer rt.relays.mu.Unlock()
	for _, addr := range addrs {
		rt.queue(addr, m, false)
	}
}

// queue adds a command for a member. One whose publisher waits for it needs no limit. The caller holds the lock.
func (rt *Router) queue(addr string, m relayed, exceedsLimit bool) {
	all, to := &rt.relays, rt.relays.to(addr)
	if all.closed {
		return
	}
	if !exceedsLimit && to.bytes >= rt.opts.MaxMemoryBytes/relayShare {
		all.countLoss(&m)
		return
	}
	to.queue = append(to.queue, m)
	to.bytes += m.size()
	if m.awaited {
		m.receipt.missing++
	}
	if m.votes {
		m.receipt.open++
	}
	if !to.running {
		to.running = true
		rt.tasks.Go(func() { rt.runRelay(addr, to) })
	}
}

// to returns the queue for a member. The caller holds the lock.
func (all *relays) to(addr string) *relay {
	to := all.byAddr[addr]
	if to == nil {
		to = &relay{}
		all.byAddr[addr] = to
	}
	return to
}

func (to *relay) isTimely() bool { return !to.late && !to.silent }

func (all *relays) countTimely(addrs []string) (n int) {
	for _, addr := range addrs {
		if all.to(addr).isTimely() {
			n++
		}
	}
	return n
}

// runRelay sends the commands for a member until none is left.
func (rt *Router) runRelay(addr string, to *relay) {
	for commands := rt.relays.next(to); len(commands) > 0; commands = rt.relays.next(to) {
		begun := time.Now()
		ctx, cancel := context.WithTimeout(rt.ctx, rt.opts.Replica.RequestTimeout)
		replies, err := rt.relays.links.exchange(ctx, addr, commands)
		cancel()
		rt.relays.finish(to, replies, err != nil, time.Since(begun) < rt.relayPatience())
		if err != nil {
			select {
			case <-time.After(relayPause):
			case <-rt.ctx.Done():
			}
		}
	}
}

// next returns the commands for the next exchange. Without any, the goroutine must end.
func (all *relays) next(to *relay) (commands [][]byte) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(to.queue) > 0 && to.queue[0].failed { // the others may have answered since, and a later subscriber must not get it
		all.keepNeeded(to)
	}
	for i, size := 0, int64(0); i < len(to.queue) && size < relayWindow; i++ {
		commands, size = append(commands, to.queue[i].command), size+to.queue[i].size()
	}
	if len(commands) == 0 {
		to.queue, to.running = nil, false
	}
	return commands
}

// finish removes the answered commands from the queue, and after a failure all that no publisher needs.
func (all *relays) finish(to *relay, replies []resp.Value, failed, timely bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for i := range replies {
		all.end(to, &to.queue[i], replies[i])
	}
	to.queue = to.queue[len(replies):]
	if failed {
		for i := range to.queue {
			to.queue[i].failed = true
		}
		all.keepNeeded(to)
	}
	to.late = failed || !timely || to.late && to.bytes > relayWindow
}

// end settles a command with its reply, which is zero after a failure, and frees its memory.
func (all *relays) end(to *relay, m *relayed, reply resp.Value) {
	arrived := reply.Kind == resp.KindInt
	if !arrived {
		all.countLoss(m)
	}
	m.settle(reply.Int, arrived)
	to.bytes -= m.size()
	*m = relayed{}
}

// keepNeeded ends the failed commands that no publisher needs.
func (all *relays) keepNeeded(to *relay) {
	var needed []relayed
	for i := range to.queue {
		m := &to.queue[i]
		if m.failed && (all.closed || !m.isNeeded()) {
			all.end(to, m, resp.Value{})
			continue
		}
		if m.failed {
			m.release()
		}
		needed = append(needed, *m)
	}
	to.queue = needed
}

// ReachesMajority reports whether enough voters have taken this member's last messages in time.
func (rt *Router) ReachesMajority() bool {
	voters, needed := rt.View().otherVoters()
	rt.relays.mu.Lock()
	defer rt.relays.mu.Unlock()
	return rt.relays.countTimely(voters) >= needed
}

func (all *relays) close() {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.closed = true
}
