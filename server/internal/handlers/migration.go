package handlers

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/session"
	"diskv/server/node"
	"diskv/shard"
	"diskv/shard/mark"
	"diskv/shard/migrate"
)

var migrationHandlers = []handler{
	{&kv.Spec{Name: "diskv.pull", Arity: -6, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(N)",
		Syntax: "#config #group cursor #bytes #offset [lineage [level [#free #free-resident [DISK] [HEAP:#bytes] [SEALED]]]]", Summary: "Returns a piece of the shards that a config moves to another group."}, pull},
	{&kv.Spec{Name: "diskv.settled", Arity: -1, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
		Syntax: "[#shard]", Summary: "Tells how far the group has come in taking configs."}, settled},
	{&kv.Spec{Name: "diskv.shardsizes", Arity: 1, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.6.0", Complexity: "O(N) where N is the number of shards",
		Summary: "Returns the group's free memory and the sizes of its shards."}, shardSizes},
	{&kv.Spec{Name: "diskv.calloff", Arity: 1, Flags: kv.Admin | kv.NoMulti, Group: "diskv", Since: "0.6.0", Complexity: "O(N)",
		Summary: "Returns the frozen shards that the group awaits to their sources."}, callOff},
	{&kv.Spec{Name: "diskv.thaw", Arity: 7, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.6.0", Complexity: "O(N)",
		Syntax: "#config #source #target lineage #floor awaited", Summary: "Returns the shards to service whose move another group has called off."}, thaw},
	positionHandler,
	programsHandler,
	setupHandler,
}

// positionHandler also exists on shardmasters.
var positionHandler = handler{&kv.Spec{Name: "diskv.position", Arity: -1, Flags: kv.Admin | kv.NoMulti, Group: "diskv", Since: "0.2.0", Complexity: "O(1)",
	Syntax: "[HOLD|RESUME]", Summary: "Returns the group's slot and a digest of its migrations, for a backup of the cluster."}, position}

const errNotSharded = "ERR this group has no shardmasters: it serves every shard, and moves none"

// pull implements DISKV.PULL config group cursor limit offset [lineage [level [free free-resident [DISK] [HEAP bytes] [SEALED]]]].
func pull(c *Client, args [][]byte) {
	c.session.State.Member = c.session.IsMember()
	config, ok1 := resp.ParseInt(args[1])
	to, ok2 := resp.ParseInt(args[2])
	limit, ok3 := resp.ParseInt(args[4])
	offset, ok4 := resp.ParseInt(args[5])
	var lineage uint64
	var err error
	if len(args) > 6 {
		lineage, err = strconv.ParseUint(string(args[6]), 10, 64)
	}
	level := uint64(release.Floor)
	if len(args) > 7 && err == nil {
		level, err = strconv.ParseUint(string(args[7]), 10, 16)
	}
	heir := len(args) > 10 && bytes.EqualFold(args[len(args)-1], []byte("SEALED"))
	if heir {
		args = args[:len(args)-1]
	}
	free, ok5 := readOffer(args[min(8, len(args)):])
	if !ok5 || err != nil || !ok1 || !ok2 || !ok3 || !ok4 || config < 1 || to < 1 || limit < 1 || offset < 0 {
		c.fail("ERR DISKV.PULL needs the numbers of a config and of a group, a cursor, a size above 0, and an offset")
		return
	}
	if !c.member.Router.View().Sharded() {
		c.fail(errNotSharded)
		return
	}
	if !c.session.IsMember() {
		c.fail(session.ErrNoMember)
		return
	}
	if release.Level(level) < release.Floor {
		c.fail(fmt.Sprintf("%s the asking group is below feature level %v: start all its members with this release", migrate.CodeNotYet, release.Floor))
		return
	}
	piece, refusal := c.member.Router.Pull(nil, free, heir, release.Level(level), lineage, uint64(config), shard.GroupID(to), args[3], limit, offset)
	if refusal != "" {
		c.fail(refusal)
		return
	}
	c.replies.Raw(piece)
}

// readOffer reads the free memory in DISKV.PULL. It is nil without words.
func readOffer(words [][]byte) (_ *kv.ShardSize, ok bool) {
	var heap int64
	if n := len(words); n >= 4 && bytes.EqualFold(words[n-2], []byte("HEAP")) {
		heap, ok = resp.ParseInt(words[n-1])
		if !ok || heap < 1 {
			return nil, false
		}
		words = words[:n-2]
	}
	ofDisk := len(words) == 3 && bytes.EqualFold(words[2], []byte("DISK"))
	if len(words) != 2 && !ofDisk {
		return nil, len(words) == 0
	}
	whole, ok1 := resp.ParseInt(words[0])
	resident, ok2 := resp.ParseInt(words[1])
	return &kv.ShardSize{Whole: whole, Resident: resident, Heap: heap, OfDisk: ofDisk}, ok1 && ok2
}

// callOff implements DISKV.CALLOFF.
func callOff(c *Client, _ [][]byte) {
	if !c.member.Router.View().Sharded() {
		c.fail(errNotSharded)
		return
	}
	c.replies.Raw(c.member.Router.CallOff())
}

// thaw implements DISKV.THAW. Only a member may speak for the log of another group.
func thaw(c *Client, args [][]byte) {
	c.session.State.Member = c.session.IsMember()
	switch {
	case !c.member.Router.View().Sharded():
		c.fail(errNotSharded)
	case !c.session.IsMember():
		c.fail(session.ErrNoMember)
	default:
		c.replies.Raw(c.member.Router.Thaw(args))
	}
}

const (
	// leastCountedShard is the size in bytes below which a shard has too few elements for a long pause.
	leastCountedShard = 2 << 20
	// sampledKeys bounds the time for which DISKV.SHARDSIZES holds up the event loop. Each shard gets a share by its size.
	sampledKeys = 1 << 16
	// weighedShards is the most shards whose heap it estimates, for the same reason.
	weighedShards = 64
)

// shardSizes implements DISKV.SHARDSIZES. Its reply is a list of rows of numbers. The first has the group's [kv.ShardIntake]: the
// two sizes of a batch, the two of the spare memory, and whether it evicts. It ends with the fields of its [migrate.Disk], whether its
// policy is a volatile one, its free heap, and whether it has a maxmemory. The second has the intake of a new group with its settings. Each shard with keys follows, with its
// two sizes, its keys, its entries, and its bytes with deadlines. The row of a frozen shard goes on with 1, that of an awaited
// shard with 0 and its source, and that of a large served one with 0, 0 and its heap. The sizes of an awaited shard are those of its received part.
func shardSizes(c *Client, _ [][]byte) {
	if !c.member.Router.View().Sharded() {
		c.fail(errNotSharded)
		return
	}
	var rows [][]int64
	err := c.member.Node.Do(func(r *replica.Replica) {
		store := node.StoreOf(r)
		room, _ := r.MemoryBounds()
		for _, in := range []kv.ShardIntake{store.ShardIntake(room), store.NewGroupIntake()} {
			rows = append(rows, []int64{in.Batch.Whole, in.Batch.Resident, in.Spare.Whole, in.Spare.Resident, int64(boolInt(in.Evicts))})
		}
		volatile := strings.HasPrefix(store.Policy(), "volatile")
		disk := c.member.Node.Loop().Disk()
		rows[0] = append(rows[0], int64(boolInt(disk.Known)), disk.Spare, int64(boolInt(disk.Low)), int64(boolInt(volatile)))
		rows[0] = append(rows[0], store.HeapForShards(room, r.RoomByFlags()), int64(boolInt(store.MemoryCap() != 0)))
		bytesPerSample := max(store.Memory()/sampledKeys, 1)
		for id, size := range store.Shards().Sizes() {
			var keys, entries int64
			sample := int(size.Whole/bytesPerSample) + 1
			if size.Whole >= leastCountedShard {
				keys, entries = store.Shards().Elements(id, sample)
			}
			row := []int64{int64(id), size.Whole, size.Resident, keys, entries, store.Shards().Expiring(id, sample)}
			if size.Whole >= store.Memory()/weighedShards {
				row = append(row, 0, 0, store.Shards().Heap(id))
			}
			rows = append(rows, row)
		}
		for t := range store.Shards().InTransit(bytesPerSample) {
			frozen := int64(boolInt(t.From == 0))
			rows = append(rows, []int64{int64(t.Shard), t.Size.Whole, t.Size.Resident, t.Keys, t.Entries, t.Expiring, frozen, int64(t.From)})
		}
	})
	if err != nil {
		c.stopped()
		return
	}
	reply := resp.AppendArray(nil, len(rows))
	for _, row := range rows {
		reply = resp.AppendArray(reply, len(row))
		for _, n := range row {
			reply = resp.AppendInt(reply, n)
		}
	}
	c.replies.Raw(reply)
}

// settled implements DISKV.SETTLED [shard]. It returns a [migrate.Report], and whether
// this group serves the shard. Applied commands are chosen, so any member may answer.
// Only the leader's answer about the shard is certain.
func settled(c *Client, args [][]byte) {
	if !c.member.Router.View().Sharded() {
		c.fail(errNotSharded)
		return
	}
	id, ok := int64(0), len(args) == 1
	if len(args) == 2 {
		id, ok = resp.ParseInt(args[1])
	}
	if !ok || id < 0 || id >= shard.Count {
		c.fail("ERR DISKV.SETTLED takes the number of a shard, 0 to 16383, or nothing")
		return
	}
	c.session.State.Member = c.session.IsMember()
	report, serves, err := c.member.Router.Report(shard.ID(id))
	if err != nil {
		c.stopped()
		return
	}
	c.replies.Raw(report.Append(nil, len(args)-1))
	if len(args) == 2 {
		c.integer(int64(boolInt(serves)))
	}
}

// position implements DISKV.POSITION [HOLD|RESUME].
func position(c *Client, args [][]byte) {
	order := mark.Look
	if len(args) == 2 {
		order = mark.Order(bytes.ToUpper(args[1]))
	}
	switch {
	case c.member.Router.View().Plain():
		c.fail(errNotSharded)
	case len(args) > 2 || order != mark.Look && order != mark.Hold && order != mark.Resume:
		c.fail("ERR DISKV.POSITION takes HOLD, RESUME or nothing")
	default:
		if p, refusal := c.member.Router.Position(order); refusal != "" {
			c.fail(refusal)
		} else {
			c.replies.Raw(p.Append(nil))
		}
	}
}
