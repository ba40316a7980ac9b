package route

import (
	"context"
	"slices"
	"strconv"
	"time"

	"diskv/internal/resp"
	"diskv/shard"
)

// LinkPrefix begins the name of each connection on which a member forwards commands.
const LinkPrefix = "diskv-member-of-group-"

// LinkName returns the name of such connections from this group. Those of release 0.1 have none.
func (rt *Router) LinkName() string { return LinkPrefix + strconv.FormatUint(rt.opts.Group, 10) }

// siblingReply is the first reply of a member. It is zero after a failure.
type siblingReply struct {
	member int
	resp.Value
}

// AskGroup sends a command to the other members of the group, and returns their replies by
// index. This member, and each one that does not answer in time, has a zero reply.
func (rt *Router) AskGroup(args [][]byte) []resp.Value {
	ctx, cancel := context.WithCancel(rt.ctx)
	defer cancel() // closes the connections with late replies, so that a member can drop the command
	return rt.gather(func(addr string, answer func(resp.Value)) {
		reply, _ := rt.relays.links.call(ctx, addr, args)
		answer(reply)
	})
}

// rewatchPause is the time between two attempts to watch a member.
const rewatchPause = 200 * time.Millisecond

// WatchGroup sends a command to the other members, and passes all that follows its reply to
// take. It sends the command again after a failure, and pauses while wanted returns false. It
// returns after the first replies, and goes on until stop is called.
func (rt *Router) WatchGroup(args [][]byte, wanted func() bool, take func(resp.Value)) (stop func()) {
	ctx, stop := context.WithCancel(rt.ctx)
	rt.gather(func(addr string, answer func(resp.Value)) {
		for ctx.Err() == nil {
			if wanted() {
				rt.relays.links.stream(ctx, addr, args, answer, func(v resp.Value) bool {
					if !wanted() {
						return false
					}
					take(v)
					return true
				})
			}
			answer(resp.Value{})
			select {
			case <-time.After(rewatchPause):
			case <-ctx.Done():
			}
		}
	})
	return stop
}

// stream sends a command on a connection that serves nothing else afterwards. It passes the
// reply to answer, and later values to take, until take returns false or the connection fails.
func (o *outbound) stream(ctx context.Context, addr string, args [][]byte, answer func(resp.Value), take func(resp.Value) bool) {
	l, err := o.liveLink(ctx, addr)
	if err != nil {
		return
	}
	defer o.drop(l)
	defer context.AfterFunc(ctx, func() { o.drop(l) })()
	if _, err := l.conn.Write(resp.AppendCommand(nil, args...)); err != nil {
		return
	}
	v, err := l.in.ReadReply()
	if err != nil || v.Err() != nil {
		return
	}
	answer(v)
	for {
		if v, err = l.in.ReadReply(); err != nil || !take(v) {
			return
		}
	}
}

// gather runs talk for each other member on a goroutine of its own, and returns the first
// answer of each. A failed member gets a tenth of the usual time, so it stalls no client.
func (rt *Router) gather(talk func(addr string, answer func(resp.Value))) []resp.Value {
	replies := make([]resp.Value, len(rt.opts.Peers))
	arrived := make(chan siblingReply, len(replies))
	var missing []int
	for i, addr := range rt.opts.Peers {
		answered := false
		answer := func(v resp.Value) {
			if !answered {
				answered = true
				arrived <- siblingReply{i, v}
			}
		}
		if i != rt.opts.Index && rt.spawn(func() { talk(addr, answer) }) {
			missing = append(missing, i)
		}
	}
	soon, late := time.After(rt.relayPatience()/10), time.After(rt.relayPatience())
	judged := make(chan GroupHealth, 1)
	for len(missing) > 0 || len(arrived) > 0 {
		select {
		case r := <-arrived:
			replies[r.member] = r.Value
			missing = slices.DeleteFunc(missing, func(i int) bool { return i == r.member })
		case <-soon:
			rt.spawn(func() { judged <- rt.Health(shard.GroupID(rt.opts.Group)) }) // it may wait for a stalled loop
		case health := <-judged:
			missing = slices.DeleteFunc(missing, func(i int) bool { return health.Of(i) == Failed })
		case <-late:
			missing = nil
		case <-rt.ctx.Done():
			return replies
		}
	}
	return replies
}

// spawn starts a task that Close waits for. It returns false after Close.
func (rt *Router) spawn(task func()) bool {
	rt.relays.mu.Lock()
	defer rt.relays.mu.Unlock()
	if !rt.relays.closed {
		rt.tasks.Go(task)
	}
	return !rt.relays.closed
}
