package route

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
)

// relays carry published messages to other members, outside the log. They use
// connections of their own, so they never delay a heartbeat.
//
// Invariants:
//  1. A member gets each message at most once, and in the order of the calls.
//  2. A publisher waits for the members that answer in time. So it cannot outrun them.
//  3. Messages without a waiting publisher have a memory limit for each member.
type relays struct {
	links   *outbound
	dropped atomic.Int64
	leftBy  atomic.Int64 // uptime; see [Router.AwaitLeaving]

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
	notice  bool // its loss is not counted
}

// receipt collects the replies to the commands of one call.
type receipt struct {
	receivers []int64 // for each command
	missing   int     // replies
	done      chan struct{}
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

// settle records the reply of a member.
func (m *relayed) settle(receivers int64) {
	if r := m.receipt; r != nil {
		r.receivers[m.index] += receivers
		r.missing--
		if r.missing == 0 {
			close(r.done)
		}
	}
}

// relayPatience is the longest time that a client waits for a silent member.
func (rt *Router) relayPatience() time.Duration { return rt.opts.Replica.RequestTimeout / 10 }

// Relay sends encoded PUBLISH or SPUBLISH commands to members, for their own subscribers.
// It returns the number of receivers of each message at the members that answer in time.
func (rt *Router) Relay(addrs []string, commands [][]byte) []int64 {
	return rt.BeginRelay(addrs, commands)()
}

// BeginRelay is [Router.Relay] in two steps, of which the first never blocks.
func (rt *Router) BeginRelay(addrs []string, commands [][]byte) (await func() []int64) {
	r := &receipt{receivers: make([]int64, len(commands)), done: make(chan struct{})}
	awaits := rt.queueRelayed(addrs, commands, relayed{receipt: r})
	return func() []int64 {
		if awaits {
			rt.awaitMembers(r.done, func() []string { return rt.relays.owing(addrs, r) })
		}
		receivers, late := rt.relays.endWait(addrs, r)
		for _, addr := range late {
			rt.noteSilence(addr)
		}
		return receivers
	}
}

// owes reports whether a receipt lacks a reply of the member.
func (to *relay) owes(r *receipt) bool {
	return r.missing > 0 && slices.ContainsFunc(to.queue, func(m relayed) bool { return m.receipt == r })
}

// owing returns the members that still owe a reply.
func (all *relays) owing(addrs []string, r *receipt) []string {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool { return !all.byAddr[addr].owes(r) })
}

// endWait marks the members that still owe a reply as late. It returns the receivers so far, and those members.
func (all *relays) endWait(addrs []string, r *receipt) (receivers []int64, late []string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, addr := range addrs {
		if to := all.byAddr[addr]; to.owes(r) {
			to.late = true
			late = append(late, addr)
		}
	}
	return slices.Clone(r.receivers), late
}

// RelayLater is like [Router.Relay] for one command, but does not wait.
func (rt *Router) RelayLater(addrs []string, command []byte) {
	rt.queueRelayed(addrs, [][]byte{command}, relayed{})
}

// RelayNotice is [Router.RelayLater] for a command that is no message, but must keep its place among them.
func (rt *Router) RelayNotice(addrs []string, command []byte) {
	rt.queueRelayed(addrs, [][]byte{command}, relayed{notice: true})
}

// Unrelayed returns the number of messages that may have missed another member.
func (rt *Router) Unrelayed() int64 { return rt.relays.dropped.Load() }

// countLoss counts a command that may have missed its member.
func (all *relays) countLoss(m *relayed) {
	if !m.notice {
		all.dropped.Add(1)
	}
}

// queueRelayed queues commands like a model, and returns whether its receipt expects replies.
func (rt *Router) queueRelayed(addrs []string, commands [][]byte, model relayed) bool {
	all, r := &rt.relays, model.receipt
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.closed {
		return false
	}
	for _, addr := range addrs {
		if all.byAddr[addr] == nil {
			all.byAddr[addr] = &relay{}
		}
		to := all.byAddr[addr]
		for i, command := range commands {
			m := relayed{command: command, index: i, notice: model.notice}
			if r != nil && !to.late && !to.silent {
				m.receipt = r
				r.missing++
			} else if to.bytes >= rt.opts.MaxMemoryBytes/relayShare {
				all.countLoss(&m)
				continue
			}
			to.queue, to.bytes = append(to.queue, m), to.bytes+m.size()
		}
		if !to.running {
			to.running = true
			rt.tasks.Go(func() { rt.runRelay(addr, to) })
		}
	}
	return r != nil && r.missing > 0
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
	for i, size := 0, int64(0); i < len(to.queue) && size < relayWindow; i++ {
		commands, size = append(commands, to.queue[i].command), size+to.queue[i].size()
	}
	if len(commands) == 0 {
		to.queue, to.running = nil, false
	}
	return commands
}

// finish removes the answered commands from the queue, and after a failure all others.
func (all *relays) finish(to *relay, replies []resp.Value, failed, timely bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	remove := func(receivers int64) {
		to.queue[0].settle(receivers)
		to.bytes -= to.queue[0].size()
		to.queue[0], to.queue = relayed{}, to.queue[1:]
	}
	for i := range replies {
		if replies[i].Kind != resp.KindInt {
			all.countLoss(&to.queue[0])
		}
		remove(replies[i].Int)
	}
	for failed && len(to.queue) > 0 {
		all.countLoss(&to.queue[0])
		remove(0)
	}
	to.late = failed || !timely || to.late && to.bytes > relayWindow
}

func (all *relays) close() {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.closed = true
}

// AskSiblings is [Router.AskMembers] for the other members of the group.
func (rt *Router) AskSiblings(args [][]byte) []resp.Value { return rt.AskMembers(rt.Siblings(), args) }

// AskMembers asks other members about their own clients, as with PUBSUB. A member that does not
// answer in time, or is silent already, has a zero reply.
func (rt *Router) AskMembers(addrs []string, args [][]byte) []resp.Value {
	replies := make([]resp.Value, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		if !rt.relays.isSilent(addr) {
			asking.Go(func() { replies[i] = rt.askMember(addr, args) })
		}
	}
	asking.Wait()
	return replies
}

func (rt *Router) askMember(addr string, args [][]byte) (reply resp.Value) {
	ctx, cancel := context.WithCancel(rt.ctx)
	deadline, done := time.Now().Add(rt.relayPatience()), make(chan struct{})
	go func() {
		defer close(done)
		reply, _ = rt.relays.links.call(ctx, addr, args)
	}()
	ended := rt.awaitMembers(done, func() []string { return []string{addr} })
	cancel()
	<-done
	if !ended && reply.Kind == 0 && time.Since(deadline) < ownStall {
		rt.noteSilence(addr)
	}
	return reply
}

// ownStall is the delay of a timeout that shows that this member has stood still, and not the other one.
const ownStall = 100 * time.Millisecond
