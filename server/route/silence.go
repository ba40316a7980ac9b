package route

import (
	"context"
	"slices"
	"time"
)

// A frozen or partitioned member neither answers nor refuses. Commands that ask all members, such as PUBSUB NUMSUB and
// CLIENT LIST, would each wait for it, and applications send them on the connections that carry their other traffic.
// So only the first command waits. Later ones leave the member out, while a task asks it again and again. That task always
// has a question at the member, so a thawed one counts again at once.

// noteSilence leaves a member out until it answers.
func (rt *Router) noteSilence(addr string) {
	if rt.relays.setSilent(addr, true) {
		rt.spawn(func() {
			rt.awaitAnswer(addr)
			rt.relays.setSilent(addr, false)
		})
	}
}

// awaitAnswer returns when a member has answered in time, or is no member any more.
func (rt *Router) awaitAnswer(addr string) {
	for slices.Contains(rt.Siblings(), addr) || slices.Contains(rt.OtherGroups(), addr) {
		ctx, cancel := context.WithTimeout(rt.ctx, rt.relayPatience())
		_, err := rt.relays.links.call(ctx, addr, askHealth)
		waited := ctx.Err() != nil
		cancel()
		if err == nil || rt.ctx.Err() != nil {
			return
		}
		if !waited {
			time.Sleep(relayPause)
		}
	}
}

// setSilent changes the mark of a member, and returns whether it was different.
func (all *relays) setSilent(addr string, silent bool) (changed bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byAddr[addr] == nil {
		all.byAddr[addr] = &relay{}
	}
	changed = all.byAddr[addr].silent != silent
	all.byAddr[addr].silent = silent
	return changed
}

func (all *relays) isSilent(addr string) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byAddr[addr] != nil && all.byAddr[addr].silent
}

// Answering removes the members that have kept a question waiting in vain, and have not answered since.
func (rt *Router) Answering(addrs []string) []string {
	return slices.DeleteFunc(addrs, rt.relays.isSilent)
}
