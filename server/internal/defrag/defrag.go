// Package defrag closes the gaps in the heap of a busy member, like activedefrag of Redis.
//
// The store does the work on the event loop, where each step delays the commands behind it. So a step takes a fraction of the
// time for which it has itself waited, and pauses lie between the steps. Only a member that is short of memory, or has
// nothing else to do, omits the pauses. Writes then slow down until the gaps are closed.
//
// There is nothing to configure. INFO shows the work in active_defrag_running and total_active_defrag_time.
package defrag

import (
	"runtime"
	"time"

	"diskv/internal/sys/collector"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

const (
	// shortestStep and longestStep bound the time of a step.
	shortestStep, longestStep = 40 * time.Microsecond, 10 * time.Millisecond
	// waitShare is the divisor of the wait for the loop that gives the time of a step, unless memory is short.
	waitShare = 4
	// pauseFactor is the length of a pause, relative to its step.
	pauseFactor = 4
	// calmTime is the time without a reply or a log record after which the pauses end.
	calmTime = 50 * time.Millisecond
	// leastGain is the memory in bytes, and gainShare the divisor of the gaps, for which moving values pays.
	leastGain, gainShare = 1 << 20, 8
)

// stepTime returns the time of a step that has waited for the loop. It at most doubles that of the last one, because a single
// wait may have other causes.
func stepTime(last, waited time.Duration, pressed bool) time.Duration {
	if !pressed {
		waited /= waitShare
	}
	return max(min(waited, 2*last, longestStep), shortestStep)
}

// Run defragments the heap once, and reports the result to the reserve.
func Run(n *node.Node) {
	runtime.GC() // which opens the gaps
	begun, gaps := time.Now(), int64(collector.ReadHeap().Gaps)
	n.Reserve().Defragmenting(begun)
	var freed int64
	if !n.Options().Shardmaster() {
		move(n, func(gain int64) bool {
			if gain >= max(leastGain, gaps/gainShare) {
				freed = gain
			}
			return freed > 0
		})
	}
	if freed > 0 {
		runtime.GC() // which frees the emptied pages
	}
	n.Reserve().Defragmented(max(gaps-freed, 0), time.Since(begun))
	n.Logger().Debug("heap defragmented", "gaps", gaps, "freed", freed, "took", time.Since(begun))
}

// move runs the steps of the store, until they end or the member gets another store.
func move(n *node.Node, pays func(gain int64) bool) {
	var store *kv.Store
	if n.Do(func(r *replica.Replica) { store = node.StoreOf(r) }) != nil {
		return
	}
	activity := n.Dir().Activity()
	seen, activeAt := activity.Load(), time.Now()
	var length time.Duration // of the last step
	for step := range store.Defragment(pays) {
		asked, pressed, replaced := time.Now(), n.Reserve().Pressed(), false
		err := n.DoBetweenCommands(func(r *replica.Replica) {
			replaced = node.StoreOf(r) != store
			if replaced {
				return
			}
			begun := time.Now()
			length = stepTime(length, begun.Sub(asked), pressed)
			step(func() bool { return time.Since(begun) < length })
		})
		if err != nil || replaced {
			return
		}
		if now := activity.Load(); now != seen {
			seen, activeAt = now, time.Now()
		}
		if !pressed && time.Since(activeAt) < calmTime {
			time.Sleep(pauseFactor * length)
		}
	}
}
