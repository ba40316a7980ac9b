package loop

import (
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
)

// scanGuard protects a group at feature level 0.3 from the scan of an index. That scan ignores the memory limit, and
// would kill every member, and again at each restart. The old log cannot pause it, but can drop the index. So the
// leader does that once no majority has the memory to go on. The keys stay.
type scanGuard struct {
	slack   int64 // bytes; indexes up to this total size are not to blame for a lack of memory
	pending bool
	retryAt time.Duration // 0 after a success
}

// A scan may pass the limit of a majority by this share, or else by the slack. With much more, a small process exceeds --max-memory.
const scanExcessShare, defaultIndexSlack = 32, 16 << 20

// Finish takes the outcome of the drop.
func (g *scanGuard) Finish(reply replica.Reply) {
	g.pending = false
	if string(reply.Data) == "+OK\r\n" {
		g.retryAt = 0
	}
}

// run proposes to drop the index whose scan runs, if it has outgrown the members.
func (g *scanGuard) run(rd *round) {
	r, store := rd.replica, rd.store
	if r.Level() >= release.BoundedIndexes || g.pending || rd.now < g.retryAt {
		return
	}
	if !rd.leading() || store.Source().Following() { // only its source may change a standby
		return
	}
	room := r.MajorityRoom()
	if room == 0 || store.Memory() <= room+max(room/scanExcessShare, g.slack) {
		return
	}
	all := store.Indexes()
	i := slices.IndexFunc(all, func(ix kv.IndexStatus) bool { return ix.Progress < 1 })
	if i < 0 || totalBytes(all) <= g.slack {
		return
	}
	image := store.Image()
	d := image.Indexes()[i]
	image.Close()
	g.pending = true
	g.retryAt = rd.now + time.Second
	drop := kv.Command{User: kv.Member, DB: uint8(d.DB), Databases: kv.MaxDatabases, Args: [][]byte{[]byte("FT._DROPINDEXIFX"), []byte(d.Name)}}
	r.Propose(g, drop.Append(nil))
	rd.next.Dropped = &d
	rd.tickBy(rd.now)
}

func totalBytes(indexes []kv.IndexStatus) (n int64) {
	for _, ix := range indexes {
		n += ix.Bytes
	}
	return n
}
