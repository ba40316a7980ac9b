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
// leader does that once no majority has the memory to go on. The keys stay.
type scanGuard struct {
	pending bool
	retryAt time.Duration // uptime; 0 after a success
}

// A scan may pass the limit of a majority by this share, or else by these bytes. With much more, a small process exceeds --max-memory.
const scanExcessShare, minScanExcess = 32, 16 << 20

// harmlessIndexes is the size of all indexes, in bytes, up to which they are not to blame for a lack of memory.
const harmlessIndexes = 16 << 20

// Finish implements [node.Request].
func (g *scanGuard) Finish(reply replica.Reply) {
	g.pending = false
	if string(reply.Data) == "+OK\r\n" {
		g.retryAt = 0
	}
}

// check proposes to drop the index whose scan runs, if it has outgrown the members. It returns true if it has proposed that.
func (g *scanGuard) check(n *node.Node, r *replica.Replica, now time.Duration) bool {
	if r.Level() >= release.BoundedIndexes || g.pending || now < g.retryAt {
		return false
	}
	store := node.StoreOf(r)
	if _, leading := r.LeaderTime(); !leading || store.Source().Following() { // only its source may change a standby
		return false
	}
	room := r.MajorityRoom()
	if room == 0 || store.Memory() <= room+max(room/scanExcessShare, minScanExcess) {
		return false
	}
	all := store.Indexes()
	i := slices.IndexFunc(all, func(ix kv.IndexStatus) bool { return ix.Progress < 1 })
	if i < 0 || totalBytes(all) <= harmlessIndexes {
		return false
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
	return true
}

func totalBytes(indexes []kv.IndexStatus) (n int64) {
	for _, ix := range indexes {
		n += ix.Bytes
	}
	return n
}
