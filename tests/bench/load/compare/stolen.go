package main

import (
	"time"

	"github.com/prometheus/procfs"
)

// Under load, the host of a small virtual machine may pause it many times a second. A p99 then measures those pauses, whichever
// server runs. Linux counts them as stolen time, so the pages have a p99 only from measurements without it.

// maxStolen is the share of a measurement that may be stolen from all cores together. It delays too few requests to reach the p99.
const maxStolen = 0.005

// noTail stands for a p99 that the pages leave out.
const noTail = "–"

// stealWatch finds out whether the machine is paused during a measurement.
type stealWatch struct {
	begun  time.Time
	stolen float64 // seconds, at that time
	known  bool
}

func watchSteal() stealWatch {
	w := stealWatch{begun: time.Now()}
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return w
	}
	stat, err := proc.Stat()
	w.stolen, w.known = stat.CPUTotal.Steal, err == nil
	return w
}

// unpaused reports whether the machine has certainly run without pauses since the watch began.
func (w stealWatch) unpaused() bool { return w.unpausedUntil(watchSteal()) }

func (w stealWatch) unpausedUntil(end stealWatch) bool {
	return w.known && end.known && end.stolen-w.stolen <= maxStolen*end.begun.Sub(w.begun).Seconds()
}

// tail formats a p99.
func tail(ms float64, unpaused bool) string {
	if !unpaused {
		return noTail
	}
	return rounded(ms)
}
