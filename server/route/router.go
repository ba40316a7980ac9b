// Package route knows the member that must execute a command, and talks to other members
// as their client.
//
// The event loop publishes an immutable [View] of the leaders and the shards. Every
// decision about a command reads one view, once. The [Router] also forwards commands, and
// carries the requests of shard migrations and of upgrades between groups.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package route

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/node"
	"diskv/shard"
)

// Router publishes the views of one member.
type Router struct {
	// Migrated counts the bytes of shards that this member has fetched from other groups, and sent to them.
	Migrated struct{ In, Out atomic.Int64 }

	node *node.Node
	opts *config.Options
	addr string
	view atomic.Pointer[View]

	forwardLinks *outbound
	groupLinks   *outbound     // for migrations
	queryLinks   *outbound     // for short questions
	probeLinks   *outbound     // for questions to shardmasters whose identity the caller examines
	reportLinks  *outbound     // for the status page
	reporting    chan struct{} // has a token for each request on reportLinks
	relays       relays
	fallenSilent atomic.Pointer[func(paxos.ReplicaID) bool] // see WatchSilence; nil: none
	sessions     *onceSessions
	cut          atomic.Pointer[cutChunk] // large chunk on its way to another group; nil: none
	identities   *identities
	masters      masterRecords
	health       healthRecords
	absences     absences
	longMove     longMove
	silentGroups groupSet // the groups that let a change wait in vain, and have not answered since

	unsettledRounds atomic.Int64 // consecutive rounds of findLeaders in which a group may have awaited shards

	leadersSettings leadersSettings

	levelAsked time.Time // used by followLevel only

	placement *placement // nil in a shardmaster; used by the loop only

	ctx    context.Context // ends with Close
	cancel context.CancelCauseFunc
	tasks  sync.WaitGroup
}

// New returns the router of a member that listens on addr.
func New(n *node.Node, addr string) *Router {
	rt := &Router{
		node: n, opts: n.Options(), addr: addr, sessions: newOnceSessions(),
		groupLinks: newOutbound(max(2*maxPart, kv.MaxSetupBytes+maxPart)), queryLinks: newOutbound(1 << 20),
		probeLinks: newOutbound(1 << 20), reportLinks: newOutbound(maxReport), reporting: make(chan struct{}, parallelReports),
	}
	rt.forwardLinks = newForwardLinks(rt.LinkName())
	rt.leadersSettings.known = make(chan struct{})
	rt.introduce(rt.queryLinks)
	rt.introduce(rt.probeLinks)
	rt.forwardLinks.maxElems = max(int(rt.opts.MaxMemoryBytes/parsedValueMemory), resp.DefaultMaxElems)
	rt.relays.links, rt.relays.byAddr = newForwardLinks(rt.LinkName()), make(map[string]*relay)
	for _, links := range rt.allLinks() {
		links.present = rt.present
	}
	rt.identities = newIdentities(rt)
	questions := rt.identities.admitter(forQuestions)
	rt.queryLinks.admit, rt.reportLinks.admit, rt.relays.links.admit = questions, questions, questions
	rt.forwardLinks.admit, rt.groupLinks.admit = rt.identities.admitter(forCommands), rt.identities.admitter(forMigrations)
	rt.groupLinks.silence = maxSilence
	rt.ctx, rt.cancel = context.WithCancelCause(context.Background())
	first := &View{
		RedisVersion: release.OldGroupRedis,
		Leadership:   Leadership{Why: "the member is starting"}, Level: release.Floor, Service: rt.opts.Service, Forwards: n.Shared().Forward,
		group: shard.GroupID(rt.opts.Group), self: paxos.ReplicaID(rt.opts.Index), changed: make(chan struct{}),
	}
	rt.setMembers(first, n.Members())
	rt.view.Store(first)
	rt.recallMasters()
	n.OnRequest(rt.sendRequest)
	if rt.opts.Shardmaster() {
		n.MarkWith(rt.markedCluster)
	} else {
		rt.placement = &placement{router: rt}
		rt.placement.describe(n.RecoveredStore(), first) // nobody has this view yet
		first.place()
	}
	if first.Service != rt.opts.Service && first.Plain() {
		n.Logger().Warn("--shardmasters has no effect while the group is a plain one: diskvctl cluster create converts it, and a member that has missed that learns it from the others")
	}
	return rt
}

func (rt *Router) allLinks() []*outbound {
	return []*outbound{rt.forwardLinks, rt.groupLinks, rt.queryLinks, rt.probeLinks, rt.reportLinks, rt.relays.links}
}

// present identifies this member on a new connection. A connection to itself needs no TLS,
// and its certificate may lack the address of the listener.
func (rt *Router) present(ctx context.Context, conn net.Conn, addr string) (net.Conn, error) {
	credentials := rt.opts.Credentials()
	if addr == rt.addr {
		credentials.Certificates = nil
	}
	return credentials.Present(ctx, conn, addr)
}

// Start begins to close idle connections, and to follow the other groups of a cluster.
func (rt *Router) Start() {
	rt.every(maxIdleTime/2, func(context.Context) {
		for _, links := range rt.allLinks() {
			links.closeIdle(time.Now().Add(-maxIdleTime))
		}
	})
	rt.tasks.Go(rt.followCluster)
	if !rt.opts.Shardmaster() {
		rt.tasks.Go(rt.followSettings)
	}
}

// followCluster starts the questions to other groups as soon as this one is part of a cluster.
func (rt *Router) followCluster() {
	for v := rt.View(); v.Plain(); v = rt.View() {
		select {
		case <-v.changed:
		case <-rt.ctx.Done():
			return
		}
	}
	rt.every(leadersInterval, rt.findLeaders)
	rt.every(leadersInterval, rt.findHolders)
	rt.every(reviewInterval, rt.identities.review)
	rt.every(healthInterval, rt.examineGroups)
	rt.every(firstLevelInterval, rt.followLevel)
	if !rt.opts.Shardmaster() {
		rt.every(mastersInterval, rt.followMasters)
	}
}

// every runs a task regularly until Close. Each run has queryTimeout for its questions.
func (rt *Router) every(interval time.Duration, task func(context.Context)) {
	rt.tasks.Go(func() {
		for tick := time.Tick(interval); rt.ctx.Err() == nil; {
			ctx, cancel := context.WithTimeout(rt.ctx, queryTimeout)
			task(ctx)
			cancel()
			select {
			case <-tick:
			case <-rt.ctx.Done():
			}
		}
	})
}

const queryTimeout = 2 * time.Second

// Close ends all requests to other members. The event loop must not be running.
func (rt *Router) Close() {
	rt.cancel(node.ErrStopped)
	rt.relays.close()
	for _, links := range rt.allLinks() {
		links.close()
	}
	rt.tasks.Wait()
}

// Addr returns the address on which this member listens.
func (rt *Router) Addr() string { return rt.addr }

// View returns the current view.
func (rt *Router) View() *View { return rt.view.Load() }

// Step notes the changes of the group that concern its migrations. The event loop calls it before each output.
func (rt *Router) Step(r *replica.Replica, now time.Duration) {
	if rt.placement == nil || r.Paused() {
		return
	}
	store := node.StoreOf(r)
	rt.placement.observe(store)
	if store.Sharded() {
		rt.absences.observe(r, now)
	}
}

// Publish replaces the view if the replica has changed. The event loop calls it.
func (rt *Router) Publish(r *replica.Replica) {
	old := rt.View()
	next := *old
	next.Level = max(r.Level(), release.Floor)
	next.Stateless = r.HasLostDisk() && r.Applied() == 0
	next.Copying = r.Receiving()
	next.awaitsRise = r.AwaitsRise()
	if m := r.Members(); m != old.Members {
		rt.setMembers(&next, m)
	}
	_, next.Why = r.Ready()
	var leader paxos.ReplicaID
	leader, next.Known, next.Leading = r.Leader()
	if next.Known {
		if !old.HadLeader || old.Leader != leader {
			next.LeaderSince = rt.node.Uptime()
		}
		next.Leader, next.HadLeader = leader, true
	}
	if old.Known && !next.Known {
		next.leaderless = rt.node.Uptime()
	}
	next.Forwards = rt.node.Shared().Forward
	next.Reading = !next.Leading && r.Serves()
	next.Serving = next.Forwards && next.Reading
	if rt.placement != nil {
		store := node.StoreOf(r)
		rt.placement.describe(store, &next)
		next.Move = moveOf(store)
		next.StandaloneReplies = next.Plain() && store.Settings().StandaloneReplies != 0
		shown := rt.leadersSettings.of(store, next.Stateless)
		next.RedisVersion = shown.redisVersion
		next.ReplicatePublish = shown.replicatePublish
		next.ClusterScope = shown.clusterScope
		next.LogsClients = store.Settings().LogClients != 0
		if r.Founding() && !r.HasLostDisk() || r.AwaitsFirstCommand() {
			next.StandaloneReplies = next.Plain() && rt.opts.SentinelListen == ""
		}
		if r.Founding() && !r.HasLostDisk() { // a library asks once, perhaps before the group has its level
			next.RedisVersion = release.NewGroupRedis
		}
	}
	if rt.placement == nil {
		next.logged = node.ConfigsOf(r).Newest()
	}
	if next.logged != old.logged || next.shards != old.shards {
		next.place()
	}
	if next.Leadership == old.Leadership && next.Level == old.Level && next.StandaloneReplies == old.StandaloneReplies && next.ClusterScope == old.ClusterScope &&
		next.RedisVersion == old.RedisVersion && next.LogsClients == old.LogsClients && next.Stateless == old.Stateless &&
		next.Copying == old.Copying && next.awaitsRise == old.awaitsRise && next.ReplicatePublish == old.ReplicatePublish &&
		next.Move == old.Move && next.Forwards == old.Forwards && next.Reading == old.Reading && next.Placed == old.Placed && next.shards == old.shards && next.Members == old.Members {
		return
	}
	next.LeaderAddr = next.leaderAddr()
	next.following = next.Known && next.Leader != next.self && next.LeaderAddr != ""
	if old.HadLeader && old.LeaderAddr != next.LeaderAddr && old.Leader != old.self {
		rt.abandonLater(old.LeaderAddr)
	}
	rt.replace(next)
}

// replace publishes a view. Only the event loop calls it.
func (rt *Router) replace(next View) {
	next.changed = make(chan struct{})
	close(rt.view.Swap(&next).changed)
}

// awaitChange waits for the view after v, until the deadline. It returns false after the
// deadline or the end of the node.
func (rt *Router) awaitChange(v *View, deadline time.Time) bool {
	select {
	case <-v.changed:
		return true
	case <-time.After(time.Until(deadline)):
	case <-rt.node.Done():
	}
	return false
}
