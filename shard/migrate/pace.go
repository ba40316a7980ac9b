package migrate

import (
	"cmp"
	"time"
)

// A move competes with clients for the log, the disk and the event loop, and nobody serves a shard between its freeze
// and its arrival. At a fixed pace, a move would waste an idle cluster, and still stall the writes of a busy one.
//
// So the size of its steps follows the load. In an idle group, chunks are large, and several are in flight. Beside
// requests, one chunk at a time takes about as long as a write does anyway. A move rests only between two batches,
// when no shard is frozen.
//
// A leader counts only the commands that it runs itself, so it does not notice reads at its followers.

// Load is what a leader knows about the demands on its group.
type Load struct {
	// Requests counts the commands of clients. Only its changes matter.
	Requests uint64
	// Memory is the limit of the group's data in bytes. 0 means none.
	Memory int64
	// Limit caps the bytes per second that the group sends, and those that it receives. 0 means no cap.
	Limit int64
}

// SetLoad records the load before a step.
func (m *Mover) SetLoad(l Load) { m.pace.load = l }

const (
	// calmAfter is the time without a request after which a group is idle.
	calmAfter = 100 * time.Millisecond

	// Beside requests, a chunk has the bytes that chunkThroughput moves in the latency of the chunks before,
	// within these bounds. So distant members, whose writes are slow too, get larger ones.
	leastChunk      = 64 << 10
	mostBusyChunk   = 256 << 10
	chunkThroughput = 16 << 20
	// batchChunks is the number of chunks in a batch. So the size of a chunk tells a source what its target can take.
	batchChunks = 4
	// mostBusyBatch is exceeded only by one large shard, whose clients wait. Its remainder moves with a full window.
	mostBusyBatch = batchChunks * mostBusyChunk

	// restFor is the ratio of rest to work beside requests.
	restFor = 2
	// leastThroughput in bytes per second ends a rest, so that a busy cluster finishes its moves too.
	leastThroughput = 8 << 20

	// memoryShare divides the limit of the data for the size of a chunk. The chunks in flight and one more batch
	// must fit into the reserve above that limit, or frozen shards would stay away.
	memoryShare = 256
	// cappedBatches is the least number of batches in a second under a cap, unless single shards are larger.
	cappedBatches = 8
)

// pace chooses the sizes and the rests of a group's moves.
type pace struct {
	load      Load
	seen      uint64 // Load.Requests at the last step
	busyUntil time.Duration
	busy      bool
	limit     int64 // the cap in force

	sent, received allowance
}

// step follows the load. rate is a further cap, or 0.
func (p *pace) step(now time.Duration, rate int64) {
	if p.load.Requests != p.seen {
		p.seen = p.load.Requests
		p.busyUntil = now + calmAfter
	}
	p.busy = now < p.busyUntil
	p.limit = min(cmp.Or(p.load.Limit, rate), cmp.Or(rate, p.load.Limit))
	p.sent.refill(now, p.limit)
	p.received.refill(now, p.limit)
}

// yields reports whether the next chunk gives way to requests, after some bytes of its batch.
func (p *pace) yields(received int64) bool { return p.busy && received < mostBusyBatch }

// chunkBytes returns the size of the next chunk, after some bytes of its batch.
func (p *pace) chunkBytes(most int, received int64, l latency) int {
	size := int64(most)
	if p.load.Memory != 0 {
		size = min(size, max(p.load.Memory/memoryShare, mostBusyChunk))
	}
	if p.busy {
		size = min(size, mostBusyChunk)
	}
	if p.yields(received) {
		size = min(size, l.busyChunk())
	}
	if p.limit != 0 && received < mostBusyBatch {
		size = min(size, max(p.limit/cappedBatches/batchChunks, leastChunk))
	}
	return int(size)
}

// batchBytes returns the size of the next batch for a target that asks for chunks of a size, or 0 if that is unknown.
func (p *pace) batchBytes(most int64, chunk int, l latency) int64 {
	size := most
	if chunk != 0 {
		size = min(size, batchChunks*int64(chunk))
	}
	if p.busy {
		size = min(size, batchChunks*l.busyChunk())
	}
	if p.limit != 0 {
		size = min(size, max(p.limit/cappedBatches, 1))
	}
	return size
}

// restUntil returns the earliest time of the next batch. The last one was due at a time, and has taken work until now.
func (p *pace) restUntil(now, due, work time.Duration, bytes int64) time.Duration {
	if !p.busy {
		return now
	}
	latest := due + time.Duration(float64(bytes)/leastThroughput*float64(time.Second))
	return min(now+restFor*work, latest)
}

// latency is a moving average of the time from the start of a step to its effect.
type latency time.Duration

func (l *latency) add(sample time.Duration) {
	*l += (latency(min(sample, time.Second)) - *l) / 8
}

func (l latency) busyChunk() int64 {
	return min(max(int64(l)*chunkThroughput/int64(time.Second), leastChunk), mostBusyChunk)
}

// burst is the time for which an unused cap remains available.
const burst = 500 * time.Millisecond

// allowance holds bytes to a cap. A batch of any size may begin unless earlier ones have overdrawn it.
// The debt is in bytes, so a new cap takes effect at once.
type allowance struct {
	bytes float64
	at    time.Duration
}

// refill adds the bytes that a cap allows since the last call. Without a cap there is no debt.
func (a *allowance) refill(now time.Duration, limit int64) {
	earned := float64(limit) * (now - a.at).Seconds()
	a.at = now
	a.bytes = min(a.bytes+earned, float64(limit)*burst.Seconds())
	if limit == 0 {
		a.bytes = 0
	}
}

func (a *allowance) spend(bytes int64) { a.bytes -= float64(bytes) }

func (a *allowance) overdrawn() bool { return a.bytes < 0 }
