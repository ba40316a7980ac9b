package route

import (
	"context"
	"slices"
	"time"

	"diskv/paxos"
)

// A frozen or partitioned member neither answers nor refuses. Commands that ask all members, such as PUBSUB NUMSUB and
// CLIENT LIST, would each wait for it, and applications send them on the connections that carry their other traffic.
// So only the first command waits. Later ones leave the member out, while a task asks it again and again. That task always
// has a question at the member, so a thawed one counts again at once.
//
// Even the first command waits only briefly for a member whose signs of life have ended. Its client may have just come
// from that member, and would wait for it a second time.

// lookInterval is the time between two looks at those signs of life, and so the shortest wait.
const lookInterval = 25 * time.Millisecond

// WatchSilence sets the function that tells whether the signs of life of another member have ended.
func (rt *Router) WatchSilence(hasFallenSilent func(paxos.ReplicaID) bool) {
	rt.fallenSilent.Store(&hasFallenSilent)
}

func (rt *Router) mayAnswer(addr string) bool {
	v, hasFallenSilent := rt.View(), rt.fallenSilent.Load()
	for id := range rt.siblings(v).All() {
		if v.Addr(id) == addr && hasFallenSilent != nil {
			return !(*hasFallenSilent)(id)
		}
	}
	return true
}

// awaitMembers waits until done closes, and returns whether it has. It gives up after relayPatience, or when all members
// that owe a reply have fallen silent.
func (rt *Router) awaitMembers(done <-chan struct{}, owing func() []string) bool {
	for deadline := time.Now().Add(rt.relayPatience()); time.Now().Before(deadline); {
		select {
		case <-done:
			return true
		case <-time.After(min(time.Until(deadline), lookInterval)):
		}
		if !slices.ContainsFunc(owing(), rt.mayAnswer) {
			break
		}
	}
	return false
}

// noteSilence leaves a member out until it answers.
func (rt *Router) noteSilence(addr string) {
	if rt.relays.setSilent(addr, true) {
		rt.spawn(func() {
			rt.awaitAnswer(addr)
			rt.relays.setSilent(addr, false)
		})
	}
}

// LacksMajority reports whether this member has no leader, and reaches too few voters for an election.
func (rt *Router) LacksMajority() bool {
	v := rt.View()
	if v.Known {
		return false
	}
	_, needed := v.otherVoters()
	connected := v.Addrs(v.Members.Voters.Without(v.self).Where(rt.connected))
	return len(rt.Answering(connected)) < needed
}

// AwaitMajority waits while this member lacks one. It returns false at the deadline, or if the client has given up.
func (rt *Router) AwaitMajority(deadline time.Time, givenUp func() bool) bool {
	for rt.LacksMajority() {
		select {
		case <-time.After(lookInterval):
		case <-rt.ctx.Done():
			return false
		}
		if givenUp() || time.Now().After(deadline) {
			return false
		}
	}
	return true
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
	to := all.to(addr)
	changed = to.silent != silent
	to.silent = silent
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
