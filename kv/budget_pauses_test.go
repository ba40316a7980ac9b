package kv

import (
	"flag"
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv/internal/program"
)

var hostileLimit = flag.Int64("kv.hostile", 0,
	"command-time-limit in ms for TestEveryCommandPausesWithinItsMemory; adds scripts, transactions and a check of the live heap")

const (
	hostileMemory = 40 << 20 // enough to replace and return the largest value
	pauseWork     = 2 << 20
)

// stretches measures a command between its pauses.
type stretches struct {
	t         *testing.T
	running   bool
	pauses    int
	since     time.Duration // processor time at the end of the last pause
	longest   time.Duration
	heap      uint64 // live bytes before the command
	mostAdded uint64 // to them
}

func liveHeap() uint64 {
	runtime.GC()
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func (s *stretches) pause() bool {
	if !s.running {
		return true
	}
	s.longest = max(s.longest, processorTime(s.t)-s.since)
	s.pauses++
	if *hostileLimit != 0 && s.pauses%64 == 0 {
		s.mostAdded = max(s.mostAdded, max(liveHeap(), s.heap)-s.heap)
	}
	s.since = processorTime(s.t)
	return true
}

// At feature level 0.2 the budget is too large to bound memory or the time between heartbeats. Each
// command therefore pauses often, and stays within its working memory.
func TestEveryCommandPausesWithinItsMemory(t *testing.T) {
	includes := sampled
	if *hostileLimit != 0 {
		includes = everyCommand
	}
	var measured stretches
	h := &hostile{t: t, s: New(), keys: 1 << 15, adopt: func(s *Store) {
		s.RaiseLevel(release.Second)
		s.LimitWorkingMemory(hostileMemory)
		s.PauseEvery(pauseWork, measured.pause)
		s.setup.Settings.TimeLimit = max(*hostileLimit, 100)
	}}
	attacks(includes, func(name string, spec *Spec, args [][]byte) {
		if *hostileLimit == 0 && strings.Count(name, "/") > 1 {
			return
		}
		t.Run(name, func(t *testing.T) {
			h.t = t
			encoded := h.prepare(args)
			if encoded == nil {
				return
			}
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			const longest = 50 * time.Millisecond // a margin for slow machines
			for attempt := 0; attempt == 0 || checksCPUTime() && attempt < 5 && measured.longest > longest; attempt++ {
				h.s.stall, h.s.penalties = stall{}, program.Penalties{} // of the last command
				h.restock()
				measured = stretches{t: t, running: true}
				if *hostileLimit != 0 {
					measured.heap = liveHeap()
				}
				measured.since = processorTime(t)
				reply := h.execute(spec, encoded)
				measured.pause()
				measured.running = false
				require.NotEmpty(t, reply)
			}
			if checksCPUTime() {
				require.LessOrEqual(t, measured.longest, longest, "CPU time without a pause")
			}
			require.Less(t, measured.mostAdded, uint64(2*hostileMemory), "growth of the live heap")
		})
	})
}
