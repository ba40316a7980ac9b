package dispatch

import "diskv/internal/state/cold"

// A pop from a list in a value file takes a few bytes of the log, but the next spill writes the whole list again. Its old bytes
// leave the disk only after a cleaning and a snapshot. Such *rewrites* could fill a low disk in a second, and then the memory.
// So they get a share of the free space between two measurements, and further ones wait. If no space comes back, they are refused.
//
// Nobody knows beforehand whether a write leaves a value behind. A worker changes its job and soon deletes it, and so frees space. So
// a disk without spare bytes still has an overdraft, which only the values that stay use up. These remain in memory while the disk is
// low, so a list counts once, however many pops follow. The overdraft never exceeds the space that a spill of them would need.

const (
	// The rewrites between two measurements get a share of the spare bytes beyond the needs of the cleaning, and a small one in any case.
	rewriteShare, leastRewriteShare = 3, 32
	// logShare is the divisor of --min-free-bytes for the space that rewrites leave to the log.
	logShare = 8
	// patientMeasurements is the number of measurements without spare bytes for which rewrites wait.
	patientMeasurements = 3
	// The overdraft leaves this divisor of its own size to the log, and has at most these bytes.
	overdraftLogShare, maxOverdraft = 4, 32 << 20
)

// rewrites counts them since the last measurement. Sizes are in bytes.
type rewrites struct {
	share   int64
	spare   int64         // of the disk at that measurement, after the next spill and snapshot
	before  cold.Turnover // at that time
	passed  int64         // of the values that the commands of this member's clients have declared
	starved int           // measurements in a row without spare bytes, since the last cleaning

	overdrawn bool  // the disk has had no spare bytes since some measurement
	base      int64 // [cold.Turnover.Total] at that one
}

// measured takes the free bytes of a disk, which are 0 if they are not known, --min-free-bytes, and [kv.LogSpace.ForWrites].
func (r *rewrites) measured(free, least, forLog int64, values cold.Machine) {
	turnover := values.Turnover()
	if free == 0 || turnover.Cold == 0 {
		*r = rewrites{}
		return
	}
	needed := turnover.Unspilled + values.SnapshotBytes()
	spare := free - least/logShare - needed
	if spare <= 0 {
		r.overdraw(turnover, forLog-needed)
		return
	}
	forCleaning := values.Stats().CleaningBytes / 2 * 3
	*r = rewrites{share: max((spare-forCleaning)/rewriteShare, spare/leastRewriteShare), spare: spare, before: turnover}
}

// overdraw takes a measurement without spare bytes. unclaimed is the space of the log after the next spill and snapshot.
func (r *rewrites) overdraw(turnover cold.Turnover, unclaimed int64) {
	next := rewrites{before: turnover, overdrawn: true, base: turnover.Total()}
	if r.overdrawn {
		next.base = min(r.base, next.base)
	}
	used := turnover.Total() - next.base
	// The last rewrite may exceed its share by one value.
	next.spare = min(unclaimed-cold.MaxValue-used/overdraftLogShare, maxOverdraft-used)
	next.share = next.spare / rewriteShare
	switch {
	case next.share > 0:
	case turnover.Cleaned == r.before.Cleaned:
		next.starved = r.starved + 1
	default:
		next.starved = 1
	}
	*r = next
}

func (r *rewrites) refused() bool { return r.starved > patientMeasurements }

// delayed reports whether the share is used up, although there are values in files.
func (r *rewrites) delayed(values cold.Machine) bool {
	if r.spare == 0 && r.starved == 0 || r.refused() {
		return false
	}
	return max(r.passed, values.Turnover().Total()-r.before.Total()) >= r.share
}

// freeForRewrites corrects the free bytes of the fullest disk. Another member reports one byte if it lacks the space that it reserves.
func (d *Dispatcher) freeForRewrites(free int64) int64 {
	if member, available := d.replica.NeededDisk(); available == 1 && member != d.replica.Identity().Index {
		return 1
	}
	return free
}

// Paces reports whether the write of a client should wait for the next measurement of a low disk, and otherwise counts it.
// runsScript means that it may also change keys which it does not declare.
func (d *Dispatcher) Paces(command []byte, runsScript bool) (waits bool) {
	if d.LowDiskError == "" || !d.hasStore() {
		return false
	}
	values := d.store.Values()
	bytes := values.Rewrites(command)
	mayRewrite := bytes > 0 || runsScript && d.rewrites.starved == 0
	if mayRewrite && d.rewrites.delayed(values) {
		return true
	}
	d.rewrites.passed += bytes
	return false
}
