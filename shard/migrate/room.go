package migrate

import (
	"fmt"
	"slices"
	"time"

	"diskv/kv"
	"diskv/shard"
)

// Nobody serves a frozen shard. If it did not fit into its target, it would stay away, and its first part would fill that
// group. So a target offers its free memory with each question, and the source freezes only a batch that fits.

// Misfit is a shard that stays in its group, because its target lacks memory.
type Misfit struct {
	Shard   shard.ID
	To      shard.GroupID
	Lacking int64 // bytes; 0: no shard waits
}

func (m Misfit) String() string {
	const mebibyte = 1 << 20
	return fmt.Sprintf("shard %d stays here, because group %d lacks %d MiB of memory for it: raise its maxmemory or --max-memory, or delete keys",
		m.Shard, m.To, (m.Lacking+mebibyte-1)/mebibyte)
}

// Misfit returns the first shard that waits for the memory of its target.
func (m *Mover) Misfit() Misfit {
	if i := slices.IndexFunc(m.freezes, func(f *freeze) bool { return f.misfit.Lacking > 0 }); i >= 0 {
		return m.freezes[i].misfit
	}
	return Misfit{}
}

func (m *Mover) misfitProblem() string {
	if misfit := m.Misfit(); misfit.Lacking > 0 {
		return misfit.String()
	}
	return ""
}

// MeasureShards lets the mover offer the free memory of a store to its sources, and heed the offers of its targets. room
// is as for [kv.Store.FreeForShards].
func (m *Mover) MeasureShards(store *kv.Store, room int64) {
	m.measured = store
	m.room = room
}

// Offered records the free memory of a group that has asked for a batch. It follows [Mover.WantedInChunks].
func (m *Mover) Offered(config uint64, to shard.GroupID, free kv.ShardSize) {
	if i := m.findFreeze(config, to); i >= 0 {
		m.freezes[i].offer = &free
	}
}

// Streams that wait between two batches take turns at the whole free memory. Each turn ends with a pause, in which its offer
// is withdrawn.
const offerTurn, offerTime = 4 * time.Second, 2 * time.Second

// offer returns the memory that the next batch of a stream may take. Several sources must not count on the same bytes.
func (m *Mover) offer(s *stream) kv.ShardSize {
	free, streams := m.measured.FreeForShards(m.room), int64(len(m.streams))
	hasTurn := m.streams[int64(m.now/offerTurn)%streams] == s && m.now%offerTurn < offerTime
	if hasTurn && !slices.ContainsFunc(m.streams, func(other *stream) bool { return !other.stalled(m.now) }) {
		return free
	}
	return kv.ShardSize{Whole: free.Whole / streams, Resident: free.Resident / streams}
}

// stalled reports whether a stream has long waited for its next batch.
func (s *stream) stalled(now time.Duration) bool {
	return s.wanting && len(s.proposed) == 0 && now >= s.movedAt+offerTime
}

// fit returns the bytes for the next freeze: the planned ones, or those of a single shard. It returns 0 and notes the misfit if
// even that exceeds the offer.
func (m *Mover) fit(f *freeze, d kv.Departure, planned int64) int64 {
	f.misfit = Misfit{}
	if f.offer == nil || m.measured == nil {
		return planned
	}
	all := m.measured.Memory()
	if (kv.ShardSize{Whole: all, Resident: all}).Lacking(*f.offer) == 0 {
		return planned
	}
	var first shard.ID
	var size kv.ShardSize
	for _, bytes := range []int64{planned, planned / batchChunks / batchChunks, 1} {
		first, size = m.measured.NextBatch(d, max(bytes, 1))
		if size.Lacking(*f.offer) == 0 {
			return max(bytes, 1)
		}
	}
	f.misfit = Misfit{Shard: first, To: f.to, Lacking: size.Lacking(*f.offer)}
	return 0
}
