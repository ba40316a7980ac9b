package route

import (
	"context"

	"diskv/internal/redis/resp"
	"diskv/internal/state/groupopt"
)

// SetOptionAt gives an option of the cluster to the leader among some members. The reply is zero without an answer of a leader.
func (rt *Router) SetOptionAt(ctx context.Context, members []string, o groupopt.Option, value string) resp.Value {
	return rt.askLeaderAmong(ctx, members, resp.Words("DISKV.MEMBER OPTION ? ?", o.String(), value))
}
