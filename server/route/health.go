package route

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/iolock"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/transport"
	"diskv/shard"
)

// Health is the condition of a member, in the words of CLUSTER SHARDS. It only advises
// clients, and no decision about a command depends on it.
type Health string

// The values of Health.
const (
	Online  Health = "online"
	Loading Health = "loading" // the member recovers from a lost disk
	Failed  Health = "fail"    // also a free place
	Drained Health = "drained" // the member works, and clients should leave it
)

// GroupHealth has the health of a group's members, by id. It never changes.
type GroupHealth []Health

// Of returns the health of a member. An unexamined member counts as online.
func (g GroupHealth) Of(member int) Health {
	if member < len(g) {
		return g[member]
	}
	return Online
}

// healthRecords hold the latest answers of leaders about their members. Only a leader hears
// every member regularly, so its verdict holds for all who ask.
type healthRecords struct {
	others atomic.Pointer[map[shard.GroupID]examination] // replaced by examineGroups

	mu       iolock.Mutex // held during a question, so that callers share it
	asked    time.Time
	answered time.Time
	judge    paxos.ReplicaID // the leader that has answered
	own      GroupHealth     // nil: no verdict holds
}

// examination is the result of one round of questions to another group.
type examination struct {
	health GroupHealth
	roster []string // see Router.Roster; nil: the group is as it formed
	silent []bool   // by member; nil if the leader has answered
}

const (
	// minFailAfter is the shortest silence after which a connected member has failed.
	minFailAfter = 2 * time.Second
	// healthInterval is the time between two examinations of the other groups.
	healthInterval = 500 * time.Millisecond
	// examineTimeout limits the wait for a member of another group.
	examineTimeout = 900 * time.Millisecond
	// ownHealthTimeout limits a client's wait for the leader's verdict, and the age of that verdict.
	ownHealthTimeout = 200 * time.Millisecond
)

var askHealth = [][]byte{[]byte("DISKV.MEMBER"), []byte("HEALTH")}

// Health returns the health of a group's members. For its own group a follower asks the
// leader, and without an answer relies on its connections.
func (rt *Router) Health(group shard.GroupID) GroupHealth {
	if group != rt.View().group {
		return rt.health.examined(group).health
	}
	if verdict := rt.leadersVerdict(); verdict != nil {
		return verdict
	}
	health, _ := rt.observedHealth()
	return health
}

func (h *healthRecords) examined(group shard.GroupID) examination {
	if all := h.others.Load(); all != nil {
		return (*all)[group]
	}
	return examination{}
}

// leadersVerdict returns the health of this group according to another member that leads it,
// or nil.
func (rt *Router) leadersVerdict() GroupHealth {
	h, v := &rt.health, rt.View()
	if !v.following {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.asked) >= ownHealthTimeout {
		verdict := readVerdict(rt.QueryLeader(ownHealthTimeout, askHealth), v.group).health
		if rt.opts.Index < len(verdict) && verdict[rt.opts.Index] == Failed {
			verdict[rt.opts.Index] = Online // no node of Redis calls itself failed
		}
		h.note(verdict, v.Leader, time.Now(), rt.connected(v.Leader))
	}
	return h.own
}

// note takes the result of a question. One late answer does not end the verdict of a connected
// leader, because clients would return to the failed members.
func (h *healthRecords) note(verdict GroupHealth, leader paxos.ReplicaID, now time.Time, connected bool) {
	h.asked = now
	switch {
	case verdict != nil:
		h.own = verdict
		h.judge = leader
		h.answered = now
	case !connected || leader != h.judge || now.Sub(h.answered) > minFailAfter:
		h.own = nil
	}
}

func (rt *Router) connected(member paxos.ReplicaID) bool {
	return slices.ContainsFunc(rt.node.Peers(), func(p transport.PeerStatus) bool { return p.Peer == uint8(member) && p.Connected })
}

// FailAfter returns the silence after which a connected member has failed.
func (rt *Router) FailAfter() time.Duration {
	return max(minFailAfter, rt.opts.Replica.ElectionTimeout)
}

// observedHealth returns the health of this group from this member's own observations.
func (rt *Router) observedHealth() (health GroupHealth, leading bool) {
	var s replica.Status
	_ = rt.node.Do(func(r *replica.Replica) { s = r.Status() })
	v, failAfter := rt.View(), rt.FailAfter()
	members := cmp.Or(s.Membership, v.Members)
	health = slices.Repeat(GroupHealth{Online}, max(members.All().Span(), len(s.Disks)))
	for i, disk := range s.Disks {
		silent := !disk.Heard || disk.Silence > failAfter
		switch {
		case !members.All().With(v.self).Has(paxos.ReplicaID(i)):
			health[i] = Failed
		case silent && i < len(s.Members) && s.Members[i].Silence > failAfter:
			health[i] = Failed
		case silent && v.HadLeader && i == int(v.Leader):
			health[i] = Failed // a follower expects messages only from its leader
		case disk.Lost:
			health[i] = Loading
		case members.Places[i].Drained:
			health[i] = Drained
		}
	}
	for _, p := range rt.node.Peers() {
		if !p.Connected && !p.Receiving && int(p.Peer) < len(health) {
			health[p.Peer] = Failed
		}
	}
	return health, s.Members != nil
}

// AppendVerdict appends the reply to DISKV.MEMBER HEALTH: the group, and at a leader the
// health of each member. The leader of a changed group adds its roster, as an array.
func (rt *Router) AppendVerdict(dst []byte) []byte {
	health, leading := rt.observedHealth()
	v := rt.View()
	if !leading {
		return resp.AppendInt(resp.AppendArray(dst, 1), int64(v.group))
	}
	fields := 1 + len(health)
	if v.changedMembers() {
		fields++
	}
	dst = resp.AppendInt(resp.AppendArray(dst, fields), int64(v.group))
	for _, h := range health {
		dst = resp.AppendBulkString(dst, string(h))
	}
	if roster := v.roster(); v.changedMembers() {
		dst = resp.AppendStrings(resp.AppendArray(dst, len(roster)), roster...)
	}
	return dst
}

// readVerdict reads a reply of [Router.AppendVerdict]. The health is nil unless the reply is from
// the leader of the expected group.
func readVerdict(reply resp.Value, group shard.GroupID) (e examination) {
	if len(reply.Elems) < 2 || reply.Elems[0].Int != int64(group) {
		return examination{}
	}
	fields := reply.Elems[1:]
	if last := fields[len(fields)-1]; last.Kind == resp.KindArray {
		fields = fields[:len(fields)-1]
		for _, address := range last.Elems {
			e.roster = append(e.roster, string(address.Str))
		}
		voters := slices.DeleteFunc(slices.Clone(e.roster), func(address string) bool { return address == "" })
		if shard.CheckServers(voters) != nil {
			return examination{}
		}
	}
	for _, field := range fields {
		e.health = append(e.health, Health(field.Str))
	}
	unknown := func(h Health) bool { return h != Online && h != Loading && h != Failed && h != Drained }
	if max(len(e.health), len(e.roster)) > paxos.MaxReplicas || slices.ContainsFunc(e.health, unknown) {
		return examination{}
	}
	return e
}

// examineGroups learns the health of all other groups, in parallel.
func (rt *Router) examineGroups(ctx context.Context) {
	v := rt.View()
	if v.Placed == nil || rt.opts.NoExamination {
		return
	}
	results := make([]examination, len(v.Placed.Groups))
	var asking sync.WaitGroup
	for i, g := range v.Placed.Groups {
		if g.ID != v.group {
			asking.Go(func() { results[i] = rt.examine(ctx, g, v.Leaders[g.ID]) })
		}
	}
	asking.Wait()
	all := make(map[shard.GroupID]examination)
	for i, g := range v.Placed.Groups {
		all[g.ID] = results[i]
	}
	rt.health.others.Store(&all)
}

// examine asks the leader of a group for its verdict. Without one, it asks
// every member. A member has then failed if it misses two rounds in a row.
func (rt *Router) examine(ctx context.Context, g shard.Group, leader string) examination {
	ask := func(addr string) (verdict examination, silent bool) {
		ctx, cancel := context.WithTimeout(ctx, examineTimeout)
		defer cancel()
		reply, err := rt.queryLinks.call(ctx, addr, askHealth)
		otherGroup := len(reply.Elems) > 0 && reply.Elems[0].Int != int64(g.ID)
		return readVerdict(reply, g.ID), err != nil || otherGroup
	}
	if leader != "" {
		if verdict, _ := ask(leader); verdict.health != nil {
			return verdict
		}
	}
	before, roster := rt.health.examined(g.ID), rt.Roster(g)
	now := examination{health: make(GroupHealth, len(roster)), roster: before.roster, silent: make([]bool, len(roster))}
	var asking sync.WaitGroup
	for i, addr := range roster {
		if addr != "" {
			asking.Go(func() { _, now.silent[i] = ask(addr) })
		}
	}
	asking.Wait()
	for i, silent := range now.silent {
		now.health[i] = Online
		if silent && (before.health.Of(i) == Failed || i < len(before.silent) && before.silent[i]) {
			now.health[i] = Failed
		}
	}
	return now
}
