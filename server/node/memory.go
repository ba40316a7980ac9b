package node

import (
	"time"

	"diskv/datadir"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
	"diskv/replica"
	"diskv/server/internal/reserve"
)

// Reserve returns the memory that the data leaves free.
func (n *Node) Reserve() *reserve.Reserve { return n.reserve }

// followReserve tells the reserve about the state, and passes its pressure on to the snapshots and the writes.
func (n *Node) followReserve(r *replica.Replica, now time.Duration) {
	if !n.reserve.Due(now) {
		return
	}
	heap := HeapBytes(r)
	facts := reserve.Facts{Data: heap + heldBytes(r), OnDisk: r.Machine().Memory() - heap, Resident: ResidentBytes(r), Saving: r.Saving(), Loading: r.Loading()}
	facts.Working = r.Paused()
	if store, ok := r.Machine().(datadir.Store); ok {
		facts.Partial = store.Shards().PartialBytes()
		facts.Borrowed = store.Scripts().Lend(n.reserve.Lendable())
	}
	n.reserve.Update(now, facts)
	if v := activeValues(r); v != nil {
		v.LimitMemory(n.reserve.ValueRoom(sizing.Room(n.opts.MaxMemoryBytes, release.Current)))
	}
	n.snapshotPace.follow(r.Saving(), heap)
	n.dir.Activity().Hurried.Store(n.reserve.Pressed() || n.snapshotPace.hurried(r, heap))
	r.SlowWrites(n.reserve.WriteRate())
	if room := uint64(n.reserve.DataRoom()); room != n.resources.DataRoom {
		n.resources.DataRoom = room
		r.SetResources(n.resources)
	}
}

// turnWork returns [replica.Options.TurnWork] for a --max-memory, or 0 for the default. The member sees the memory of replies only
// between turns, and one turn of the default size may give 30 MiB to waiting consumers.
func turnWork(maxMemory int64) int64 {
	const share, large = 128, 1 << 30
	if maxMemory < sizing.LeastHeld || maxMemory >= large {
		return 0
	}
	return maxMemory / share
}

// setResources passes a measurement to the replica.
func (n *Node) setResources(r *replica.Replica, measured replica.Resources) {
	measured.DataRoom = n.resources.DataRoom
	n.resources = measured
	r.SetResources(measured)
	n.cleaningSpace.Store(r.ReservedDisk())
}

// dataIsHeavy reports whether this member has found less room for the data than its --max-memory suggests.
func (n *Node) dataIsHeavy(r *replica.Replica) bool {
	return n.resources.DataRoom != 0 && int64(n.resources.DataRoom) < sizing.Room(n.opts.MaxMemoryBytes, r.Level())
}

// memoryNotes has the facts about the group's memory that the log has told last.
type memoryNotes struct {
	room      int64
	unreached int64 // maxmemory, while it is above the room
	short     bool
}

// reportMemory logs when the machines of the members give the data less room than before, or than
// maxmemory asks for. A cache would otherwise evict without a hint. The loop calls it.
func (n *Node) reportMemory(r *replica.Replica) {
	if n.opts.Shardmaster() {
		return
	}
	used, limit := r.Memory()
	room, configured := r.MemoryBounds()
	capacity := CapacityOf(r, room)
	known := !ValuesOnDisk(r) || used > capacity/2 // little data says nothing about its kind
	was, now := n.memoryNotes, memoryNotes{room: room, short: room != 0 && limit > capacity}
	if room != 0 && configured > capacity && known {
		now.unreached = configured
	}
	n.memoryNotes = now
	if now.unreached != 0 && (now.unreached != was.unreached || room != was.room) {
		n.logger.Warn("maxmemory is above the data limit of the members, which follows from the smallest --max-memory: raise that flag, or lower maxmemory",
			"maxmemory", configured, "room", room, "needed max memory", sizing.Needed(sizing.Resident(configured, used, ResidentBytes(r)), r.Level()))
	}
	byHeap := room < was.room && (n.dataIsHeavy(r) || room < r.Status().RoomByFlags) // another member may notice it first
	switch {
	case now.short && !was.short && !n.dataIsHeavy(r):
		n.logger.Warn("a member has too little memory for the data, and the group evicts nothing for its sake: give it more --max-memory, or lower maxmemory",
			"used", used, "room", room, "limit", limit)
	case byHeap:
		n.logger.Info("the data takes more memory than it counts, which lowers the data limit", "from", was.room, "to", room, "used", used)
	case room < was.room && !now.short:
		n.logger.Warn("a member has less --max-memory than before, which lowers the data limit of the group", "from", was.room, "to", room, "used", used)
	}
}

// warnOfEviction runs before the loop starts. If no voter has room for the data, the group evicts at once.
func (n *Node) warnOfEviction(r *replica.Replica) {
	room := max(sizing.Room(n.opts.MaxMemoryBytes, r.Level()), sizing.Room(n.opts.EarlierMaxMemory(), release.Second))
	if used := ResidentBytes(r); !n.opts.Shardmaster() && used > room+room/32 && StoreOf(r).CanEvict() {
		n.logger.Warn("--max-memory is too low for the data: unless another member has more, the group evicts the rest", "used", used, "room", room)
	}
}
