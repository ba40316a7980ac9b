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

// maxProbePause is the longest time between two questions to a silent member that refuses them.
const maxProbePause = time.Second

// awaitAnswer returns when a member has answered in time, or is no member any more. Each question may stay open for
// long, because a frozen member must accept all their connections when it thaws.
func (rt *Router) awaitAnswer(addr string) {
	pause := relayPause
	for slices.Contains(rt.Siblings(), addr) || slices.Contains(rt.OtherGroups(), addr) {
		begun := time.Now()
		ctx, cancel := context.WithTimeout(rt.ctx, rt.opts.Replica.RequestTimeout)
		_, err := rt.relays.links.call(ctx, addr, askHealth)
		cancel()
		took := time.Since(begun)
		switch {
		case err == nil && took < rt.relayPatience():
			return
		case err == nil:
			continue // it has thawed, or is slow
		}
		select {
		case <-time.After(pause - took):
		case <-rt.ctx.Done():
			return
		}
		pause = min(2*pause, maxProbePause)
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
