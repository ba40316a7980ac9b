package audit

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

// decline follows the size of the data, whoever changes it. It decides when the member keeps its files.
type decline struct {
	belowPeak   keyspace.Loss
	slot        uint64 // of the last mass deletion
	at          int64  // its log time, ns
	shrinkingAt int64  // see [Deletions.Shrinking]

	watched bool // a member calls [Deletions.SetFilesHeld]
	held    bool // it keeps the files of a mass deletion, or has yet to hear of the last one
}

// add counts a loss, or a gain that makes up for one.
func (d *decline) add(l keyspace.Loss) {
	d.belowPeak.Keys = max(d.belowPeak.Keys+l.Keys, 0)
	d.belowPeak.Bytes = max(d.belowPeak.Bytes+l.Bytes, 0)
}

// check notes a mass deletion or its beginning, after add has counted a change that loses bytes.
func (d *decline) check(c *keyspace.Change, space *keyspace.Space, f *Facts) {
	peak := keyspace.Loss{Keys: int64(space.Keys) + d.belowPeak.Keys, Bytes: space.Bytes - f.SessionBytes + d.belowPeak.Bytes}
	switch {
	case c.Vacated != nil || isMass(d.belowPeak, peak):
		d.recordMass(space.Slot, f.LogTime)
	case isMass(keyspace.Loss{Keys: beginningShare * d.belowPeak.Keys, Bytes: beginningShare * d.belowPeak.Bytes}, peak):
		d.shrinkingAt = f.LogTime
	}
}

// isMass reports whether a loss of that size would be a mass deletion.
func isMass(l, peak keyspace.Loss) bool {
	return l.Keys >= min(max(peak.Keys/massShare, keyspace.FewKeys), manyKeys) ||
		l.Bytes >= min(max(peak.Bytes/massShare, keyspace.FewBytes), manyBytes)
}

// recordMass notes a mass deletion. A member that watches will hold its files.
func (d *decline) recordMass(slot uint64, logTime int64) {
	*d = decline{slot: slot, at: logTime, watched: d.watched, held: d.watched}
}
