package route

import (
	"context"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/replica"
)

// The time between two checks of a cluster's levels. A group without a config checks more
// often, because it takes its first config only when it knows the level.
const (
	levelInterval      = 5 * time.Second
	firstLevelInterval = 50 * time.Millisecond
)

// followLevel tells the replica of a sharded cluster the highest level that the
// cluster allows. The shardmasters raise their level when every group supports it, and
// the groups follow.
func (rt *Router) followLevel(ctx context.Context) {
	v := rt.View()
	beginning := v.Sharded() && v.Placed == nil && v.Leading
	if v.Plain() || !beginning && time.Since(rt.levelAsked) < levelInterval {
		return
	}
	rt.levelAsked = time.Now()
	var l replica.Levels
	err := rt.node.Do(func(r *replica.Replica) { l = r.Levels() })
	if err != nil || !beginning && l.Supported <= l.Group {
		return
	}
	limit := rt.View().CapLevel(rt.allowedLevel(ctx, l.Supported))
	rt.node.Post(func(r *replica.Replica) {
		r.LimitLevel(max(limit, release.Floor))
		rt.node.Loop().SetClusterLevel(limit)
		if beginning && limit == 0 { // or each request would wait for the shardmasters, even the first password
			r.BeginAt(release.Floor)
		}
	})
}

// allowedLevel returns the highest level that the cluster allows, or 0 without an answer.
// A group asks the shardmasters for their level. A shardmaster asks every group for its
// highest supported level.
func (rt *Router) allowedLevel(ctx context.Context, supported release.Level) release.Level {
	ask := func(servers []string, i int) release.Level {
		v, err := rt.queryLinks.ask(ctx, servers, [][]byte{[]byte("DISKV.UPGRADE")})
		if err != nil || v.Kind != resp.KindArray || len(v.Elems) != 2 {
			return 0
		}
		return release.Level(v.Elems[i].Int)
	}
	if !rt.opts.Shardmaster() {
		return ask(rt.Shardmasters(), 0)
	}
	for _, g := range rt.View().Placed.Groups {
		supported = min(supported, ask(g.Servers, 1))
		if supported < release.ClusterBackups || rt.View().Level >= release.ClusterBackups {
			continue
		}
		if !rt.mayTakeBackupKey(ctx, g.Servers) {
			supported = release.ClusterBackups - 1
		}
	}
	return supported
}

// mayTakeBackupKey reports whether a group loses no key of its own if it takes that of these shardmasters. In release 0.7 each
// group has got its key by itself, so theirs may be a retired one. An operator has to choose.
func (rt *Router) mayTakeBackupKey(ctx context.Context, servers []string) bool {
	own := rt.node.Shared().Values[groupopt.BackupKey]
	if own == "" {
		return true
	}
	v, err := rt.queryLinks.ask(ctx, servers, resp.Words("CONFIG GET ?", groupopt.BackupKey.String()))
	return err == nil && len(v.Elems) == 2 && (len(v.Elems[1].Str) == 0 || string(v.Elems[1].Str) == own)
}

// CapLevel lowers a level to which the group could rise, if the rise would change what its clients see: the option forward
// would then follow a keyspace-scope that disagrees with it. An operator has to choose between them.
func (v *View) CapLevel(l release.Level) release.Level {
	if v.Level < release.ClusterForward && v.Sharded() && v.InCluster() && v.Forwards != v.ClusterScope {
		return min(l, release.ClusterForward-1)
	}
	return l
}
