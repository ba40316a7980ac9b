// Package deletions finds the mass deletions that an operator should hear of, and who has made them.
//
// A mistake leaves fewer keys of some kind. Locks, caches and sessions do not, because new keys like them take their place. So the
// deletions of a program in quick succession form a run, and only new keys of the same family, such as order:*, make up for
// them. A run is a mass deletion when its remaining loss is large. A flush always is one, and an unusual trim may be.
// The repeated deletion of one large key is none; see habits.go. Nor is the cleanup of finished jobs; see records.go.
//
// A queue that works off its backlog also shrinks a family. But its workers take a job from a list, set, sorted set or
// stream for the keys that they delete. So each taken element earns its program a credit, which pays for a later deletion.
//
// All this is no part of the state. Every member sees the same writes, so a new leader knows the same deletions.
package deletions

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"

	"diskv/internal/state/clienttag"
)

const (
	// A run is large with a tenth of the keys, but needs at least fewKeys and at most manyKeys. One write is
	// also large if its keys had a tenth of the data, within fewBytes and manyBytes.
	share               = 10
	fewKeys, manyKeys   = 100, 10_000
	fewBytes, manyBytes = 128 << 10, 64 << 20

	// beginningShare is the divisor of a large loss for one that may be its beginning. Of a deleter, any loss may be.
	beginningShare = 16

	// creditLife is the time after its last write at which a program loses its credit.
	creditLife = time.Minute

	maxPrograms = 1024
	// maxFound bounds the list of mass deletions. Beyond it, one that is
	// older than relevance leaves, or else the smallest.
	maxFound  = 16
	relevance = time.Hour
	// maxPast bounds the record of those that have left the list.
	maxPast = 16
)

// Position names a write.
type Position struct {
	Slot uint64
	N    int // counts the commands of the slot from 1
}

func (p Position) precedes(q Position) bool { return p.Slot < q.Slot || p.Slot == q.Slot && p.N < q.N }

// Write describes a client's logged command.
type Write struct {
	Position
	Time    time.Duration // log time
	Date    int64         // ms since the Unix epoch
	User    string        // empty: the default user
	Client  clienttag.Tag
	Command string // only its name
}

// Size is the size of the data.
type Size struct{ Keys, Bytes int64 }

// Deletion is a mass deletion.
type Deletion struct {
	First Position
	Last  Write
	Keys  int64
	// Patterns are as diskvctl undo --deleted takes them. Each write has deleted a key that matches one. There are none if its position or its
	// connection is exact enough, or if the names have nothing in common.
	Patterns []string
	// OneConnection means that all writes have the client of the last one, and not only its host and name.
	OneConnection bool
	// Deleters means that all writes come from connections that only delete; see [clienttag.Tag.AsDeleter].
	Deleters bool
	// Removal means that some writes have an [Effect.Removal].
	Removal bool
	// OneDB means that the writes have changed only keys of the database DB.
	OneDB bool
	DB    int
	// LeftOut counts the keys that the program has deleted meanwhile, and that are no part of it.
	LeftOut int64
	// Trimmed has the bytes that its only key has lost, if the write is a trim.
	Trimmed int64
	// Flush means that each write has flushed a database.
	Flush bool
}

// Verdict says what a write is part of.
type Verdict uint8

// The verdicts.
const (
	Routine   Verdict = iota
	Beginning         // it may become a mass deletion
	Mass
)

// Watch follows the writes of a store. Its zero value is ready.
type Watch struct {
	found []Deletion // the oldest first
	past  []Deletion // in the order in which they left found; replaced and never changed

	lost      ledger        // by all programs; allKeys has no paid deletions
	deletedAt time.Duration // of the last deletion in a run
	programs  map[string]*program
	trims     trims

	// The program of the last look-up, which serves the rest of a pipeline.
	last       *program
	lastUser   string
	lastClient clienttag.Tag
	key        []byte // scratch
}

// program stands for the connections with one user, host and name. A shell loop has a connection for each DEL, and a
// worker may wait for its jobs on a connection of their own.
type program struct {
	wroteAt time.Duration
	credit  credit
	// The connections that only delete have a run of their own, so an application on their host neither hides nor joins it.
	// It also has their paid deletions, because the workers there may pay for the first ones of a mistake.
	deleters, others run
	undone           undoneRun
	habits           habits
}

// Found returns a copy of the recent mass deletions, the oldest first.
func (w *Watch) Found() []Deletion { return slices.Clone(w.found) }

// Past returns the last mass deletions that have left [Watch.Found]. The caller must not change them.
func (w *Watch) Past() []Deletion { return w.past }

// retire moves the mass deletions with certain first writes from the list to the past.
func (w *Watch) retire(leaves func(first Position) bool) {
	for _, d := range w.found {
		if leaves(d.First) {
			kept := w.past[max(len(w.past)+1-maxPast, 0):]
			w.past = append(slices.Clone(kept), d)
		}
	}
	w.found = slices.DeleteFunc(w.found, func(d Deletion) bool { return leaves(d.First) })
}

// Recall adds the mass deletions from before the snapshot at which the watch has begun.
func (w *Watch) Recall(earlier []Deletion) {
	later := w.found
	w.found = nil
	for _, d := range slices.Concat(earlier, later) {
		d.Flush = d.Flush || d.Last.isFlush() // the file of a member lacks that field
		w.report(d)
	}
}

// Forget drops the mass deletions that are undone. It knows them by their first writes.
func (w *Watch) Forget(undone func(first Position) bool) {
	for i := range w.found {
		if d := &w.found[i]; undone(d.First) {
			for _, p := range w.programs {
				p.habits.forget(d)
			}
		}
	}
	w.retire(undone)
	maps.DeleteFunc(w.trims, func(_ uint64, t trim) bool { return undone(t.at) })
	for _, p := range w.programs {
		for _, r := range []*run{&p.deleters, &p.others} {
			if r.isAnnounced() && undone(r.announced) {
				p.undone.remember(r, r == &p.deleters)
				*r = run{}
			}
		}
	}
}

// Outline is what a glance at a write tells about its [Effect]. A flag may be set in vain.
type Outline struct {
	Removes bool  // keys, much of a key, or a range of elements
	Creates bool  // keys
	Taken   int64 // exactly [Effect.Taken]
}

// OnlyTakes reports whether a write does no more than a pop that leaves its key.
func (o Outline) OnlyTakes() bool { return o.Taken > 0 && !o.Removes && !o.Creates }

// MayNeed reports whether [Watch.Record] may need a write with that outline at a log time. Most writes need no description,
// because new keys count only while they can make up for a run.
func (w *Watch) MayNeed(o Outline, now time.Duration) bool {
	return o.Removes || o.Taken > 0 || o.Creates && now-w.deletedAt <= pause
}

// Needs reports whether [Watch.Record] needs a write with that effect at a log time.
func (w *Watch) Needs(e *Effect, now time.Duration) bool {
	removes := e.deleted() > 0 || e.Flushed > 0 || e.trim.lost > 0
	return w.MayNeed(Outline{Removes: removes, Taken: e.Taken, Creates: len(e.families) > 0}, now)
}

// Record counts a write, after which the data has a size. It keeps no reference to the write.
func (w *Watch) Record(write *Write, e *Effect, after Size) (v Verdict) {
	if e.Flushed > 0 {
		w.recordFlush(write, e)
		return Mass
	}
	if e.forgetsJobs() {
		w.count(e, true)
		return Routine
	}
	p, largeTrim := w.programOf(write), w.trims.record(write.Position, e, after)
	if e.deleted() > 0 {
		v = w.recordDeletion(p, write, e, after)
	} else {
		if !largeTrim { // no worker has taken those jobs
			p.credit.earn(write, e.Taken)
		}
		p.deleters.makeUp(e)
		p.others.makeUp(e)
		w.count(e, false)
	}
	if largeTrim && v != Mass {
		w.report(Deletion{First: write.Position, Last: *write, Keys: 1, OneConnection: true, Trimmed: e.trim.lost})
		return Mass
	}
	return v
}

// RecordTaking is [Watch.Record] for a write that [Outline.OnlyTakes]. It changes no loss, so only the credit of its program grows.
func (w *Watch) RecordTaking(write *Write, taken int64) { w.programOf(write).credit.earn(write, taken) }

// count adds a write to the losses of all programs.
func (w *Watch) count(e *Effect, paid bool) {
	if !paid {
		w.lost[allKeys] += int32(e.Keys)
	}
	for _, l := range e.families {
		w.lost[l.family] += l.keys
	}
}

// largeLoss returns the least number of deleted keys that is large.
func largeLoss(keysBefore int64) int64 { return min(max(keysBefore/share, fewKeys), manyKeys) }

// largeBytes returns the least number of bytes that is a large loss.
func largeBytes(before int64) int64 { return min(max(before/share, fewBytes), manyBytes) }

// recordDeletion adds a write that has deleted keys to a run or begins a new one, and judges that run.
func (w *Watch) recordDeletion(p *program, write *Write, e *Effect, after Size) Verdict {
	if p.habits.record(write.Position, e) {
		w.withdraw(p)
		w.count(e, true)
		return Routine
	}
	deleter, largeKeys, paid := write.Client.IsDeleter(), e.deletesLargeKeys(after), false
	resumes := p.undone.isResumedBy(write, e)
	if !largeKeys && !resumes && !p.others.isContinuedBy(write, e) {
		paid = p.credit.pay(write, e)
	}
	if paid && !deleter {
		w.count(e, paid)
		return Routine
	}
	r, keysBefore := p.runOf(write, e), after.Keys+e.Keys
	large := largeKeys || e.deleted() >= largeLoss(keysBefore)
	apart := !deleter && (r.isApartFrom(write, large) || large && r.isRepeatedBy(e, &w.lost))
	if r.isOver(write.Time, &w.lost) || apart || resumes && !r.isAnnounced() {
		*r = run{begunAt: write.Time, keysBefore: keysBefore}
	}
	r.add(write, e, &w.lost)
	if paid {
		r.paid += e.deleted()
	}
	w.count(e, paid)
	w.deletedAt = write.Time
	deeper := r.file(write, e, largeKeys, &w.lost)
	v := w.judge(r, deleter, deeper || large)
	if v != Mass && !largeKeys && !resumes {
		return v
	}
	w.announce(r, deleter, after)
	return Mass
}

// runOf returns the run for a deletion. A deleter that begins to write data takes its run along.
func (p *program) runOf(write *Write, e *Effect) *run {
	if write.Client.IsDeleter() {
		return &p.deleters
	}
	if p.deleters.isUnderWay(write.Time) && p.deleters.all.areOnlyOf(write) && p.deleters.all.areOfOneSocket() {
		p.others = p.deleters
		p.deleters = run{}
	}
	p.deleters.leftOut += e.deleted()
	return &p.others
}

// judge updates the peak of a run after a write, and returns the verdict on that write. An announced run grows only with its
// loss or a notable write, which is large or deepens the loss of a family. So released locks do not prolong it. Deleters release none.
func (w *Watch) judge(r *run, deleters, notable bool) Verdict {
	loss := min(r.lead(&w.lost), r.all.keys-r.paid)
	grown := loss > r.peak
	r.peak = max(r.peak, loss)
	switch large := largeLoss(r.keysBefore); {
	case r.isAnnounced() && (grown || notable || deleters && r.endedAt-r.begunAt <= longestRun), grown && loss >= large:
		return Mass
	case grown && (deleters || beginningShare*loss >= large):
		return Beginning
	}
	return Routine
}

// announce reports a run in the place of its last report.
func (w *Watch) announce(r *run, deleters bool, after Size) {
	d := r.deletion(deleters, after)
	r.massAt = d.Last.Time
	r.lone = d.First == d.Last.Position
	if r.announced != d.First {
		w.found = slices.DeleteFunc(w.found, func(old Deletion) bool { return old.First == r.announced })
		r.announced = d.First
	}
	w.report(d)
}

// report adds a mass deletion, or extends the one with the same first write.
func (w *Watch) report(d Deletion) {
	d.Last.Client = bytes.Clone(d.Last.Client)
	if i := slices.IndexFunc(w.found, func(old Deletion) bool { return old.First == d.First }); i >= 0 {
		w.found[i] = d
		return
	}
	if len(w.found) == maxFound {
		weight := func(old Deletion) int64 {
			if d.Last.Time-old.Last.Time > relevance {
				return 0
			}
			return old.Keys
		}
		least := slices.MinFunc(w.found, func(a, b Deletion) int { return cmp.Compare(weight(a), weight(b)) })
		w.retire(func(first Position) bool { return first == least.First })
	}
	w.found = append(w.found, d)
}

// programOf finds or adds the program of a write.
func (w *Watch) programOf(write *Write) *program {
	if w.last == nil || write.User != w.lastUser || !bytes.Equal(write.Client, w.lastClient) {
		w.key = append(append(w.key[:0], write.User...), ' ')
		w.key = write.Client.AppendProgram(w.key)
		w.last = w.programs[string(w.key)]
		if w.last == nil {
			w.last = w.addProgram(string(w.key), write.Time)
		}
		w.lastUser = write.User
		w.lastClient = append(w.lastClient[:0], write.Client...)
	}
	if write.Time-w.last.wroteAt > creditLife {
		w.last.credit.jobs = 0
		w.last.credit.newcomers = 0
	}
	w.last.wroteAt = write.Time
	return w.last
}

// addProgram adds a program. A full table keeps only the runs that are under way, and none if they are too many.
func (w *Watch) addProgram(key string, now time.Duration) *program {
	if len(w.programs) >= maxPrograms {
		idle := func(r *run) bool { return r.peak <= keysPerJob || !r.isUnderWay(now) }
		maps.DeleteFunc(w.programs, func(_ string, p *program) bool { return idle(&p.deleters) && idle(&p.others) })
		if len(w.programs) > maxPrograms/2 {
			w.programs = nil
		}
	}
	if w.programs == nil {
		w.programs = make(map[string]*program)
	}
	p := new(program)
	w.programs[key] = p
	return p
}

// A test suite flushes before each of its tests. If each flush had an announcement, the last ones would displace the others, and
// their keys would stay lost. So the flushes of one program form one announcement. They never become routine.

// flushPause is the pause from which on two flushes are announced apart.
const flushPause = 5 * time.Minute

// recordFlush announces a flush, together with the recent ones of its program.
func (w *Watch) recordFlush(write *Write, e *Effect) {
	d := Deletion{First: write.Position, Last: *write, Keys: e.Flushed + max(e.Keys, 0), OneConnection: true, Flush: true}
	for _, old := range slices.Backward(w.found) {
		if old.Flush && write.Time-old.Last.Time < flushPause && write.hasProgramOf(&old.Last) {
			d.First = old.First
			d.Keys += old.Keys
			d.OneConnection = old.OneConnection && write.Client.SameConnection(old.Last.Client)
			break
		}
	}
	w.report(d)
}

func (w *Write) hasProgramOf(other *Write) bool {
	return w.User == other.User && bytes.Equal(w.Client.AppendProgram(nil), other.Client.AppendProgram(nil))
}

// isFlush reports whether the command itself is a flush, and no script or transaction with one.
func (w *Write) isFlush() bool { return w.Command == "flushall" || w.Command == "flushdb" }
