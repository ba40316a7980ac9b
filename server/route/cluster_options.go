package route

import (
	"context"

	"diskv/internal/redis/resp"
	"diskv/internal/state/groupopt"
)

// Joined reports whether the config of a cluster has this member's group.
func (v *View) Joined() bool {
	if !v.Sharded() || v.Placed == nil {
		return false
	}
	_, joined := v.Placed.Group(v.group)
	return joined
}

// SetOptionAt gives an option of the cluster to the leader among some members. The reply is zero without an answer of a leader.
func (rt *Router) SetOptionAt(ctx context.Context, members []string, o groupopt.Option, value string) resp.Value {
	return rt.askLeaderAmong(ctx, members, resp.Words("DISKV.MEMBER OPTION ? ?", o.String(), value))
}
