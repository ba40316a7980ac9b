package deletions

import (
	"slices"
	"strings"
	"time"
)

const (
	// A run ends at a pause. It begins anew if it is not large after longestRun.
	pause      = 10 * time.Second
	longestRun = 5 * time.Minute
	// headStart is the age up to which a run goes on although a few new keys have made up for it.
	headStart = time.Second
	// remnantShare is the divisor of the keys of a store for those that may remain after a loop over all of them.
	remnantShare = 100
)

// run is a series of deletions by one program.
type run struct {
	all              writes
	parts            parts
	begunAt, endedAt time.Duration
	keysBefore       int64 // of the store
	paid             int64 // keys of all
	leftOut          int64 // see [Deletion.LeftOut]

	// Both count from the last time that a family was made up for.
	own        ledger // the loss by this program
	lostBefore ledger // see Watch.lost
	worst      family // has lost the most
	peaks      ledger // the largest loss of each family so far

	peak      int64    // of its loss
	announced Position // the first write in its last report; zero: none
	// The last write of that report has this time, and may be its only one.
	massAt time.Duration
	lone   bool
}

// writes sums up some deletions.
type writes struct {
	first           Position // zero: none
	last            Write
	manyConnections bool
	removal         bool // one has an [Effect.Removal]
	count, keys     int64
	dbs             databases // of all keys that they have changed
}

// add adds the next write. It reuses the memory of the last one.
func (s *writes) add(write *Write, e *Effect) {
	client := s.last.Client[:0]
	s.join(&writes{first: write.Position, last: *write, removal: e.Removal, count: 1, keys: e.deleted(), dbs: e.dbs})
	s.last = *write
	s.last.Client = append(client, write.Client...)
}

// join adds other writes. It may share the memory of their last one.
func (s *writes) join(other *writes) {
	if s.count == 0 {
		*s = *other
		return
	}
	s.manyConnections = other.manyConnections || !s.areOnlyOf(&other.last)
	if other.first.precedes(s.first) {
		s.first = other.first
	}
	if s.last.precedes(other.last.Position) {
		s.last = other.last
	}
	s.removal = s.removal || other.removal
	s.count += other.count
	s.keys += other.keys
	s.dbs = s.dbs.union(other.dbs)
}

// isApartFrom reports whether one connection has sent these writes, but not all the other ones.
func (s *writes) isApartFrom(other *writes) bool {
	return !s.manyConnections && (other.manyConnections || !s.areOnlyOf(&other.last))
}

// areOfOneSocket reports whether one connection is known to have sent all these writes. All clients of a Unix socket have one address.
func (s *writes) areOfOneSocket() bool {
	return !s.manyConnections && !strings.HasSuffix(s.last.Client.Addr(), ":0")
}

// areOnlyOf reports whether the connection of a write has sent all these writes.
func (s *writes) areOnlyOf(write *Write) bool {
	return !s.manyConnections && write.Client.SameConnection(s.last.Client)
}

func (r *run) isAnnounced() bool { return r.announced != Position{} }

// isUnderWay reports whether a deletion at a time may continue the run.
func (r *run) isUnderWay(now time.Duration) bool {
	if r.isAnnounced() { // the deletions that it leaves out do not prolong it
		return now-r.massAt <= pause
	}
	return r.all.keys > 0 && now-r.endedAt <= pause && now-r.begunAt <= longestRun
}

// isContinuedBy reports whether a write is the next one of an announced loop. The jobs of workers on its host must not pay
// for it, or the undo would end before the loop does.
func (r *run) isContinuedBy(write *Write, e *Effect) bool {
	if !r.isAnnounced() || !r.isUnderWay(write.Time) || e.Taken > 0 {
		return false
	}
	l := e.worst()
	kind := kindOf(e.names[l.nameFrom:l.nameTo])
	return slices.ContainsFunc(r.parts, func(p part) bool {
		return p.kind == kind && p.count > fewWrites && p.lost >= fewKeys && p.last.Client.SameConnection(write.Client)
	})
}

// lossOf returns the keys of a family that the run has deleted, and that neither its program nor the others have made up for.
func (r *run) lossOf(f family, lost *ledger) int64 {
	return int64(min(r.own[f], lost[f]-r.lostBefore[f]))
}

// lead returns the loss of the worst family, or that of all keys if it is larger.
func (r *run) lead(lost *ledger) int64 { return max(r.lossOf(r.worst, lost), r.lossOf(allKeys, lost)) }

// isOver reports whether a deletion at a time begins another run.
func (r *run) isOver(now time.Duration, lost *ledger) bool {
	if !r.isUnderWay(now) {
		return true
	}
	established := now-r.begunAt > headStart || r.lossOf(allKeys, lost) < -fewKeys
	return established && r.lead(lost) <= 0
}

// isApartFrom reports whether a write and the run come from different connections, and one of the two is a single write that
// is large. The logouts of an application are no part of a mistake at a console on its host. But the last, smaller
// batch of xargs follows at once.
func (r *run) isApartFrom(write *Write, large bool) bool {
	if r.all.areOnlyOf(write) {
		return false
	}
	if r.isAnnounced() {
		return !large && r.lone && write.Time-r.massAt > headStart
	}
	return large
}

// isRepeatedBy reports whether a large write deletes what has been refilled since an announced one, as a second drain of a
// queue does. The loss of the run would hardly grow, so that write needs a run of its own.
func (r *run) isRepeatedBy(e *Effect, lost *ledger) bool {
	refilled := r.peak - r.lead(lost)
	return r.isAnnounced() && r.lone && 2*refilled >= e.deleted()
}

// add adds a write that has deleted keys, before lost has counted it.
func (r *run) add(write *Write, e *Effect, lost *ledger) {
	r.all.add(write, e)
	r.endedAt = write.Time
	r.count(allKeys, int32(e.Keys), lost)
	for _, l := range e.families {
		r.count(l.family, l.keys, lost)
		if r.lossOf(l.family, lost)+int64(l.keys) > r.lossOf(r.worst, lost) {
			r.worst = l.family
		}
	}
}

// file adds a write to its part, after lost has counted it. It returns whether its family has never lacked so many keys.
func (r *run) file(write *Write, e *Effect, largeKeys bool, lost *ledger) (deeper bool) {
	l := e.worst()
	p := r.parts.of(e.names[l.nameFrom:l.nameTo], l.wholeName, classOf(write, e))
	p.large = p.large || largeKeys && e.deleted() < fewKeys
	p.add(write, e)
	loss := int32(r.lossOf(l.family, lost))
	if loss <= r.peaks[l.family] {
		return false
	}
	r.peaks[l.family] = loss
	p.lost += e.deleted()
	return true
}

// count adds to the loss of a family. Earlier growth makes up for no later deletion.
func (r *run) count(f family, keys int32, lost *ledger) {
	if r.lossOf(f, lost) <= 0 {
		r.own[f] = 0
		r.lostBefore[f] = lost[f]
	}
	r.own[f] += keys
}

// makeUp counts the keys that a write of the program has created.
func (r *run) makeUp(e *Effect) {
	r.own[allKeys] += int32(e.Keys)
	for _, l := range e.families {
		r.own[l.family] += min(l.keys, 0)
	}
}

// deletion describes the run. A connection that does nothing but delete, many times, is a script: all its keys belong to it.
// So it is with many such connections that have left next to nothing of the store.
func (r *run) deletion(deleters bool, after Size) Deletion {
	s, patterns := r.all, []string(nil)
	emptied := after.Keys <= r.keysBefore/remnantShare
	script := deleters && s.count > fewWrites && (s.areOfOneSocket() || emptied)
	if !script {
		s, patterns = r.parts.mass(largeLoss(r.keysBefore), deleters)
	}
	d := Deletion{
		First: s.first, Last: s.last, Keys: s.keys, Patterns: patterns, LeftOut: r.leftOut + r.all.keys - s.keys,
		OneConnection: !s.manyConnections, Deleters: deleters, Removal: s.removal, OneDB: s.dbs.isOne(), DB: s.dbs.only,
	}
	if !deleters { // released locks are no loss
		var net int64
		for f := range allKeys {
			net += int64(max(r.own[f], 0))
		}
		d.Keys = min(d.Keys, max(net, int64(r.own[allKeys])))
	}
	return d
}
