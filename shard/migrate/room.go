package migrate

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"diskv/kv"
	"diskv/shard"
)

// Nobody serves a frozen shard. If it did not fit into its target, it would stay away, and its first part would fill that
// group. So a target offers its free memory with each question, and the source freezes only a batch that fits. A full target
// offers less than nothing: it gets no batch, but its source can name the missing memory.

// Misfit is a shard that stays in its group, because its target lacks memory or disk space.
type Misfit struct {
	Shard   shard.ID
	To      shard.GroupID
	Lacking int64 // bytes, for this shard and all others that wait for the target; 0: no shard waits
	OfDisk  bool  // the bytes are disk space
}

func (m Misfit) String() string {
	const mebibyte = 1 << 20
	if m.OfDisk {
		return fmt.Sprintf("shard %d stays here, because group %d lacks %d MiB of disk space for the move: free some, or enlarge its disks",
			m.Shard, m.To, (m.Lacking+mebibyte-1)/mebibyte)
	}
	return fmt.Sprintf("shard %d stays here, because group %d lacks %d MiB of memory for the move: raise its maxmemory or --max-memory, or delete keys",
		m.Shard, m.To, (m.Lacking+mebibyte-1)/mebibyte)
}

// Misfits returns the first shard that waits for each target without enough memory or disk space, by the numbers of the targets.
func (m *Mover) Misfits() (all []Misfit) {
	for _, f := range m.freezes {
		if f.misfit.Lacking > 0 {
			all = append(all, f.misfit)
		}
	}
	slices.SortStableFunc(all, func(a, b Misfit) int { return cmp.Compare(a.To, b.To) })
	return all
}

func (m *Mover) misfitProblem() string {
	var texts []string
	for _, misfit := range m.Misfits() {
		texts = append(texts, misfit.String())
	}
	return strings.Join(texts, "; ")
}

// MeasureShards lets the mover offer the free memory of a store to its sources, and heed the offers of its targets. room
// is as for [kv.Store.ShardIntake].
func (m *Mover) MeasureShards(store *kv.Store, room int64) {
	m.measured = store
	m.room = room
}

// SetFreeHeap records the result of [kv.Store.HeapForShards] before a step.
func (m *Mover) SetFreeHeap(bytes int64) { m.freeHeap = bytes }

// Offered records the free memory of a group that has asked for a batch. It follows [Mover.Wanted].
func (m *Mover) Offered(config uint64, to shard.GroupID, free kv.ShardSize) {
	if i := m.findFreeze(config, to); i >= 0 {
		m.freezes[i].offer = &free
	}
}

// Streams that wait between two batches take turns at the whole free memory. Each turn ends with a pause, in which its offer
// is withdrawn.
const offerTurn, offerTime = 4 * time.Second, 2 * time.Second

// intake returns the size of the shards that the memory and the disks of the group take at once.
func (m *Mover) intake() kv.ShardSize { return m.disk.bound(m.measured.ShardIntake(m.room).Batch) }

// refusesBatches reports whether the memory of the group is full, or a disk is low.
func (m *Mover) refusesBatches() bool { return m.full || m.disk.Low }

// onlyReports reports whether a full group asks for the next batch of a stream just to show its lack of memory or disk space.
func (m *Mover) onlyReports(s *stream) bool {
	if !m.refusesBatches() || !s.betweenBatches() || m.measured == nil {
		return false
	}
	free := m.intake()
	return min(free.Whole, free.Resident) < 0
}

// offer returns the memory that the next batch of a stream may take. Several sources must not count on the same bytes, nor
// on those of the chunks that are still to be installed.
func (m *Mover) offer(s *stream) kv.ShardSize {
	all := m.intake()
	if m.onlyReports(s) {
		return all
	}
	free := m.share(s, all)
	if m.freeHeap != 0 {
		heap := m.share(s, kv.ShardSize{Whole: m.freeHeap})
		free.Heap = max(heap.Whole, 1)
	}
	return free
}

// share returns the part of some free memory that is left for a stream.
func (m *Mover) share(s *stream, all kv.ShardSize) kv.ShardSize {
	free, shares := all, int64(len(m.streams))
	for _, each := range m.streams {
		claim := each.claim()
		free.Whole = max(free.Whole-claim.Whole, 0)
		free.Resident = max(free.Resident-claim.Resident, 0)
	}
	hasTurn := m.streams[int64(m.now/offerTurn)%shares] == s && m.now%offerTurn < offerTime
	if hasTurn && !slices.ContainsFunc(m.streams, func(other *stream) bool { return !other.stalled(m.now) }) {
		return free
	}
	free.Whole = min(free.Whole, max(all.Whole/shares, 0))
	free.Resident = min(free.Resident, max(all.Resident/shares, 0))
	return free
}

// chunkGrowth bounds the memory that one byte of a chunk takes. Tiny keys with deadlines come near it.
const chunkGrowth = 8

// uninstalled returns the most memory that the proposed chunks of a stream will take.
func (s *stream) uninstalled() (bytes int64) {
	for _, p := range s.proposed {
		bytes += chunkGrowth * p.bytes
	}
	return bytes
}

// claim returns the most memory that a stream still takes without a new offer.
func (s *stream) claim() kv.ShardSize {
	bytes := s.uninstalled()
	claim := kv.ShardSize{Whole: bytes, Resident: bytes}
	if !s.ended && !s.betweenBatches() {
		claim.Whole += max(s.offered.Whole-s.batch.bytes, 0)
		claim.Resident += max(s.offered.Resident-s.batch.bytes, 0)
	}
	return claim
}

// awaitsInstalls reports whether the free memory is so short that the next offer must wait for the exact size of the last batch.
func (m *Mover) awaitsInstalls(s *stream) bool {
	if len(s.proposed) == 0 || m.measured == nil {
		return false
	}
	free := m.intake()
	return 2*s.uninstalled() > min(free.Whole, free.Resident)
}

// stalled reports whether a stream has long waited for its next batch.
func (s *stream) stalled(now time.Duration) bool {
	return s.wanting && len(s.proposed) == 0 && now >= s.movedAt+offerTime
}

// heaviest bounds the heap that one counted byte takes.
const heaviest = 2

// fit returns the bytes for the next freeze: the planned ones, or those of a single shard. It returns 0 and notes the misfit if
// even that exceeds the offer.
func (m *Mover) fit(f *freeze, d kv.Departure, planned int64) int64 {
	f.misfit = Misfit{}
	if f.offer == nil || m.measured == nil {
		return planned
	}
	all := m.measured.Memory()
	offered := min(f.offer.Whole, f.offer.Resident)
	if all <= offered && (kv.ShardSize{Heap: heaviest * all}).LackingHeap(*f.offer) == 0 {
		return planned
	}
	var first shard.ID
	var size kv.ShardSize
	for _, bytes := range []int64{planned, planned / batchChunks / batchChunks, 1} {
		first, size = m.measured.NextBatch(d, max(bytes, 1))
		if offered >= 0 && size.Lacking(*f.offer) == 0 {
			return max(bytes, 1)
		}
	}
	_, waiting := m.measured.NextBatch(d, math.MaxInt64)
	if f.offer.OfDisk && size.Whole > f.offer.Whole {
		f.misfit = Misfit{Shard: first, To: f.to, Lacking: diskCopies * (waiting.Whole - f.offer.Whole), OfDisk: true}
		return 0
	}
	lacking := max(waiting.Whole-f.offer.Whole, waiting.Resident-f.offer.Resident, size.LackingHeap(*f.offer))
	f.misfit = Misfit{Shard: first, To: f.to, Lacking: kv.LimitForShards(lacking)}
	return 0
}
