package route

import (
	"cmp"
	"fmt"
	"sync/atomic"
	"time"

	proxies "diskv/internal/redis/relay"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server/internal/movewait"
	"diskv/shard"
	"diskv/shard/migrate"
)

// View shows the leaders and the place of every shard at one moment, as far as this
// member knows. It never changes.
type View struct {
	Leadership
	LeaderAddr string // address of Leader for clients
	// Level is the feature level for which this member forms commands. It is never below [release.Floor], because the
	// replica holds them until the group has risen to that.
	Level release.Level
	// Stateless means that this member recovers or joins, and has yet to get any state. Its Level and most settings are not those of the group.
	Stateless bool
	// Copying means that this member copies a snapshot. It lacks the newest users, and the messages of scripts, so it should get no clients.
	Copying bool
	// Service is the present service of the group. One that formed as a plain group may be sharded now.
	Service paxos.Service
	// Shardmasters has the addresses of --shardmasters, or else those of the conversion; [Router.Shardmasters]
	// has the present ones. It is nil unless the group is sharded.
	Shardmasters []string
	// Members has the members of this group. It is never nil. [View.Addr] has their addresses.
	Members *paxos.Membership
	// LeaderSince is the uptime at which this member learned of the present leader, or of the last one.
	LeaderSince time.Duration
	// StandaloneReplies is the setting standalone-replies of a plain group. A new group
	// has its first value before its first entry.
	StandaloneReplies bool
	// LogsClients means that the writes in the log name their clients.
	LogsClients bool
	// RedisVersion is the setting redis-version.
	RedisVersion release.RedisVersion
	// ReplicatePublish is the setting replicate-publish.
	ReplicatePublish bool
	// Move describes diskvctl migrate. Sentinel clients and proxies get the address of its primary.
	Move proxies.Move
	// ClusterScope means that the group is sharded, and commands on all keys cover all groups. From level 0.8 it follows Forwards.
	ClusterScope bool
	// Forwards means that this member forwards the commands of its clients instead of redirecting them.
	Forwards bool
	// Serving means that this member does not lead, but executes the commands of its own
	// clients; see [replica.Replica.Serves].
	Serving bool
	// Reading means that it could do so, whether it forwards or not.
	Reading bool
	// Placed is the newest config, with each moving shard at the group that serves it.
	// It is nil without a config.
	Placed *shard.Config
	// Moving has the shards that this group awaits, has yet to give away, or keeps for another group, in ascending order.
	Moving []shard.ID
	// Leaders has the addresses of the last known leaders of the other groups. It is empty for a group that has not named one.
	Leaders map[shard.GroupID]string

	group       shard.GroupID
	self        paxos.ReplicaID
	addrs       [paxos.MaxReplicas]string   // see Addr
	readdressed bool                        // see changedMembers
	leaderless  time.Duration               // uptime at which this member lost its last leader
	following   bool                        // another member is known to lead
	awaitsRise  bool                        // see [replica.Replica.AwaitsRise]
	shards      *[shard.Count]kv.ShardState // only in a sharded group
	logged      *shard.Config               // Placed, as far as the group's own state tells
	holdings    []holding                   // of other groups during a lasting move, the latest change last
	changed     chan struct{}               // closed when a newer view replaces this one
}

// Leadership names the leader of this member's group.
type Leadership struct {
	Leading   bool // this member executes commands
	Known     bool // Leader leads now
	HadLeader bool // Leader leads now, or was the last one to lead
	Leader    paxos.ReplicaID
	Why       string // reason why this member is not ready
}

// Destination is the place where a command must be executed. It has exactly one of Here,
// Addr and Refusal.
type Destination struct {
	Here    bool
	Addr    string // address of another member or group
	Refusal string // error reply; no place is known

	Applied  bool // with Addr: this member has the data, and may answer a stale read
	Own      bool // without Here: this member can execute the command for its own clients
	Reading  bool // without Here: this member can answer a linearizable read
	Soon     bool // the refusal is temporary, and a forwarding member waits
	Arriving bool // the shard is on its way here, and [Router.Await] waits for it
}

// Locate returns the destination of a command.
func (v *View) Locate(p *kv.Prepared) Destination {
	state := kv.Served
	if p.Keyed && v.shards != nil {
		state = v.shards[p.Shard]
	}
	switch {
	case state.Serves():
		d := v.leader()
		d.Applied, d.Own = v.following && v.Why == "", v.Serving
		d.Reading = v.Reading
		return d
	case v.Placed == nil:
		return Destination{Refusal: "CLUSTERDOWN " + migrate.NoConfig(v.group)}
	case state == kv.Held:
		return Destination{Refusal: "CLUSTERDOWN this group serves nothing until the shardmasters confirm its shards"}
	case state == kv.Awaited && v.Leading:
		return Destination{Refusal: fmt.Sprintf(verdict.ShardOnItsWayFormat, p.Shard), Soon: true, Arriving: true}
	case state == kv.Awaited:
		return v.leader() // the leader knows more
	}
	if g, ok := v.Placed.Group(v.Placed.Owner[p.Shard]); ok {
		return Destination{Addr: cmp.Or(v.Leaders[g.ID], g.Servers[0])}
	}
	return Destination{Refusal: fmt.Sprintf("CLUSTERDOWN Hash slot not served: no group has shard %d in config %d", p.Shard, v.Placed.Num)}
}

// Replaced returns a channel that is closed when there is a newer view.
func (v *View) Replaced() <-chan struct{} { return v.changed }

// Sharded reports whether this member's group holds keys of a sharded cluster.
func (v *View) Sharded() bool { return v.Service == paxos.ServiceSharded }

// Plain reports whether this member's group owns every shard, without shardmasters.
func (v *View) Plain() bool { return v.Service == paxos.ServicePlain }

// InCluster reports whether this member's group has joined its cluster, and has not left it.
func (v *View) InCluster() bool {
	if v.Placed == nil {
		return false
	}
	_, ok := v.Placed.Group(v.group)
	return ok
}

// OutsideCluster reports whether this member's group has left its cluster. Before it joins, a group has no config.
func (v *View) OutsideCluster() bool { return v.Sharded() && v.Placed != nil && !v.InCluster() }

// SoleGroup reports whether this member's group is the only one that has or expects shards.
func (v *View) SoleGroup() bool {
	return v.Placed != nil && len(v.Placed.Groups) == 1 && v.Placed.Groups[0].ID == v.group
}

// ForwardsToGroups reports whether this member's clients use keys of other groups, perhaps without knowing it.
func (v *View) ForwardsToGroups() bool {
	return v.Forwards && v.Sharded() && v.Placed != nil && !v.SoleGroup()
}

// Serves reports whether this member's group serves a shard.
func (v *View) Serves(id shard.ID) bool { return v.shards == nil || v.shards[id].Serves() }

// ServesKey is [View.Serves] for the shard of a key.
func (v *View) ServesKey(key []byte) bool { return v.shards == nil || v.Serves(shard.Of(key)) }

// SharesShardChannels reports whether all groups get each shard message. The clients of a cluster that forwards cannot find
// the group of a channel.
func (v *View) SharesShardChannels() bool { return v.ClusterScope && v.Level >= release.ClusterForward }

// HasChannels reports whether this member gets the messages on the channels of a shard.
func (v *View) HasChannels(id shard.ID) bool { return v.Serves(id) || v.SharesShardChannels() }

// OtherGroups returns the addresses that the config has for the members of all other groups.
// [Router.OtherGroups] also follows later changes.
func (v *View) OtherGroups() (addrs []string) {
	if v.Placed != nil {
		for _, g := range v.Placed.Groups {
			if g.ID != v.group {
				addrs = append(addrs, g.Servers...)
			}
		}
	}
	return addrs
}

// leader returns the destination of a command for this group.
func (v *View) leader() Destination {
	switch {
	case v.Leading:
		return Destination{Here: true}
	case v.awaitsRise:
		return Destination{Refusal: "LOADING " + v.Why, Soon: true}
	case v.following:
		return Destination{Addr: v.LeaderAddr}
	default:
		return Destination{Refusal: "CLUSTERDOWN " + cmp.Or(v.Why, "no leader: an election is under way"), Soon: true}
	}
}

// shardWait is the time for which a command waits for a moving shard, if a member repeats it afterwards. Most moves take less.
const shardWait = movewait.Short

// askGiverAfter is the delay before the first question whether the giver still serves
// an awaited shard. A batch of shards takes about as long. The delay doubles before
// each further question.
const askGiverAfter = 20 * time.Millisecond

// longMove remembers that a giver has just been found to serve an awaited shard. The move is then a long one, and the
// next awaited shard is most likely there too. Without it, each command that comes here first would wait for askGiverAfter.
type longMove struct{ seen atomic.Pointer[time.Time] }

// firstDelay returns the time before the first question to a giver.
func (m *longMove) firstDelay(now time.Time) time.Duration {
	if seen := m.seen.Load(); seen != nil && now.Sub(*seen) < shardWait {
		return 0
	}
	return askGiverAfter
}

func (m *longMove) confirm(now time.Time) { m.seen.Store(&now) }

// Await is [Router.AwaitFor] for a short time.
func (rt *Router) Await(p *kv.Prepared) Destination { return rt.AwaitFor(p, shardWait) }

// AwaitFor is like [View.Locate], but waits for a limited time for an arriving shard. Most
// shards of a large migration arrive late. So the destination is the group that gives the
// shard, as long as that group still serves it.
func (rt *Router) AwaitFor(p *kv.Prepared, limit time.Duration) Destination {
	begun := time.Now()
	for ask := rt.longMove.firstDelay(begun); ; {
		v := rt.View()
		d := v.Locate(p)
		switch {
		case !d.Arriving:
			return d
		case rt.awaitChange(v, begun.Add(min(ask, limit))):
			continue
		case ask >= limit || time.Since(begun) >= limit:
			return d
		}
		if giver := v.Placed.Owner[p.Shard]; rt.serves(v.Leaders[giver], giver, p.Shard) {
			rt.longMove.confirm(time.Now())
			return Destination{Addr: v.Leaders[giver]}
		}
		ask = min(2*ask+askGiverAfter, ask+shardWait)
	}
}

// SameLeadership reports whether this member has neither found nor lost a leader since an earlier view.
func (v *View) SameLeadership(earlier *View) bool {
	return v.Known == earlier.Known && v.leaderless == earlier.leaderless && v.LeaderSince == earlier.LeaderSince
}
