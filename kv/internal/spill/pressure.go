package spill

import (
	"math"

	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// This file divides the memory between unspilled and cached values, and decides when a spill is worth its walk over all keys.

const (
	// smallestFile is the divisor of FileBytes for the size below which new values rather stay in the snapshot.
	smallestFile = 64
	// leastCache is enough for the values that a command may open again without a price.
	leastCache = 2 * work.OpenedBytes
)

// budget returns the memory for unspilled and cached values. It leaves a quarter of the free memory to the
// collector, which would otherwise run all the time.
func (v *Values) budget(sums keyspace.Spillable) int64 {
	limit := v.config.Memory
	if limit == 0 {
		return math.MaxInt64 / 2
	}
	rest := v.withoutValues(sums)
	least := min(rest/16, limit) // each spill walks over all keys, so it must not come too often
	return max((limit-rest)/4*3, least)
}

// withoutValues returns the size of the state with all possible stubs.
func (v *Values) withoutValues(sums keyspace.Spillable) int64 {
	return v.host.Memory() - sums.Bytes + keyspace.StubMemory*sums.Values
}

// trim shrinks the cache to the memory that unspilled values leave.
func (v *Values) trim() {
	v.nearBlocks = nil
	if v.cache.bytes == 0 {
		return
	}
	sums := v.host.Spillable()
	budget := v.budget(sums)
	limit := max(budget-(sums.Bytes-sums.Cold), min(leastCache, budget/4))
	if sums.Cold == 0 || v.usesShelf() { // a flush does not name its keys
		limit = 0
	}
	v.cache.trim(limit)
}

// spills reports whether new values go to files.
func (v *Values) spills() bool {
	return v.enabled() && v.config.Disk != nil && v.host.Memory() >= v.minData()
}

// enabled reports whether the setting is on, or the state of a start or of a tool overflows the memory.
func (v *Values) enabled() bool { return v.host.Enabled() || v.overflows() }

// overflows applies [cold.Config.Starts] and [cold.Config.Overflow]. A full member is a little above its limit, and keeps its values.
func (v *Values) overflows() bool {
	most := v.config.Overflow
	if v.config.Starts {
		most = v.config.Memory + v.config.Memory/8
	}
	return most > 0 && v.host.Memory() > most && v.host.HasStubs()
}

func (v *Values) minData() int64 {
	if v.config.Memory == 0 {
		return v.config.MinData
	}
	return min(v.config.MinData, v.config.Memory/2)
}

// thaws reports whether all values go back into memory: after the end of the setting, or when little data is left.
func (v *Values) thaws() bool {
	return !v.enabled() || v.host.Memory() < v.minData()/2
}

// Pressure implements [cold.Machine].
func (v *Values) Pressure() cold.Pressure {
	v.trim()
	if v.config.Disk == nil || v.reader.failure != nil || v.usesShelf() {
		return cold.Calm
	}
	sums := v.host.Spillable()
	unspilled, budget := sums.Bytes-sums.Cold-v.unspillable, v.budget(sums)
	switch {
	case v.Overfull():
		return cold.Full
	case unspilled > budget/8*5 && v.spills():
		return cold.Due
	case unspilled > budget/8 && v.fetched > max(budget, 4*unspilled) && v.spills(): // the cache has more use for that memory
		return cold.Due
	}
	switch damaged := v.files.probeDamage(); {
	case damaged || v.cleaningDue(sums):
		return cold.Due
	case len(v.files.numbers) > len(v.files.stuck) && v.thaws():
		return cold.Due
	}
	return cold.Calm
}

// worthAFile reports whether a job should spill the values in memory. A low disk keeps more of them there, because a worker
// pops from the same list again and again, and each spill would store all of it once more.
func (v *Values) worthAFile() bool {
	sums := v.host.Spillable()
	kept := max(v.config.FileBytes/smallestFile, v.cleaning.room.Unspilled)
	return v.spills() && sums.Bytes-sums.Cold > min(kept, v.budget(sums)/2)
}

// Spill implements [cold.Machine].
func (v *Values) Spill() cold.Spill {
	if v.job != nil || v.config.Disk == nil || v.reader.failure != nil || v.usesShelf() {
		return nil
	}
	pressure, damaged := v.Pressure(), v.files.damaged() > 0
	g := goal{spills: v.worthAFile(), thaws: v.thaws()}
	if !g.spills && pressure == cold.Calm && !damaged {
		return nil
	}
	// Writes and a replay that wait for memory do not also wait for cleaning that could come later.
	g.cleans = pressure != cold.Full || damaged || v.cleaningDue(v.host.Spillable())
	v.fetched = 0
	v.job = newJob(v, g)
	return v.job
}

// Spared implements [cold.Machine].
func (v *Values) Spared() int64 {
	if !v.host.Enabled() {
		return 0
	}
	return v.host.Spillable().Spared()
}

// SnapshotBytes implements [cold.Machine].
func (v *Values) SnapshotBytes() int64 {
	if !v.spills() {
		return v.host.Bytes()
	}
	sums := v.host.Spillable()
	return v.host.Bytes() - sums.Bytes + keyspace.StubBytes*sums.Values
}

// Stats implements [cold.Machine].
func (v *Values) Stats() cold.Stats {
	s, sums := v.totals, v.host.Spillable()
	opened, fetched := v.host.Lookups()
	s.Reads = opened
	s.ColdReads += fetched
	s.On = v.host.Enabled()
	s.Files = len(v.files.numbers)
	s.DamagedFiles = v.files.damaged()
	for _, f := range v.files.table {
		s.FileBytes += f.Info().Size
	}
	s.CleaningBytes = min(s.FileBytes, v.cleaningBytes())
	s.ColdBytes = sums.Cold
	s.Spillable = sums.Bytes
	s.Sparable = sums.Spared()
	s.CachedBytes = v.cache.bytes
	s.HeapBytes = v.host.Memory() - sums.InFiles(keyspace.StubMemory) + v.cache.bytes
	v.hideShelf(&s)
	return s
}

// Turnover implements [cold.Machine].
func (v *Values) Turnover() cold.Turnover {
	if v.usesShelf() {
		return cold.Turnover{}
	}
	sums := v.host.Spillable()
	return cold.Turnover{Unspilled: sums.Bytes - sums.Cold, Cold: sums.Cold, Spilled: v.totals.Spilled, Cleaned: v.totals.Cleaned}
}

// Rewrites implements [cold.Machine].
func (v *Values) Rewrites(command []byte) (bytes int64) {
	if len(v.files.numbers) == 0 || len(command) == 0 {
		return 0
	}
	for it := range v.host.Declared(command) {
		if it.Cold() { // no write stores the blocks of a list again
			bytes += int64(it.ValueLen())
		}
	}
	return bytes
}

// Overfull reports whether the unspilled values take all their memory.
func (v *Values) Overfull() bool {
	sums := v.host.Spillable()
	return sums.Bytes-sums.Cold-v.unspillable > v.budget(sums) && v.spills() && !v.usesShelf()
}
