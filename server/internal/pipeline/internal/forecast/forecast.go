// Package forecast remembers which of the last runs of each script have needed the log.
//
// A member tries a script as a read before it logs the call. That saves an fsync if the script writes nothing, but only costs
// time if it writes. Every member runs the logged scripts anyway, so it learns from them without any trial in vain.
package forecast

import (
	"hash/maphash"
	"math/bits"
	"sync/atomic"
)

// Table has the history of a few thousand scripts, by the first argument of their calls. Only one goroutine at a time may call
// [Table.Note]. Any may call [Table.Pays], which never blocks.
type Table struct {
	seed    maphash.Seed
	buckets [1024][4]atomic.Uint32 // each entry is 0, or a tag and a history
	added   int                    // entries so far; selects the next victim
}

// A history has a bit for each of the last runs, the latest one lowest. It is set if the run has needed the log.
const (
	historyBits = 8
	allLogged   = 1<<historyBits - 1
	// fewReads is the number of runs without the log from which trials pay. A trial costs about a ninth of a logged call.
	fewReads = 2
)

// New returns an empty table.
func New() *Table { return &Table{seed: maphash.MakeSeed()} }

// find returns the bucket and the tag of a script, and its entry or nil. The tag is never 0.
func (t *Table) find(name []byte) (bucket *[4]atomic.Uint32, tag uint32, entry *atomic.Uint32) {
	hash := maphash.Bytes(t.seed, name)
	bucket = &t.buckets[hash%uint64(len(t.buckets))]
	tag = (uint32(hash>>32) | 1) << historyBits
	for i := range bucket {
		if bucket[i].Load()&^allLogged == tag {
			return bucket, tag, &bucket[i]
		}
	}
	return bucket, tag, nil
}

// Note adds a run to the history of a script. The first run stands for a whole history.
func (t *Table) Note(name []byte, neededLog bool) {
	var latest uint32
	if neededLog {
		latest = 1
	}
	bucket, tag, entry := t.find(name)
	if entry == nil {
		t.victim(bucket).Store(tag | latest*allLogged)
		return
	}
	old := entry.Load()
	if next := tag | (old<<1|latest)&allLogged; next != old { // most scripts always do the same
		entry.Store(next)
	}
}

// victim chooses the place for a new entry.
func (t *Table) victim(bucket *[4]atomic.Uint32) *atomic.Uint32 {
	for i := range bucket {
		if bucket[i].Load() == 0 {
			return &bucket[i]
		}
	}
	t.added++
	return &bucket[t.added%len(bucket)]
}

// Pays reports whether a trial of a script is likely to pay. Without a history, known is false.
func (t *Table) Pays(name []byte) (pays, known bool) {
	_, _, entry := t.find(name)
	if entry == nil {
		return false, false
	}
	history := entry.Load() & allLogged
	return history&1 == 0 || historyBits-bits.OnesCount32(history) >= fewReads, true
}
