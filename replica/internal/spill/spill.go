// Package spill decides when a member moves values into files.
//
// The machine says how urgent that is, and a worker does the disk work. A [Scheduler] adds what needs a clock or the rest of the
// replica: a spill before each snapshot, a pause after a failure, and the repair of the values that a spill could not read. It
// also counts the released files, which stay on the disk until the next snapshot.
//
// Invariants:
//  1. One spill runs at a time, even across a change of the machine.
//  2. Writes wait only for a spill that runs or has failed. So they get a turn between two spills, even if these free nothing.
package spill

import (
	"time"

	"diskv/internal/state/cold"
	"diskv/replica/internal/fetch"
)

const (
	// rest is the pause between two spills that nobody waits for.
	rest = 10 * time.Millisecond
	// The pause after a failure doubles between these bounds.
	firstPause, longestPause = 250 * time.Millisecond, 8 * time.Second
	// longestRepairPause is longer, because a lost value may stay for weeks, and each attempt walks all keys.
	longestRepairPause = time.Minute
	// hungAfter is the time after which one step of a spill counts as hung.
	hungAfter = 30 * time.Second
	// replayPause is the number of slots for which a replay does not repeat a spill that has not helped.
	replayPause = 64
)

// Scheduler runs the spills of one member. It takes the time from its fetcher.
type Scheduler struct {
	fetcher *fetch.Fetcher
	run     func(cold.Job)
	warn    func(text string, attrs ...any)

	job      *job // nil: none
	Failures int64
	progress
}

// progress is the part of a scheduler that belongs to one machine.
type progress struct {
	machine cold.Machine
	wanted  bool // by a snapshot
	ended   bool // in the last Step
	restEnd time.Duration
	skips   int // slots until a replay spills again

	Err   error // of the last spill
	pause time.Duration

	repairing   bool        // the last spill has left damaged values
	damaged     fetch.Claim // their repairs
	repaired    int64       // the fetcher's total at that time
	repairAt    time.Duration
	repairPause time.Duration

	Garbage         // that the next snapshot would free
	saving  Garbage // that the snapshot under way frees
}

// Garbage describes files that only snapshots still name.
type Garbage struct {
	Released int64 // their size
	Unsound  bool  // one of them is damaged
}

func (g *Garbage) add(more Garbage) {
	g.Released += more.Released
	g.Unsound = g.Unsound || more.Unsound
}

type job struct {
	cold.Spill
	since    time.Duration
	returned bool // from the worker
	orphaned bool // its machine is gone
}

// New returns a scheduler without a machine. [Scheduler.Done] answers each call of run.
func New(f *fetch.Fetcher, run func(cold.Job), warn func(text string, attrs ...any)) *Scheduler {
	return &Scheduler{fetcher: f, run: run, warn: warn}
}

// Use replaces the machine, before the fetcher does. It is nil while the member has no state.
func (s *Scheduler) Use(m cold.Machine) {
	s.fetcher.Release(&s.damaged)
	s.progress = progress{machine: m}
	if s.job != nil {
		s.job.orphaned = true
	}
}

// Done takes a job back. It returns false for the job of somebody else.
func (s *Scheduler) Done(j cold.Job) bool {
	own, ok := j.(*job)
	if ok {
		own.returned = true
	}
	return ok
}

// Due reports whether Step has something to do.
func (s *Scheduler) Due() bool {
	now := s.fetcher.Now
	switch {
	case s.job != nil:
		return s.job.returned
	case s.machine == nil || !s.machine.Active() || s.Err != nil && now < s.restEnd:
		return false
	case s.wanted:
		return true
	case now < s.restEnd:
		return false
	}
	return s.Err != nil || s.machine.Pressure() != cold.Calm || s.repairDue()
}

// repairDue reports whether another spill may free a damaged file.
func (s *Scheduler) repairDue() bool {
	return s.repairing && s.damaged.Ready() && (s.fetcher.Repaired > s.repaired || s.fetcher.Now >= s.repairAt)
}

// Step begins or continues a spill, if that is due. The machine must be between two slots.
func (s *Scheduler) Step() {
	s.ended = false
	if s.damaged.Bytes() > 0 && !s.machine.Active() { // no further spill would release them
		s.fetcher.Release(&s.damaged)
	}
	switch {
	case !s.Due():
	case s.job == nil:
		s.begin()
	default:
		s.adopt()
	}
}

func (s *Scheduler) begin() {
	spill := s.machine.Spill()
	if spill == nil {
		s.end(cold.Result{})
		return
	}
	s.work(&job{Spill: spill})
}

func (s *Scheduler) work(j *job) {
	j.since = s.fetcher.Now
	j.returned = false
	s.job = j
	s.run(j)
}

func (s *Scheduler) adopt() {
	j := s.job
	if done := j.Adopt(); !done {
		s.work(j)
		return
	}
	s.job = nil
	if j.orphaned {
		return
	}
	s.end(j.Result())
	if s.Err == nil && s.machine.Pressure() == cold.Full {
		s.restEnd = 0
	}
}

func (s *Scheduler) end(r cold.Result) {
	now := s.fetcher.Now
	s.wanted = false
	s.ended = true
	s.count(r)
	if r.Err != nil {
		s.pause = min(max(2*s.pause, firstPause), longestPause)
		s.restEnd = now + s.pause
		return
	}
	s.pause = 0
	s.restEnd = now + rest

	if !s.repairing || s.fetcher.Repaired > s.repaired {
		s.repairPause = 0
	}
	s.repairPause = min(max(2*s.repairPause, firstPause), longestRepairPause)
	s.repairAt = now + s.repairPause
	s.repairing = len(r.Damaged) > 0
	s.repaired = s.fetcher.Repaired
	s.fetcher.Release(&s.damaged)
	s.fetcher.Add(&s.damaged, fetch.First(r.Damaged, fetch.Window)...)
}

func (s *Scheduler) count(r cold.Result) {
	s.add(Garbage{r.Released, r.ReleasedDamaged})
	s.Err = r.Err
	if r.Err != nil {
		s.Failures++
		s.warn("values could not be moved to disk, and writes wait when memory is full: check the disk and its free space", "error", r.Err.Error())
	}
}

// Replayed follows each slot of a replay, and spills on the caller's goroutine if memory is full. All other reasons wait
// for the start.
func (s *Scheduler) Replayed() {
	s.skips--
	if s.skips > 0 || s.machine.Pressure() != cold.Full {
		return
	}
	r := cold.SpillNow(s.machine)
	s.count(r)
	s.repairing = len(r.Damaged) > 0
	if s.machine.Pressure() == cold.Full {
		s.skips = replayPause
	}
}

// PrepareSnapshot asks for a spill, so that a snapshot has few values. It returns true once the snapshot may begin. A snapshot
// does not wait for a disk that fails, because only it can shorten the log.
func (s *Scheduler) PrepareSnapshot() bool {
	s.wanted = s.machine != nil && s.machine.Active() && !s.ended && s.Err == nil
	return !s.wanted
}

// Request asks for a spill, unless one is under way or the disk fails.
func (s *Scheduler) Request() { s.wanted = s.wanted || s.job == nil && s.Err == nil }

// SnapshotBegun forgets the released files, which that snapshot does not name.
func (s *Scheduler) SnapshotBegun() {
	s.saving = s.Garbage
	s.Garbage = Garbage{}
}

// SnapshotEnded counts them again after a failure.
func (s *Scheduler) SnapshotEnded(saved bool) {
	if !saved {
		s.add(s.saving)
	}
	s.saving = Garbage{}
}

// Ended reports whether the last Step has ended a spill.
func (s *Scheduler) Ended() bool { return s.ended }

// HoldsWrites reports whether further writes must wait for memory.
func (s *Scheduler) HoldsWrites() bool {
	return (s.job != nil || s.Err != nil) && s.machine != nil && s.machine.Pressure() == cold.Full
}

// Stuck reports whether writes wait for a spill that has failed or hangs.
func (s *Scheduler) Stuck() bool {
	return s.HoldsWrites() && (s.Err != nil || !s.job.returned && s.fetcher.Now >= s.job.since+hungAfter)
}
