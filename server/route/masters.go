package route

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"diskv/paxos"
	"diskv/server/node"
	"diskv/shard"
)

// masterRecords hold this member's knowledge of the shardmasters.
type masterRecords struct {
	cluster atomic.Uint64                     // see Router.Masters
	learned atomic.Pointer[node.Shardmasters] // nil: the given addresses hold
	asked   string                            // the one that answered last; used by followMasters only
}

// mastersInterval is the time between two questions to the shardmasters. Their cluster id
// changes when they start anew from a survivor.
const mastersInterval = time.Second

// Masters returns the cluster id of the shardmasters, which all groups of a cluster have
// in common. It is zero in a plain group, and until a shardmaster has answered.
func (rt *Router) Masters() paxos.ClusterID {
	if rt.opts.Shardmaster() {
		return rt.node.Dir().Identity().Cluster
	}
	return paxos.ClusterID(rt.masters.cluster.Load())
}

// Shardmasters returns the present addresses of the shardmasters in a sharded group. The caller
// must not change them.
func (rt *Router) Shardmasters() []string {
	if learned := rt.learnedMasters(); learned != nil {
		return learned.Addresses
	}
	return rt.givenMasters()
}

func (rt *Router) givenMasters() []string { return rt.View().Shardmasters }

// learnedMasters returns the addresses that the shardmasters have named, or nil. An operator who
// gives other addresses overrules them.
func (rt *Router) learnedMasters() *node.Shardmasters {
	if learned := rt.masters.learned.Load(); learned != nil && slices.Equal(learned.Given, rt.givenMasters()) {
		return learned
	}
	return nil
}

// recallMasters loads the addresses that an earlier process has learned.
func (rt *Router) recallMasters() {
	learned, err := rt.node.Dir().Shardmasters()
	if err != nil {
		rt.node.Logger().Warn("the last addresses of the shardmasters are unreadable, so --shardmasters holds", "error", err)
	}
	rt.masters.learned.Store(learned)
}

// masterAnswer is a shardmaster's account of its group.
type masterAnswer struct {
	node.Shardmasters
	from  string
	ready bool
}

// followMasters asks the shardmasters for their cluster id and their members. It asks all known
// addresses unless the last one still answers with a leader behind it.
func (rt *Router) followMasters(ctx context.Context) {
	known := rt.learnedMasters()
	var best *masterAnswer
	if rt.masters.asked != "" {
		best = rt.askMaster(ctx, rt.masters.asked)
	}
	if best == nil || !best.ready || best.Cluster != rt.Masters() {
		best = bestAnswer(rt.askMasters(ctx, slices.Concat(rt.Shardmasters(), rt.givenMasters())), known)
	}
	if best == nil { // this member may have missed the replacement of all of them
		unchanged := func(a *masterAnswer) bool { return a == nil || a.Number == 0 }
		best = bestAnswer(slices.DeleteFunc(rt.askMasters(rt.ctx, rt.mastersOfSiblings()), unchanged), known)
	}
	ours := false
	if best != nil {
		ours = rt.identities.mayBeOurs(ctx, best.from, best.Cluster)
	}
	if !ours {
		rt.masters.asked = ""
		return // a failure keeps the last id
	}
	rt.masters.asked = best.from
	rt.masters.cluster.Store(uint64(best.Cluster))
	switch {
	case known == nil && best.Number == 0, known != nil && known.Cluster == best.Cluster && known.Number >= best.Number:
	case best.Addresses != nil:
		rt.learnMasters(best.Shardmasters)
	}
}

// bestAnswer returns the newest answer, or nil. Those of the known shardmasters have precedence, and
// others replace them only if they serve: an old address may belong to another cluster by now.
func bestAnswer(answers []*masterAnswer, known *node.Shardmasters) (best *masterAnswer) {
	rank := func(a *masterAnswer) []uint64 {
		var familiar, ready uint64
		if known != nil && a.Cluster == known.Cluster {
			familiar = 1
		}
		if a.ready {
			ready = 1
		}
		return []uint64{familiar, ready, a.Number}
	}
	for _, a := range answers {
		if a != nil && (known == nil || a.ready || a.Cluster == known.Cluster) && (best == nil || slices.Compare(rank(a), rank(best)) > 0) {
			best = a
		}
	}
	return best
}

func (rt *Router) learnMasters(s node.Shardmasters) {
	s.Given = rt.givenMasters()
	if !slices.Equal(s.Addresses, rt.Shardmasters()) {
		rt.node.Logger().Info("the shardmasters have changed", "addresses", strings.Join(s.Addresses, ","))
	}
	if err := rt.node.Dir().StoreShardmasters(&s); err != nil {
		rt.node.Logger().Warn("cannot note the addresses of the shardmasters: give them as --shardmasters at the next start", "error", err)
	}
	rt.masters.learned.Store(&s)
}

// mastersOfSiblings returns the addresses that the other members of this group have for the shardmasters.
func (rt *Router) mastersOfSiblings() (addrs []string) {
	for _, reply := range rt.AskSiblings(askInfo) {
		if list := strings.Split(infoField(string(reply.Str), "shardmasters"), ","); shard.CheckServers(list) == nil {
			addrs = append(addrs, list...)
		}
	}
	return addrs
}

// askMasters asks each address once, in parallel.
func (rt *Router) askMasters(ctx context.Context, addrs []string) []*masterAnswer {
	addrs = slices.Compact(slices.Sorted(slices.Values(addrs)))
	answers := make([]*masterAnswer, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() { answers[i] = rt.askMaster(ctx, addr) })
	}
	asking.Wait()
	return answers
}

var askInfo = [][]byte{[]byte("INFO"), []byte("diskv")}

func infoField(info, name string) string {
	_, rest, _ := strings.Cut(info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// askMaster returns the answer of a shardmaster, or nil. Every release has the cluster id in INFO.
func (rt *Router) askMaster(ctx context.Context, addr string) *masterAnswer {
	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()
	v, _ := rt.probeLinks.call(ctx, addr, askInfo)
	return readMasterInfo(addr, string(v.Str))
}

func readMasterInfo(from, info string) *masterAnswer {
	field := func(name string) string { return infoField(info, name) }
	cluster, _ := strconv.ParseUint(field("cluster_id"), 16, 64)
	if cluster == 0 || field("service") != paxos.ServiceShardmaster.String() {
		return nil
	}
	a := &masterAnswer{from: from, ready: field("ready") == "1"}
	a.Cluster = paxos.ClusterID(cluster)
	a.Number, _ = strconv.ParseUint(field("membership"), 10, 64)
	for id := range paxos.MaxReplicas {
		address, rest, _ := strings.Cut(strings.TrimPrefix(field(fmt.Sprint("place", id)), "address="), ",")
		if strings.HasPrefix(rest, "state=voter") {
			a.Addresses = append(a.Addresses, address)
		}
	}
	if shard.CheckServers(a.Addresses) != nil {
		a.Addresses = nil
	}
	return a
}
