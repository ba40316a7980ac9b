package route

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/sys/iolock"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
	"diskv/shard"
	"diskv/shard/migrate"
)

// The groups of a cluster copy each other's programs, users and settings (shard/migrate). This file
// makes clients wait for the copies: after a change, and after a time in which the group
// may have missed one.

const (
	// spreadPatience is the time that a change waits for a silent group. It is below the
	// usual timeouts of client libraries.
	spreadPatience = 2 * time.Second
	// silentGroupPatience is the time in which a group that was silent at the last change must show that it is back.
	silentGroupPatience = spreadPatience / 20
	// maxStall is the longest pause of the event loop that cannot hide a change. It is well
	// below spreadPatience.
	maxStall = spreadPatience / 2
	// catchUpPause is the time before another question to a member that does not lead.
	catchUpPause = 25 * time.Millisecond
)

// absences counts the times in which this member's group may have missed a change of
// programs: its start, each change of its leader, and each stall of this member.
type absences struct {
	leader  paxos.ReplicaID // used by the loop only
	known   bool            // the same
	stepped atomic.Int64    // uptime of the loop's last turn
	count   atomic.Uint64
	made    atomic.Uint64 // count at the start of the last catch-up; 0: none

	catching iolock.Mutex // held during a catch-up, which all clients share
}

// observe runs in each turn of the event loop.
func (a *absences) observe(r *replica.Replica, now time.Duration) {
	leader, known, _ := r.Leader()
	if leader != a.leader || known != a.known || now > time.Duration(a.stepped.Load())+maxStall {
		a.count.Add(1)
	}
	a.leader, a.known = leader, known
	a.stepped.Store(int64(now))
}

// SharesPrograms reports whether the group has one set of libraries, loaded scripts, users and settings with
// other groups.
func (v *View) SharesPrograms() bool {
	return v.shards != nil && v.Placed != nil
}

// Awaits reports whether a shard is on its way to this member's group.
func (v *View) Awaits(id shard.ID) bool { return v.shards != nil && v.shards[id] == kv.Awaited }

// HasPrograms reports whether a sharded group has caught up with the programs and the setup of the
// others since its last absence. It does not block.
func (rt *Router) HasPrograms() bool {
	a := &rt.absences
	running := rt.node.Uptime() <= time.Duration(a.stepped.Load())+maxStall // first, because observe writes it last
	return running && a.made.Load() != 0 && a.made.Load() == a.count.Load()
}

// AwaitPrograms waits until [Router.HasPrograms] holds. The leader passes over groups that
// do not answer. AwaitPrograms returns false if no leader has answered within the time of a
// forwarded command.
func (rt *Router) AwaitPrograms() bool {
	ctx, cancel := context.WithTimeout(rt.ctx, 2*rt.opts.Replica.RequestTimeout)
	defer cancel()
	a := &rt.absences
	a.catching.Lock()
	defer a.catching.Unlock()
	for !rt.HasPrograms() {
		if ctx.Err() != nil {
			return false
		}
		if err := rt.node.Do(func(*replica.Replica) {}); err != nil { // a turn of the loop counts a stall
			return false
		}
		count := a.count.Load()
		if v := rt.View(); !v.Known {
			rt.awaitChange(v, time.Now().Add(maxPause))
		} else if rt.askLeaderToCatchUp(ctx, v) {
			a.made.Store(count)
		} else {
			rt.awaitChange(v, time.Now().Add(catchUpPause))
		}
	}
	return true
}

// CopyChanges makes the group copy the present programs and setup of all others that answer. It
// reports whether its leader has done so.
func (rt *Router) CopyChanges() bool {
	ctx, cancel := context.WithTimeout(rt.ctx, 2*rt.opts.Replica.RequestTimeout)
	defer cancel()
	v := rt.View()
	if !v.Known {
		return false
	}
	return rt.askLeaderToCatchUp(ctx, v)
}

// askLeaderToCatchUp reports whether the leader of a view has caught up with all its peers.
func (rt *Router) askLeaderToCatchUp(ctx context.Context, v *View) bool {
	if v.Leading {
		_, refusal := rt.CatchUpOn(nil, migrate.Programs, v.group, v.Placed.Lineage, nil)
		return refusal == ""
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // a deposed leader may never answer
		for now := v; now.Leadership == v.Leadership; now = rt.View() {
			select {
			case <-now.changed:
			case <-ctx.Done():
				return
			}
		}
		cancel()
	}()
	reply, err := rt.queryLinks.call(ctx, v.LeaderAddr, catchUpArgs(migrate.Programs, v.group, v.Placed.Lineage, nil))
	return err == nil && (reply.Err() == nil || verdict.CodeOf(reply.Err()) == "ERR")
}

func catchUpArgs(topic *migrate.Topic, id shard.GroupID, lineage uint64, from *shard.Group) [][]byte {
	args := [][]byte{[]byte(topic.Command), []byte("CATCHUP"), strconv.AppendUint(nil, uint64(id), 10), strconv.AppendUint(nil, lineage, 10)}
	if from != nil {
		args = append(args, strconv.AppendUint(nil, uint64(from.ID), 10))
		for _, address := range from.Servers {
			args = append(args, []byte(address))
		}
	}
	return args
}

// SpreadPrograms is [Router.Spread] for programs.
func (rt *Router) SpreadPrograms() { _, _ = rt.Spread(migrate.Programs) }

// SpreadSetup is [Router.Spread] for users and settings, if the group shares them.
func (rt *Router) SpreadSetup() {
	if rt.View().SharesPrograms() {
		_, _ = rt.Spread(migrate.Setup)
	}
}

// Spread waits until every group that may serve a shard has this group's changes of a topic. It
// returns the groups that are down or silent, which catch up later. Each group names its peers,
// because this one may not know all groups of a migration.
func (rt *Router) Spread(topic *migrate.Topic) (missing []shard.GroupID, _ error) {
	var h kv.Migration
	if err := rt.node.Do(func(r *replica.Replica) { h = node.StoreOf(r).Migration() }); err != nil || h.Config == nil {
		return nil, err
	}
	own, ok := h.Config.Group(h.Group)
	if !ok || rt.View().changedMembers() {
		own = rt.OwnGroup()
	}
	ctx, cancel := context.WithTimeout(rt.ctx, spreadPatience)
	defer cancel()
	var mu sync.Mutex
	var telling sync.WaitGroup
	confirmed := make(map[shard.GroupID]bool) // has each group that was told
	var confirm func(id shard.GroupID, peers []shard.Group)
	confirm = func(id shard.GroupID, peers []shard.Group) {
		mu.Lock()
		defer mu.Unlock()
		confirmed[id] = true
		for _, g := range peers {
			if _, told := confirmed[g.ID]; !told {
				confirmed[g.ID] = false
				telling.Go(func() {
					if peers, ok := rt.urge(ctx, g, catchUpArgs(topic, g.ID, h.Config.Lineage, &own)); ok {
						confirm(g.ID, peers)
					}
				})
			}
		}
	}
	confirm(h.Group, migrate.Peers(&h))
	telling.Wait()
	maps.DeleteFunc(confirmed, func(_ shard.GroupID, ok bool) bool { return ok })
	return slices.Sorted(maps.Keys(confirmed)), nil
}

// urge has the leader of another group catch up, and returns that group's peers.
func (rt *Router) urge(ctx context.Context, g shard.Group, args [][]byte) (peers []shard.Group, ok bool) {
	g.Servers = rt.reach(g)
	if rt.silentGroups.has(g.ID) {
		if !rt.anyAnswers(ctx, g.Servers) {
			return nil, false
		}
	}
	rt.silentGroups.remove(g.ID)
	if v := rt.askLeaderAmong(ctx, g.Servers, args); v.Kind == resp.KindArray {
		return readPeers(v), true
	}
	if ctx.Err() != nil {
		rt.silentGroups.add(g.ID)
	}
	rt.node.Logger().Debug("a group has not confirmed a change, and copies it later", "group", g.ID, "command", string(args[0]))
	return nil, false
}

// askLeaderAmong sends a command that followers refuse with TRYAGAIN, until it gets a success or ERR. It asks all members
// at once, so that a silent one delays nothing. The reply is zero without such an answer.
func (rt *Router) askLeaderAmong(ctx context.Context, members []string, args [][]byte) resp.Value {
	answered, replies := make(chan struct{}), make(chan resp.Value, len(members))
	defer close(answered)
	for _, addr := range members {
		go func() {
			for {
				v, err := rt.queryLinks.call(ctx, addr, args)
				if err != nil || verdict.CodeOf(v.Err()) != "TRYAGAIN" {
					replies <- v
					return
				}
				select {
				case <-time.After(catchUpPause):
				case <-answered:
					return
				}
			}
		}()
	}
	for range members {
		if v := <-replies; v.Kind != 0 && (v.Err() == nil || verdict.CodeOf(v.Err()) == "ERR") {
			return v
		}
	}
	return resp.Value{}
}

// anyAnswers reports whether one of some members answers at once. A group that is back may have caught up already, so
// the next change must wait for it again.
func (rt *Router) anyAnswers(ctx context.Context, addrs []string) bool {
	ctx, cancel := context.WithTimeout(ctx, silentGroupPatience)
	defer cancel()
	failures := make(chan error, len(addrs))
	for _, addr := range addrs {
		go func() {
			_, err := rt.queryLinks.call(ctx, addr, askHealth)
			failures <- err
		}()
	}
	for range addrs {
		err := <-failures
		if err == nil {
			return true
		}
	}
	return false
}

func appendPeers(dst []byte, peers []shard.Group) []byte {
	dst = resp.AppendArray(dst, len(peers))
	for _, g := range peers {
		dst = resp.AppendInt(resp.AppendArray(dst, 1+len(g.Servers)), int64(g.ID))
		for _, address := range g.Servers {
			dst = resp.AppendBulkString(dst, address)
		}
	}
	return dst
}

// readPeers is the inverse of appendPeers.
func readPeers(v resp.Value) (peers []shard.Group) {
	for _, entry := range slices.DeleteFunc(v.Elems, func(e resp.Value) bool { return len(e.Elems) < 2 }) {
		g := shard.Group{ID: shard.GroupID(entry.Elems[0].Int)}
		for _, address := range entry.Elems[1:] {
			g.Servers = append(g.Servers, string(address.Str))
		}
		peers = append(peers, g)
	}
	return peers
}

const errNotLeading = "TRYAGAIN this member does not lead"

// CatchUpOn makes the leader of the group with that number and lineage copy another group's changes
// of a topic, or with nil all changes of all peers that answer. It appends the group's peers.
// The refusal is empty, or an error reply.
func (rt *Router) CatchUpOn(dst []byte, topic *migrate.Topic, id shard.GroupID, lineage uint64, from *shard.Group) (out []byte, refusal string) {
	m, done := rt.placement, make(chan struct{})
	var peers []shard.Group
	rt.node.Post(func(r *replica.Replica) {
		store := node.StoreOf(r)
		refusal = topic.Refuse(store, id, lineage)
		if topic == migrate.Setup && !store.SharesSetup() { // the caller has both, so they are on their way
			refusal = "TRYAGAIN this group waits for its first config or its feature level"
		}
		if _, _, leading := r.Leader(); !leading {
			refusal = errNotLeading
		}
		if refusal != "" {
			close(done)
			return
		}
		m.observe(store)
		topics, suppliers := migrate.SharedTopics(store), migrate.Peers(&m.state)
		if from != nil {
			topics, suppliers = []*migrate.Topic{topic}, []shard.Group{*from}
		}
		rt.node.Loop().Mover().CatchUpOn(topics, suppliers, func(complete bool) {
			if _, _, leading := r.Leader(); !leading {
				refusal = errNotLeading
			} else if !complete && from != nil {
				refusal = "TRYAGAIN the other group has not sent its " + topic.Noun
			}
			peers = migrate.Peers(&m.state)
			close(done)
		})
	})
	select {
	case <-done:
	case <-rt.node.Done():
		return dst, "CLUSTERDOWN " + node.ErrStopped.Error()
	}
	if refusal != "" {
		return dst, refusal
	}
	return appendPeers(dst, peers), ""
}

// ReadChanges appends the changes of a topic that follow a version of an incarnation of
// this group. They include every change that was chosen before the call. The refusal is empty,
// or an error reply.
func (rt *Router) ReadChanges(dst []byte, topic *migrate.Topic, id shard.GroupID, lineage, incarnation, version uint64) (out []byte, refusal string) {
	current := rt.readBarrier()
	err := rt.node.DoBetweenCommands(func(r *replica.Replica) {
		store := node.StoreOf(r)
		current = current && store.Slot() >= uint64(r.Status().Applied) // a reloaded state may lag
		refusal = topic.Refuse(store, id, lineage)
		if current && refusal == "" {
			out = topic.AppendChanges(dst, store, uint64(r.Identity().Cluster), incarnation, version)
		}
	})
	switch v := rt.View(); {
	case err != nil:
		return dst, "CLUSTERDOWN " + err.Error()
	case current && refusal != "":
		return dst, refusal
	case current:
		return out, ""
	case v.following:
		return dst, "MOVED 0 " + v.LeaderAddr
	}
	return dst, "CLUSTERDOWN the group has no leader"
}

// readBarrier reports whether this member leads, and has applied all slots that were chosen
// before the call.
func (rt *Router) readBarrier() bool {
	return rt.await(func(r *replica.Replica, t replica.Token) { r.Read(t, nil) }).Outcome == replica.Done
}
