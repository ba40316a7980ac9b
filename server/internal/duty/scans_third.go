package duty

import (
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// scanGuard protects a group at feature level 0.3 from the scan of an index. That scan ignores the memory limit, and
// would kill every member, and again at each restart. The old log cannot pause it, but can drop the index. So the
// leader does that once the scan has passed the memory of the members. The keys stay.
type scanGuard struct {
	pending bool
	retryAt time.Duration // uptime; 0 after a success
}

// A scan may pass the limit of the members by this share, or else by these bytes.
const scanExcessShare, minScanExcess = 32, 16 << 20

// Finish implements [node.Request].
func (g *scanGuard) Finish(reply replica.Reply) {
	g.pending = false
	if string(reply.Data) == "+OK\r\n" {
		g.retryAt = 0
	}
}

// check proposes to drop the index whose scan runs, if it has outgrown the members.
func (g *scanGuard) check(n *node.Node, r *replica.Replica, now time.Duration) {
	if r.Level() >= release.BoundedIndexes || g.pending || now < g.retryAt {
		return
	}
	store := node.StoreOf(r)
	if _, leading := r.LeaderTime(); !leading || store.Source().Following() { // only its source may change a standby
		return
	}
	room, _ := r.MemoryBounds()
	if room == 0 || store.Memory() <= room+max(room/scanExcessShare, minScanExcess) {
		return
	}
	all := store.Indexes()
	i := slices.IndexFunc(all, func(ix kv.IndexStatus) bool { return ix.Progress < 1 })
	if i < 0 {
		return
	}
	d := store.Image().Indexes()[i]
	n.Logger().Error("dropping an index, because its scan exceeds --max-memory and cannot pause at feature level 0.3: "+
		"run diskvctl upgrade finish or raise --max-memory, and then create it again",
		"index", d.Name, "database", d.DB, "definition", d.Words, "aliases", d.Aliases)
	g.pending = true
	g.retryAt = now + time.Second
	drop := kv.Command{User: kv.Member, DB: uint8(d.DB), Databases: kv.MaxDatabases, Args: [][]byte{[]byte("FT._DROPINDEXIFX"), []byte(d.Name)}}
	r.Propose(g, drop.Append(nil))
	n.TickBy(now)
}
