package route

import (
	"context"
	"sync"
	"time"

	"diskv/internal/redis/resp"
)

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

// AskPatiently asks one member, even if it counts as silent. The reply is zero if it does not answer in time.
func (rt *Router) AskPatiently(addr string, args [][]byte) resp.Value {
	ctx, cancel := context.WithTimeout(rt.ctx, rt.relayPatience())
	defer cancel()
	reply, _ := rt.relays.links.call(ctx, addr, args)
	return reply
}
