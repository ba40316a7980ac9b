package kv

import (
	"flag"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"diskv/internal/release"
	"diskv/kv/internal/work"
)

var elements = flag.Int("elements", 1_000_000, "size of the collections in BenchmarkBulk")

// The benchmark shows for each path in bulk: the processor time, its ratio to the nominal time of
// the counted work, the longest stretch without a pause, and the working memory.
func BenchmarkBulk(b *testing.B) {
	stock := sync.OnceValue(func() *Store { return stockInBulk(*elements) })
	for _, line := range bulkCases {
		b.Run(strings.NewReplacer("$", "", "/", "÷").Replace(line), func(b *testing.B) {
			s := stock()
			args := bulkLine(s, line, *elements)
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			var took, nominal, stretch time.Duration
			var held int64
			for range b.N {
				runtime.GC()
				start := processorTime(b)
				budget, paused := work.Of(1<<50), start
				pause := func() bool {
					now := processorTime(b)
					stretch, paused = max(stretch, now-paused), now
					return true
				}
				budget.PauseEvery(work.PerMilli, pause)
				budget.OnHold(func(now int64) bool { held = max(held, now); return true })
				runWithin(s, &budget, args)
				pause()
				took, nominal = took+paused-start, nominal+nominalTime(int64(budget.Spent()))
			}
			b.ReportMetric(float64(took)/float64(b.N), "ns/op")
			b.ReportMetric(float64(took)/float64(nominal), "time/nominal")
			b.ReportMetric(stretch.Seconds()*1000, "ms-stretch")
			b.ReportMetric(float64(held>>20), "MiB-held")
		})
	}
}

func nominalTime(units int64) time.Duration {
	return time.Duration(float64(units) / work.PerMilli * float64(time.Millisecond))
}

// The benchmark shows the ratio of the processor time to the nominal time for the costliest
// commands at the newest level. Honest prices keep it between 0.5 and 2. It omits commands that
// use less than a tenth of their budget.
func BenchmarkBudgetPrices(b *testing.B) {
	const limit = 50 * time.Millisecond
	h := &hostile{t: b, s: New(), keys: 1 << 20}
	attacks(everyCommand, func(name string, spec *Spec, args [][]byte) {
		if strings.HasSuffix(name, "/once") {
			return
		}
		b.Run(name, func(b *testing.B) {
			encoded := h.prepare(args)
			if encoded == nil {
				b.Skip("refused before it is put into the log")
			}
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			var took, nominal time.Duration
			for range b.N {
				h.s.scripting.ClearPenalties()
				h.s.stall = stall{}
				h.restock()
				h.s.RaiseLevel(release.Current)
				h.s.setup.Settings.TimeLimit = limit.Milliseconds()
				start, before := processorTime(b), h.s.Work()
				h.execute(spec, encoded)
				took, nominal = took+processorTime(b)-start, nominal+nominalTime(h.s.Work()-before)
			}
			if max(took, nominal) < time.Duration(b.N)*limit/10 {
				b.Skip("too cheap to measure")
			}
			b.ReportMetric(float64(took)/float64(b.N), "ns/op")
			b.ReportMetric(float64(took)/float64(nominal), "time/nominal")
		})
	})
}
