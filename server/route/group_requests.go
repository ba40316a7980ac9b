package route

import (
	"strings"
	"time"

	"diskv/replica"
	"diskv/shard/migrate"
)

// maxSilence is the longest silence of another group that owes the mover a reply. It
// exceeds pullWait. A reply may take any time while bytes arrive.
const maxSilence = 2 * time.Second

// sendRequest sends a leader's request to another group or to the shardmasters, on a goroutine of its own.
// The number of goroutines is bounded: one for each stream, one for each group that gets shards, and one for the
// shardmasters.
func (rt *Router) sendRequest(req migrate.Request) {
	servers := req.Servers
	if servers == nil {
		servers = rt.Shardmasters()
	}
	rt.tasks.Go(func() {
		v, err := rt.groupLinks.ask(rt.ctx, servers, req.Args)
		if strings.EqualFold(string(req.Args[0]), "DISKV.PULL") {
			for _, part := range v.Elems {
				rt.Migrated.In.Add(int64(len(part.Str)))
			}
		}
		rt.node.Post(func(*replica.Replica) { rt.node.Loop().Answered(req.ID, v, err) })
	})
}
