package kv

import "diskv/kv/internal/keyspace"

// An operator who has flushed the wrong database wants the data back, but the next snapshot would drop the
// last files that have it. So the store recognizes mass deletions, and its member keeps the old files for a while.

// Commands are a mass deletion when they flush a database, or when the data falls below its
// peak by a large amount, or by a small amount that is a large share. New data makes up for
// deleted data, so a steady turnover is none. Neither are expiry, eviction and migration. Whatever
// package deletions announces is one too.
const (
	manyKeys, manyBytes = 10_000, 64 << 20
	massShare           = 10 // divisor of the peak
	// beginningShare is the divisor of a mass deletion for a loss that may be its beginning.
	beginningShare = 16
)

// massDeletions watches for mass deletions. It is no part of the state, and no command reads it.
type massDeletions struct {
	belowPeak   keyspace.Loss
	slot        uint64 // of the last mass deletion
	at          int64  // its log time, ns
	shrinkingAt int64  // see [Store.Shrinking]

	watched bool // a member calls [Store.LogMissedDeletions]
	held    bool // it keeps the files of a mass deletion, or has yet to hear of the last one
}

// record counts a committed change of a space, of whose bytes the sessions take some. logTime is in ns.
func (d *massDeletions) record(c *keyspace.Change, space *keyspace.Space, sessionBytes, logTime int64) {
	d.belowPeak = keyspace.Loss{Keys: max(d.belowPeak.Keys+c.Loss.Keys, 0), Bytes: max(d.belowPeak.Bytes+c.Loss.Bytes, 0)}
	if c.Loss.Bytes <= 0 {
		return
	}
	switch peak := (keyspace.Loss{Keys: int64(space.Keys) + d.belowPeak.Keys, Bytes: space.Bytes - sessionBytes + d.belowPeak.Bytes}); {
	case c.Vacated != nil || isMass(d.belowPeak, peak):
		*d = massDeletions{slot: space.Slot, at: logTime, watched: d.watched, held: d.watched}
	case isMass(keyspace.Loss{Keys: beginningShare * d.belowPeak.Keys, Bytes: beginningShare * d.belowPeak.Bytes}, peak):
		d.shrinkingAt = logTime
	}
}

// isMass reports whether a loss of that size would be a mass deletion.
func isMass(l, peak keyspace.Loss) bool {
	return l.Keys >= min(max(peak.Keys/massShare, keyspace.FewKeys), manyKeys) ||
		l.Bytes >= min(max(peak.Bytes/massShare, keyspace.FewBytes), manyBytes)
}

// MassDeletion returns the slot and the log time, in ns, of the last mass deletion that this
// store has executed. The slot is 0 if there was none.
func (s *Store) MassDeletion() (slot uint64, logTime int64) {
	return s.stats.deletions.slot, s.stats.deletions.at
}

// Shrinking returns the log time, in ns, of the last deletion that may be the beginning of a
// mass deletion, or 0.
func (s *Store) Shrinking() (logTime int64) { return s.stats.deletions.shrinkingAt }

// LogMissedDeletions tells the store whether its member holds the files of a mass deletion. While it does, and from a further
// mass deletion until the next call, a trial declines each write in which DEL or UNLINK finds no key. After a flush, a logout
// finds no session. If a trial answered it, no undo could know of it, and the session would return.
func (s *Store) LogMissedDeletions(held bool) {
	s.stats.deletions.watched = true
	s.stats.deletions.held = held
}

// missesDeletion reports whether the present command has a deletion without effect that an undo has to see.
func (s *Store) missesDeletion() bool {
	return s.space.Journal.Acts&keyspace.Missed != 0 && s.stats.deletions.held
}
