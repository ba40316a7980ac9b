package route

import (
	"context"

	"diskv/internal/redis/resp"
)

// Strangers is the name of [View.OtherGroups] in release 0.2.
//
// Deprecated: Use [View.OtherGroups].
func (v *View) Strangers() []string { return v.OtherGroups() }

// Strangers is the name of [Router.OtherGroups] in release 0.2.
//
// Deprecated: Use [Router.OtherGroups].
func (rt *Router) Strangers() []string { return rt.OtherGroups() }

// AskShardmasters sends a question to any shardmaster of this cluster.
//
// Deprecated: Use [Router.AskMembers] with [Router.Shardmasters].
func (rt *Router) AskShardmasters(ctx context.Context, args [][]byte) (resp.Value, error) {
	return rt.queryLinks.ask(ctx, rt.Shardmasters(), args)
}
