package deletions

import "time"

const (
	// A run ends at a pause. It begins anew if it is not large after longestRun.
	pause      = 10 * time.Second
	longestRun = 5 * time.Minute
	// headStart is the age up to which a run goes on although a few new keys have made up for it.
	headStart = time.Second
)

// run is a series of deletions by one program.
type run struct {
	all, deletions   writes // the latter without those of [Effect.Removal]
	begunAt, endedAt time.Duration
	keysBefore       int64 // of the store
	paid             int64 // keys of all
	leftOut          int64 // see [Deletion.LeftOut]

	// Both count from the last time that a family was made up for.
	own        ledger // the loss by this program
	lostBefore ledger // see Watch.lost
	worst      family // has lost the most

	peak      int64    // of its loss
	announced Position // the first write in its last report; zero: none
}

// writes sums up some deletions.
type writes struct {
	first           Position // zero: none
	last            Write
	manyConnections bool
	keys            int64
}

func (s *writes) add(write *Write, keys int64) {
	if s.first == (Position{}) {
		s.first = write.Position
	}
	s.manyConnections = s.keys > 0 && !s.areOnlyOf(write)
	client := append(s.last.Client[:0], write.Client...)
	s.last = *write
	s.last.Client = client
	s.keys += keys
}

// areOnlyOf reports whether the connection of a write has sent all these writes.
func (s *writes) areOnlyOf(write *Write) bool {
	return !s.manyConnections && write.Client.SameConnection(s.last.Client)
}

func (r *run) isAnnounced() bool { return r.announced != Position{} }

// isUnderWay reports whether a deletion at a time may continue the run.
func (r *run) isUnderWay(now time.Duration) bool {
	return r.all.keys > 0 && now-r.endedAt <= pause && (r.isAnnounced() || now-r.begunAt <= longestRun)
}

// lossOf returns the keys of a family that the run has deleted, and that neither its program nor the others have made up for.
func (r *run) lossOf(f family, lost *ledger) int64 {
	return int64(min(r.own[f], lost[f]-r.lostBefore[f]))
}

// lead returns the loss of the worst family, or that of all keys if it is larger.
func (r *run) lead(lost *ledger) int64 { return max(r.lossOf(r.worst, lost), r.lossOf(allKeys, lost)) }

// extent returns the loss of all families that have one. Chance makes many small ones, so only an announced run is measured like this.
func (r *run) extent(lost *ledger) (keys int64) {
	for f := range allKeys {
		keys += max(r.lossOf(f, lost), 0)
	}
	return max(keys, r.lossOf(allKeys, lost))
}

// isOver reports whether a deletion at a time begins another run.
func (r *run) isOver(now time.Duration, lost *ledger) bool {
	if !r.isUnderWay(now) {
		return true
	}
	established := now-r.begunAt > headStart || r.lossOf(allKeys, lost) < -fewKeys
	return established && r.lead(lost) <= 0
}

// isApartFrom reports whether a write and the run come from different connections, and one of the two is a single write that
// is large. The logouts of an application are no part of a mistake at a console on its host.
func (r *run) isApartFrom(write *Write, large bool) bool {
	if r.all.areOnlyOf(write) {
		return false
	}
	if r.isAnnounced() {
		return !large && r.all.first == r.all.last.Position
	}
	return large
}

// add adds a write that has deleted keys, before lost has counted it.
func (r *run) add(write *Write, e *Effect, lost *ledger) {
	r.all.add(write, e.deleted())
	if !e.Removal {
		r.deletions.add(write, e.deleted())
	}
	r.endedAt = write.Time
	r.count(allKeys, int32(e.Keys), lost)
	for _, l := range e.families {
		r.count(l.family, l.keys, lost)
		if r.lossOf(l.family, lost)+int64(l.keys) > r.lossOf(r.worst, lost) {
			r.worst = l.family
		}
	}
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

// deletion describes the run. A few GETDELs of other connections among its deletions are probably rightful, and stay out.
func (r *run) deletion(deleters bool) Deletion {
	s := &r.all
	if s.manyConnections && share*(s.keys-r.deletions.keys) < s.keys {
		s = &r.deletions
	}
	d := Deletion{
		First: s.first, Last: s.last, Keys: s.keys, LeftOut: r.leftOut + r.all.keys - s.keys,
		OneConnection: !s.manyConnections, Deleters: deleters, Removal: s.keys > r.deletions.keys,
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
