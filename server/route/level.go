package route

import (
	"context"
	"time"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/paxos"
	"diskv/replica"
)

// levelInterval is the time between two checks of a cluster's levels.
const levelInterval = 5 * time.Second

// followLevel tells the replica of a sharded cluster the highest level that the
// cluster allows. The shardmasters raise their level when every group supports it, and
// the groups follow.
func (rt *Router) followLevel(ctx context.Context) {
	var l replica.Levels
	if rt.node.Do(func(r *replica.Replica) { l = r.Levels() }) == nil && l.Supported > l.Group {
		limit := rt.allowedLevel(ctx, l.Supported)
		rt.node.Post(func(r *replica.Replica) { r.LimitLevel(limit) })
	}
}

// allowedLevel returns the highest level that the cluster allows. A group asks the
// shardmasters for their level. A shardmaster asks every group for its highest
// supported level.
func (rt *Router) allowedLevel(ctx context.Context, most release.Level) release.Level {
	ask := func(servers []string, i int) release.Level {
		v, err := rt.queryLinks.ask(ctx, servers, [][]byte{[]byte("DISKV.UPGRADE")})
		if err != nil || v.Kind != resp.KindArray || len(v.Elems) != 2 {
			return release.First
		}
		return max(release.First, release.Level(v.Elems[i].Int)) // 0: the group does not know yet
	}
	if rt.opts.Service == paxos.ServiceSharded {
		return min(most, ask(rt.opts.Shardmasters, 0))
	}
	for _, g := range rt.View().Placed.Groups {
		most = min(most, ask(g.Servers, 1))
	}
	return most
}
