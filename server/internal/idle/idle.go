// Package idle returns memory to the system once after each period of load.
//
// Under load the collector leaves room for garbage, and replaced values leave gaps between the
// others. A member that stays idle does no further work here. A busy one gets huge pages instead, and a
// defragmentation when the reserve asks for one, or when much data has gone.
package idle

import (
	"iter"
	"time"

	"diskv/internal/sys/collector"
	"diskv/replica"
	"diskv/server/internal/defrag"
	"diskv/server/internal/hugepages"
	"diskv/server/node"
)

const (
	interval = time.Second // between two samples
	// An interval is calm up to so many replies and log records.
	calmActivity = 20
	// calmIntervals in a row make a member idle. Shorter pauses are part of a load.
	calmIntervals = 4
	// Without a load between them, two releases are so many intervals apart. A few large requests
	// a second leave garbage too, and so do other nodes of the process.
	restIntervals = 60
	// A release costs time in proportion to the heap. So it must promise a share of the heap, and some bytes.
	heapShare, leastBytes = 64, 4 << 20
	// spareBytes stands for the garbage of a small heap.
	spareBytes = 128 << 20
	// bytesPerWrite is the size of a small write in the log.
	bytesPerWrite = 128
	// Deletions open notable gaps from these shares of --max-memory and of the remaining data on.
	shrunkLimitShare, shrunkDataShare = 16, 4
)

// sample has the figures that decide on a release.
type sample struct {
	collector.Heap
	activity uint64
	data     int64 // logical size of the state in this process
	logBytes int64 // since the newest snapshot
	saving   bool  // a snapshot keeps old values alive
}

// lookupsSince estimates the number of lookups between two samples. A follower sends no replies for the writes that it applies.
func (s sample) lookupsSince(before sample) uint64 {
	return s.activity - before.activity + uint64(max(s.logBytes-before.logBytes, 0))/bytesPerWrite
}

// read adds the figures of the replica.
func (s *sample) read(r *replica.Replica) {
	s.data = node.HeapBytes(r)
	s.logBytes = r.Status().LogBytes
	s.saving = r.Saving()
}

func worthwhile(bytes uint64, h collector.Heap) bool {
	return bytes > max(leastBytes, h.Live/heapShare)
}

// judge decides when a release is due.
type judge struct {
	last    sample
	calm    int    // intervals in a row
	garbage uint64 // upper bound of the bytes that activity has left since the last release
	resting int    // intervals until the next release, unless a load comes first
	peak    int64  // of the data, since the last defragmentation
}

// due takes the next sample.
func (j *judge) due(s sample) bool {
	if s.activity != j.last.activity || s.saving || j.last.saving {
		j.garbage += s.Allocated - j.last.Allocated
	}
	deleted := uint64(max(j.last.data-s.data, 0))
	j.garbage += deleted
	j.calm++
	j.resting = max(j.resting-1, 0)
	if s.activity-j.last.activity > calmActivity {
		j.calm, j.resting = 0, 0
	} else if worthwhile(deleted, s.Heap) {
		j.resting = 0
	}
	j.last = s
	return j.calm >= calmIntervals && j.resting == 0 && !s.saving && worthwhile(j.garbage, s.Heap)
}

// noteShrinking returns whether much data has gone since the last such time. No collection may follow deletions, so the reserve
// would see their gaps only when new values need the memory.
func (j *judge) noteShrinking(s sample, limit int64) bool {
	j.peak = max(j.peak, s.data)
	if s.saving || j.peak-s.data <= max(limit/shrunkLimitShare, s.data/shrunkDataShare) {
		return false
	}
	j.peak = s.data
	return true
}

// wantsHugePages reports whether the member is busy and has memory to spare. Near its limit, the runtime returns
// pages all the time, which would split the huge ones again.
func (j *judge) wantsHugePages(u collector.Usage) bool {
	return j.calm == 0 && u.Live+u.Gaps+spareBytes < u.Capacity/4*3
}

// released notes a complete release, whose own garbage is gone too.
func (j *judge) released(h collector.Heap) { j.garbage, j.last.Heap, j.resting = 0, h, restIntervals }

// Watch serves a node until it has ended. It does nothing unless the process has called
// [collector.Configure], because the heap otherwise belongs to another program.
func Watch(n *node.Node) {
	if !collector.Configured() {
		return
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	j := judge{garbage: collector.ReadHeap().Allocated} // of the start
	j.last.Allocated = j.garbage
	pages, gauge := hugepages.New(), collector.NewGauge()
	for {
		select {
		case <-n.Done():
			return
		case <-n.Reserve().Fragmented():
			defrag.Run(n)
			continue
		case <-ticker.C:
		}
		s := sample{Heap: collector.ReadHeap(), activity: n.Dir().Activity().Load()}
		if n.Do(s.read) != nil {
			return
		}
		lookups := s.lookupsSince(j.last)
		if j.noteShrinking(s, n.Options().MaxMemoryBytes) {
			defrag.Run(n)
		}
		if j.due(s) {
			if release(n) {
				j.released(collector.ReadHeap())
			}
		}
		if j.wantsHugePages(gauge.Usage()) {
			pages.Step(lookups)
		}
	}
}

// release returns false if a load has interrupted it.
func release(n *node.Node) (complete bool) {
	h := collector.Release()
	if n.Options().Shardmaster() || !worthwhile(h.Gaps, h) {
		return true
	}
	defrag.Run(n)
	if !compact(n) {
		return false
	}
	collector.Release()
	return true
}

func compact(n *node.Node) (complete bool) {
	activity := n.Dir().Activity()
	before, begun := activity.Load(), time.Now()
	var steps iter.Seq[func()]
	if n.DoBetweenCommands(func(r *replica.Replica) { steps = node.StoreOf(r).Compact() }) != nil {
		return false
	}
	if steps == nil {
		return true
	}
	for step := range steps {
		calm := calmActivity * uint64(1+time.Since(begun)/interval)
		if activity.Load()-before > calm {
			return false
		}
		if err := n.DoBetweenCommands(func(*replica.Replica) { step() }); err != nil {
			return false
		}
	}
	return true
}
