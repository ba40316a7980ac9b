package kv

// Commands are a mass deletion when they flush a database, or when the data falls below its
// peak by a large amount, or by a small amount that is a large share. New data makes up for
// deleted data, so a steady turnover is none. Neither are expiry, eviction and migration.
const (
	manyKeys, manyBytes = 10_000, 64 << 20
	fewKeys, fewBytes   = 32, 32 << 10
	massShare           = 10 // divisor of the peak
	// beginningShare is the divisor of a mass deletion for a loss that may be its beginning.
	beginningShare = 16
)

// loss is an amount of deleted data. It is negative for added data.
type loss struct{ keys, bytes int64 }

// deletions watches for mass deletions. It is no part of the state, and no command reads it.
type deletions struct {
	belowPeak   loss
	slot        uint64 // of the last mass deletion
	at          int64  // its log time, ns
	shrinkingAt int64  // see [Store.Shrinking]
}

// lossOfPut returns the loss from a new version of a key. A small shrinkage is none, because
// a queue that its workers empty has lost nothing.
func lossOfPut(old, it item, existed bool) loss {
	if !existed {
		return loss{keys: -1, bytes: -it.size()}
	}
	if bytes := old.size() - it.size(); bytes < 0 || bytes >= fewBytes {
		return loss{bytes: bytes}
	}
	return loss{}
}

// lastChange returns the newest change of the present command, which must have one.
func (s *Store) lastChange() *change { return &s.journal[len(s.journal)-1] }

// netLosses offsets the losses of the changes from an index of the journal on. So a key that
// moves is no loss.
func (s *Store) netLosses(first int) {
	for i := len(s.journal) - 1; i > first; i-- {
		to, from := &s.journal[first].loss, &s.journal[i].loss
		*to, *from = loss{to.keys + from.keys, to.bytes + from.bytes}, loss{}
	}
}

// noteLoss counts a committed change.
func (s *Store) noteLoss(c *change) {
	d := &s.deletions
	d.belowPeak = loss{max(d.belowPeak.keys+c.loss.keys, 0), max(d.belowPeak.bytes+c.loss.bytes, 0)}
	switch {
	case c.loss.bytes <= 0:
	case c.vacated != nil || s.isMass(d.belowPeak):
		*d = deletions{slot: s.slot, at: s.logTime}
	case s.isMass(loss{beginningShare * d.belowPeak.keys, beginningShare * d.belowPeak.bytes}):
		d.shrinkingAt = s.logTime
	}
}

// isMass reports whether a loss of that size would be a mass deletion.
func (s *Store) isMass(l loss) bool {
	peak := loss{int64(s.keys) + s.deletions.belowPeak.keys, s.bytes - s.sessionBytes + s.deletions.belowPeak.bytes}
	return l.keys >= min(max(peak.keys/massShare, fewKeys), manyKeys) ||
		l.bytes >= min(max(peak.bytes/massShare, fewBytes), manyBytes)
}

// MassDeletion returns the slot and the log time, in ns, of the last mass deletion that this
// store has executed. The slot is 0 if there was none.
func (s *Store) MassDeletion() (slot uint64, logTime int64) { return s.deletions.slot, s.deletions.at }

// Shrinking returns the log time, in ns, of the last deletion that may be the beginning of a
// mass deletion, or 0.
func (s *Store) Shrinking() (logTime int64) { return s.deletions.shrinkingAt }
