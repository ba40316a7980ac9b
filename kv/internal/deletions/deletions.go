// Package deletions finds the mass deletions that an operator should hear of, and who has made them.
//
// A member keeps its old files after any large loss of data, because that is cheap. An alert must be rarer: a queue
// that works off its backlog also loses most of its keys. But its workers take a job from a list, set, sorted set or
// stream for the keys that they delete, and a mistake only deletes. So each taken element earns its program a
// credit, which pays for a later deletion. Unpaid deletions in quick succession form a run. A run is a mass deletion when it is
// large, and the group's other writes have not made up for it. A flush always is one.
//
// All this is no part of the state. Every member sees the same writes, so a new leader knows the same deletions.
package deletions

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"

	"diskv/internal/clienttag"
)

const (
	// A run is large with a tenth of the keys, but needs at least fewKeys and at most manyKeys. One write is
	// also large if its keys had a tenth of the data, within fewBytes and manyBytes.
	share               = 10
	fewKeys, manyKeys   = 100, 10_000
	fewBytes, manyBytes = 128 << 10, 64 << 20

	// A run ends at a pause. It begins anew if it is not large after longestRun.
	pause      = 10 * time.Second
	longestRun = 5 * time.Minute
	// headStart is the age up to which a run goes on although a few new keys, such as waiting jobs, have made up for it.
	headStart = time.Second

	// keysPerJob is the most keys that one taken element pays for.
	keysPerJob = 8
	// keysPerBatch is the most keys that a worker deletes with one write which takes nothing.
	keysPerBatch = 1000
	// maxCredit keeps workers that never delete a key from paying for the mistake of a console on their host.
	maxCredit = keysPerBatch
	// creditLife is the time after its last write at which a program loses its credit.
	creditLife = time.Minute

	maxPrograms = 1024
	// maxFound bounds the list of mass deletions. Beyond it, one that is older than relevance leaves, or else the smallest.
	maxFound  = 4
	relevance = time.Hour
)

// Position names a write.
type Position struct {
	Slot uint64
	N    int // counts the commands of the slot from 1
}

// Write describes a client's logged command.
type Write struct {
	Position
	Time    time.Duration // log time
	Date    int64         // ms since the Unix epoch
	User    string        // empty: the default user
	Client  clienttag.Tag
	Command string // only its name
}

// Effect is what a write has done to the keys.
type Effect struct {
	Keys     int64 // deleted minus created, without Flushed
	Bytes    int64 // of the deleted keys
	Elements int64 // of the deleted keys that are large
	Flushed  int64 // keys
	Taken    int64 // elements that have left a queue
	Named    int64 // those of them that the client has removed by their names
	Pushed   bool  // a queue has gained an element, so the created keys are probably jobs
	Trimmed  bool  // elements have been discarded, and not popped
}

// Size is the size of the data.
type Size struct{ Keys, Bytes int64 }

// Deletion is a mass deletion.
type Deletion struct {
	First Position
	Last  Write
	Keys  int64
	// OneConnection means that all writes have the client of the last one, and not only its host and name.
	OneConnection bool
	// LeftOut counts the keys that other connections of the program have deleted meanwhile. If it has any, the mass deletion has
	// only the writes of deleters; see [clienttag.Tag.AsDeleter].
	LeftOut int64
}

// Watch follows the writes of a store. Its zero value is ready.
type Watch struct {
	found []Deletion // the oldest first

	lost      int64         // unpaid deletions minus creations, of all programs
	jobs      int64         // the created keys of jobs in lost that no paid deletion has taken back
	producer  *program      // of the last job
	deletedAt time.Duration // of the last unpaid deletion
	programs  map[string]*program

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
	credit  int64
	run     run

	newcomers newcomers
}

// run is a series of unpaid deletions by one program.
type run struct {
	writes
	deleters         writes // those of connections that only delete
	othersLarge      bool   // another connection has deleted large keys
	begunAt, endedAt time.Duration
	keys             int64    // deleted minus created
	jobs             int64    // see Watch.jobs
	keysBefore       int64    // of the store
	lostBefore       int64    // see Watch.lost
	reported         int64    // the loss at its last report; 0: none
	announced        Position // the first write in its last report
}

// writes sums up some deletions.
type writes struct {
	first           Position // zero: none
	last            Write
	manyConnections bool
	deleted         int64
}

func (s *writes) add(write *Write, keys int64) {
	if s.first == (Position{}) {
		s.first = write.Position
	}
	s.manyConnections = s.manyConnections || s.last.Slot != 0 && !write.Client.SameConnection(s.last.Client)
	client := append(s.last.Client[:0], write.Client...)
	s.last = *write
	s.last.Client = client
	s.deleted += keys
}

// deletion describes the run. If most of it is the work of deleters, the few other deletions are probably rightful, as
// the logouts of an application on the same host are.
func (r *run) deletion() Deletion {
	others := r.deleted - r.deleters.deleted
	if d := &r.deleters; others > 0 && others < d.deleted && others < largeLoss(r.keysBefore) && !r.othersLarge {
		return Deletion{First: d.first, Last: d.last, Keys: d.deleted, OneConnection: !d.manyConnections, LeftOut: others}
	}
	return Deletion{First: r.first, Last: r.last, Keys: r.keys, OneConnection: !r.manyConnections}
}

// Found returns a copy of the recent mass deletions, the oldest first.
func (w *Watch) Found() []Deletion { return slices.Clone(w.found) }

// Forget drops the mass deletions that are undone. It knows them by their first writes.
func (w *Watch) Forget(undone func(first Position) bool) {
	w.found = slices.DeleteFunc(w.found, func(d Deletion) bool { return undone(d.First) })
	for _, p := range w.programs {
		if undone(p.run.announced) {
			p.run = run{}
		}
	}
}

// Needs reports whether [Watch.Record] needs a write with that effect at a log time. Most writes need no description.
func (w *Watch) Needs(e Effect, now time.Duration) bool {
	return e.Keys > 0 || e.Flushed > 0 || e.Taken > 0 || e.Keys < 0 && now-w.deletedAt <= pause
}

// Record counts a write, after which the data has a size. It keeps no reference to the write.
func (w *Watch) Record(write *Write, e Effect, after Size) {
	switch {
	case e.Flushed > 0:
		w.report(Deletion{First: write.Position, Last: *write, Keys: e.Flushed + max(e.Keys, 0), OneConnection: true})
	case e.deletesLargeKeys(after):
		w.continueRun(w.programOf(write), write, e, after)
	case e.Keys > 0:
		p := w.programOf(write)
		paid := p.pay(write, e)
		if paid {
			w.finishJobs(e.Keys)
		} else {
			w.continueRun(p, write, e, after)
		}
	default:
		p := w.programOf(write)
		p.newcomers.meet(write, e.Taken, p.credit)
		p.credit = min(p.credit+e.Taken, maxCredit)
		p.run.keys += e.Keys
		w.lost += e.Keys
		if e.Keys < 0 && e.Pushed {
			w.jobs -= e.Keys
			p.run.jobs -= e.Keys
			w.producer = p
		}
	}
}

// finishJobs follows a paid deletion. The keys of finished jobs, and a queue that is empty again, make up for no loss.
func (w *Watch) finishJobs(keys int64) {
	keys = min(keys, w.jobs)
	w.jobs -= keys
	w.lost += keys
	if keys > 0 { // they were probably those of the last producer
		r := &w.producer.run
		keys = min(keys, r.jobs)
		r.jobs -= keys
		r.keys += keys
	}
}

// largeLoss returns the least number of deleted keys that is large.
func largeLoss(keysBefore int64) int64 { return min(max(keysBefore/share, fewKeys), manyKeys) }

// clearsQueue reports whether a write that has deleted keys has also discarded many jobs, as drain of BullMQ does.
func (e Effect) clearsQueue() bool { return e.Trimmed && e.Taken >= fewKeys || e.Named >= fewKeys }

// deletesLargeKeys reports whether a write has deleted much of the data, whatever the number of its keys. A worker that
// takes the last element does not count. A client that clears a queue may also take its name from a set, as Sidekiq does.
func (e Effect) deletesLargeKeys(after Size) bool {
	byWorker := e.Taken > 0 && e.Elements < fewKeys*e.Taken
	return e.Keys > 0 && !byWorker && e.Bytes >= min(max((after.Bytes+e.Bytes)/share, fewBytes), manyBytes)
}

// pay adds the credit of a write that has deleted keys, and spends credit on them. It returns false if there is too little.
func (p *program) pay(write *Write, e Effect) (paid bool) {
	if e.clearsQueue() {
		return false
	}
	if newcomer := p.newcomers.meet(write, e.Taken, p.credit); newcomer && e.Taken == 0 {
		if covered := p.newcomers.pay(write, e.Keys); !covered {
			return false
		}
	}
	p.credit += e.Taken
	paid = e.Keys <= keysPerJob*p.credit && e.Keys <= max(keysPerJob*e.Taken, keysPerBatch)
	if e.Keys <= keysPerJob {
		p.credit = max(p.credit-1, 0)
	} else {
		p.credit = max(p.credit-e.Keys, 0)
	}
	p.credit = min(p.credit, maxCredit)
	return paid
}

// continueRun adds an unpaid deletion to a run or begins a new one, and reports the run if it is large.
func (w *Watch) continueRun(p *program, write *Write, e Effect, after Size) {
	r, now, keys := &p.run, write.Time, e.Keys
	lead := min(r.keys, w.lost-r.lostBefore)
	madeUp := lead <= 0 && (now-r.begunAt > headStart || lead < -fewKeys || r.first == Position{})
	slow := now-r.endedAt > pause || r.reported == 0 && now-r.begunAt > longestRun
	if madeUp || slow {
		*r = run{begunAt: now, keysBefore: after.Keys + keys, lostBefore: w.lost}
		p.newcomers.prepend(r, write)
	}
	r.add(write, keys)
	if write.Client.IsDeleter() {
		r.deleters.add(write, keys)
	}
	r.keys += keys
	r.endedAt = now
	w.lost += keys
	if now-w.deletedAt > pause {
		w.jobs = 0
	}
	w.deletedAt = now
	loss := min(r.keys, w.lost-r.lostBefore)
	grown := loss > r.reported && (r.reported > 0 || loss >= largeLoss(r.keysBefore))
	if grown || e.deletesLargeKeys(after) {
		r.othersLarge = r.othersLarge || e.deletesLargeKeys(after) && !write.Client.IsDeleter()
		d := r.deletion()
		if r.announced != d.First {
			w.found = slices.DeleteFunc(w.found, func(old Deletion) bool { return old.First == r.announced })
		}
		r.reported = loss
		r.announced = d.First
		w.report(d)
	}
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
		w.found = slices.DeleteFunc(w.found, func(old Deletion) bool { return old.First == least.First })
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
		w.last.credit = 0
		w.last.newcomers.credit = 0
	}
	w.last.wroteAt = write.Time
	return w.last
}

// addProgram adds a program. A full table keeps only the runs that are under way, and none if they are too many.
func (w *Watch) addProgram(key string, now time.Duration) *program {
	if len(w.programs) >= maxPrograms {
		maps.DeleteFunc(w.programs, func(_ string, p *program) bool { return p.run.keys <= keysPerJob || now-p.run.endedAt > pause })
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
