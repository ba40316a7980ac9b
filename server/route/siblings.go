package route

import (
	"context"
	"errors"
	"strconv"
	"time"

	"diskv/internal/redis/resp"
	"diskv/paxos"
)

// LinkPrefix begins the name of each connection on which a member forwards commands.
const LinkPrefix = "diskv-member-of-group-"

// LinkName returns the name of such connections from this group.
func (rt *Router) LinkName() string { return LinkPrefix + strconv.FormatUint(rt.opts.Group, 10) }

// siblingReply is the first reply of a member. It is zero after a failure.
type siblingReply struct {
	member paxos.ReplicaID
	resp.Value
}

// AskGroup sends a command to the other members of the group, and returns their replies by
// id. This member, and each one that does not answer in time, has a zero reply.
func (rt *Router) AskGroup(args [][]byte) []resp.Value {
	ctx, cancel := context.WithCancel(rt.ctx)
	defer cancel() // closes the connections with late replies, so that a member can drop the command
	v := rt.View()
	answering := rt.siblings(v).Where(func(id paxos.ReplicaID) bool { return !rt.relays.isSilent(v.Addr(id)) })
	return rt.gather(v, answering, func(addr string, answer func(resp.Value)) {
		reply, _ := rt.relays.links.call(ctx, addr, args)
		answer(reply)
	})
}

// TellGroup is [Router.AskGroup] for a command that does no harm if it comes late. Silent members get it too, but
// nobody waits for them.
func (rt *Router) TellGroup(args [][]byte) {
	command := [][]byte{resp.AppendCommand(nil, args...)} // the caller may reuse args
	v := rt.View()
	rt.gather(v, rt.siblings(v), func(addr string, answer func(resp.Value)) {
		ctx, cancel := context.WithTimeout(rt.ctx, rt.opts.Replica.RequestTimeout)
		defer cancel()
		_, _ = rt.relays.links.exchange(ctx, addr, command)
		answer(resp.Value{})
	})
}

// AskOnce sends a command to one member of the group, and never repeats it.
func (rt *Router) AskOnce(member paxos.ReplicaID, args [][]byte) (resp.Value, error) {
	addr := rt.PeerAddr(member)
	if addr == "" {
		return resp.Value{}, errors.New("the group has no such member")
	}
	ctx, cancel := context.WithTimeout(rt.ctx, 2*rt.opts.Replica.RequestTimeout)
	defer cancel()
	return rt.forwardLinks.call(ctx, addr, args)
}

// rewatchPause is the time between two attempts to watch a member.
const rewatchPause = 200 * time.Millisecond

// WatchGroup sends a command to the other members, also to later ones, and passes all that follows
// its reply to take. It sends the command again after a failure, and pauses while wanted returns
// false. It returns after the first replies, and goes on until stop is called.
func (rt *Router) WatchGroup(args [][]byte, wanted func() bool, take func(resp.Value)) (stop func()) {
	ctx, stop := context.WithCancel(rt.ctx)
	watched := make(map[string]context.CancelFunc) // by address
	follow := func(v *View) {
		others := v.Members.All().Without(v.self)
		for addr, end := range watched {
			if id, ok := v.Members.Find(addr); !ok || !others.Has(id) {
				end()
				delete(watched, addr)
			}
		}
		fresh, contexts := others.Where(func(id paxos.ReplicaID) bool { return watched[v.Addr(id)] == nil }), make(map[string]context.Context)
		for _, addr := range v.Addrs(fresh) {
			contexts[addr], watched[addr] = context.WithCancel(ctx) //nolint:fatcontext // each derives from ctx
		}
		rt.gather(v, fresh, func(addr string, answer func(resp.Value)) { rt.watch(contexts[addr], addr, args, wanted, answer, take) })
	}
	v := rt.View()
	follow(v)
	rt.spawn(func() {
		for {
			select {
			case <-v.changed:
				v = rt.View()
				follow(v)
			case <-ctx.Done():
				return
			}
		}
	})
	return stop
}

// watch is [Router.WatchGroup] for one member, until ctx ends.
func (rt *Router) watch(ctx context.Context, addr string, args [][]byte, wanted func() bool, answer, take func(resp.Value)) {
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
		v, err = l.in.ReadReply()
		if err != nil || !take(v) {
			return
		}
	}
}

// gather runs talk for some members, each on a goroutine of its own, and returns the first
// answer of each. A failed member gets a tenth of the usual time, and a silent one none.
func (rt *Router) gather(v *View, members paxos.Members, talk func(addr string, answer func(resp.Value))) []resp.Value {
	replies := make([]resp.Value, members.Span())
	arrived := make(chan siblingReply, len(replies))
	var missing paxos.Members
	for id := range members.All() {
		answered := false
		answer := func(v resp.Value) {
			if !answered {
				answered = true
				arrived <- siblingReply{id, v}
			}
		}
		addr := v.Addr(id)
		asked := addr != "" && rt.spawn(func() { talk(addr, answer) })
		if asked && !rt.relays.isSilent(addr) {
			missing = missing.With(id)
		}
	}
	soon, late := time.After(rt.relayPatience()/10), time.After(rt.relayPatience())
	judged := make(chan GroupHealth, 1)
	giveUp := func(silent paxos.Members) {
		missing &^= silent
		for _, addr := range v.Addrs(silent) {
			rt.noteSilence(addr)
		}
	}
	for missing != 0 || len(arrived) > 0 {
		select {
		case r := <-arrived:
			replies[r.member] = r.Value
			missing = missing.Without(r.member)
		case <-soon:
			rt.spawn(func() { judged <- rt.Health(v.group) }) // it may wait for a stalled loop
		case health := <-judged:
			giveUp(missing.Where(func(id paxos.ReplicaID) bool { return health.Of(int(id)) == Failed }))
		case <-late:
			giveUp(missing)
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

// introduce names the connections on which a member sends ordinary commands, such as INFO. Without a secret, the
// other end would take them for those of a client.
func (rt *Router) introduce(links *outbound) {
	if rt.opts.ClusterSecret == "" {
		links.greeting = [][][]byte{{[]byte("HELLO"), []byte("2"), []byte("SETNAME"), []byte(rt.LinkName())}}
	}
}
