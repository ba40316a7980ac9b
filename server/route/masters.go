package route

import (
	"context"
	"strconv"
	"strings"
	"time"

	"diskv/paxos"
)

// mastersInterval is the time between two questions for the shardmasters' cluster id. The
// id changes when they start anew from a survivor.
const mastersInterval = time.Second

// Masters returns the cluster id of the shardmasters, which all groups of a cluster have
// in common. It is zero in a plain group, and until a shardmaster has answered.
func (rt *Router) Masters() paxos.ClusterID {
	if rt.opts.Shardmaster() {
		return rt.node.Dir().Identity().Cluster
	}
	return paxos.ClusterID(rt.masters.Load())
}

// identifyMasters asks the shardmasters for their cluster id. Every release has it in INFO.
func (rt *Router) identifyMasters(ctx context.Context) {
	v, _ := rt.queryLinks.ask(ctx, rt.View().Shardmasters, [][]byte{[]byte("INFO"), []byte("diskv")}) // a failure keeps the last id
	_, rest, _ := strings.Cut(string(v.Str), "\ncluster_id:")
	text, _, _ := strings.Cut(rest, "\r")
	if id, err := strconv.ParseUint(text, 16, 64); err == nil && id != 0 {
		rt.masters.Store(id)
	}
}
