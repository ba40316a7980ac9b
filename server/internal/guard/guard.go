// Package guard decides when a running member checks its files, and keeps the findings.
//
// A member that learns of damage at its next start has lost its good copy, the one in memory. So the guard looks for
// missing, replaced and shortened files each second, and verifies all checksums twice a day, as ZFS and
// TigerBeetle scrub theirs. It uses two goroutines of its own, so that a slow disk delays neither a write nor a heartbeat, and
// a long scrub no check. The member repairs what the guard finds, and then gives it the new files.
package guard

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"diskv/datadir"
	"diskv/internal/sys/iolock"
)

const (
	// closedInterval is the time between two checks of the closed segments.
	closedInterval = 30 * time.Second
	// repeatInterval is the time after which a lasting failure is logged again.
	repeatInterval = time.Minute
	// pollInterval is the time between two looks at a repair or a scrub that somebody waits for.
	pollInterval = 5 * time.Millisecond
)

// Files has the methods of [datadir.Watch].
type Files interface {
	Check(closedSegments bool) (touched bool, err error)
	Scrub(read func(bytes int) error) error
	Bytes() int64
	Values() (bytes int64, damage error)
	Foreign() []string
}

// Status describes the files of a member. Counts begin with the process.
type Status struct {
	Findings, Repairs uint64
	Finding           string // the last one: a path and its damage
	FoundAt           time.Time
	RepairError       string // of the last attempt, while the files are damaged
	FailedRepairs     uint64 // attempts
	Unchecked         string // the error that has kept the last check from a result
	Foreign           []string
	// ValueDamage describes a damaged value file until the member has replaced it. Only then do Findings and Repairs count
	// it, because the member keeps its vote.
	ValueDamage string

	Scrubs     uint64    // that have ended, with or without ScrubError
	ScrubError string    // has kept the last scrub from a result
	ScrubbedAt time.Time // end of the last complete scrub, or else of the start, which verifies the same files
	Scrubbing  bool
	// ScrubDone and ScrubTotal are the bytes of the running scrub, or of the last one.
	ScrubDone, ScrubTotal int64
}

// Damaged reports whether a finding waits for its repair.
func (s *Status) Damaged() bool { return s.Findings > s.Repairs }

// Guard is safe for concurrent use.
type Guard struct {
	logger *slog.Logger
	held   func() bool
	repair func(*datadir.Damage)

	checking iolock.Mutex  // held during Files.Check
	wake     chan struct{} // tells the scrubber of a change; capacity 1

	mu       sync.Mutex
	files    Files // nil while the member has none, or they are damaged
	status   Status
	wanted   uint64    // the scrubber works until Status.Scrubs has this value
	touched  uint64    // the same for the scrub of a touched snapshot, which a stop waits for
	loggedAt time.Time // of the last failed repair in the log

	verifications verifications
}

// New returns a guard without files. held reports whether the member still has its directory; without that
// nothing is repaired. repair begins a repair, which ends with [Guard.Watch].
func New(logger *slog.Logger, held func() bool, repair func(*datadir.Damage)) *Guard {
	return &Guard{logger: logger, held: held, repair: repair, wake: make(chan struct{}, 1)}
}

// Watch takes files that the member has just verified or written.
func (g *Guard) Watch(files Files) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := &g.status
	if s.Damaged() {
		g.logger.Warn("the files are repaired from memory, and nothing is lost: find out what has damaged them",
			"took", time.Since(s.FoundAt).Round(time.Millisecond))
	} else {
		s.ScrubbedAt = time.Now()
	}
	s.Repairs = s.Findings
	s.RepairError = ""
	g.files = files
	g.wakeScrubber()
}

// RepairFailed records a failed attempt. The member goes on trying.
func (g *Guard) RepairFailed(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.status.RepairError == "" || time.Since(g.loggedAt) >= repeatInterval {
		g.loggedAt = time.Now()
		g.logger.Error("the files cannot be repaired, and this member keeps trying: do not stop it;"+
			" fix the cause, or save its data with diskvctl backup", "error", err)
	}
	g.status.RepairError = err.Error()
	g.status.FailedRepairs++
}

// Status returns the present state.
func (g *Guard) Status() Status {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.status
}

// Files returns the sound files, or nil.
func (g *Guard) Files() Files {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.files
}

// Report begins the repair of damaged files, unless that has happened before.
func (g *Guard) Report(files Files, damage *datadir.Damage) {
	if !g.held() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if files == nil || files != g.files {
		return
	}
	g.files = nil
	g.status.Findings++
	g.status.Finding = damage.Error()
	g.status.FoundAt = time.Now()
	g.repair(damage)
	g.logger.Error("a file is damaged: this member repairs it from memory; do not stop it meanwhile",
		"file", damage.File, "reason", damage.Reason)
}

// Run checks and scrubs until ctx ends. tick returns a channel that delivers within a second.
func (g *Guard) Run(ctx context.Context, tick func() <-chan time.Time) {
	var scrubbing sync.WaitGroup
	defer scrubbing.Wait()
	scrubbing.Go(func() { g.scrubRegularly(ctx) })
	g.noteForeign()
	closedAt := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick():
		}
		closedDue := time.Since(closedAt) >= closedInterval
		g.check(closedDue)
		g.noteValues()
		if closedDue {
			closedAt = time.Now()
			g.noteForeign()
		}
	}
}

func (g *Guard) check(closedSegments bool) {
	g.checking.Lock()
	defer g.checking.Unlock()
	files := g.Files()
	if files == nil {
		return
	}
	touched, err := files.Check(closedSegments)
	if damage := datadir.DamageOf(err); damage != nil {
		g.Report(files, damage)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if touched {
		g.touched = g.wantScrub()
	}
	if err != nil && g.status.Unchecked == "" {
		g.logger.Warn("a file cannot be checked, and a restart may fail for the same cause", "error", err)
	}
	if err != nil || closedSegments {
		g.status.Unchecked = textOf(err)
	}
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// noteForeign warns once of each foreign file.
func (g *Guard) noteForeign() {
	files := g.Files()
	if files == nil {
		return
	}
	paths := files.Foreign()
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, path := range paths {
		if !slices.Contains(g.status.Foreign, path) {
			g.logger.Warn("a foreign file lies in the log: diskv neither reads nor deletes it; move it out of the data directory", "file", path)
		}
	}
	g.status.Foreign = paths
}

// Secure checks all files before a stop, and waits for their repair. It gives up when one more attempt has failed.
func (g *Guard) Secure(ctx context.Context) error {
	failed := g.Status().FailedRepairs
	g.check(true)
	g.mu.Lock()
	scrub := g.touched
	g.mu.Unlock()
	for {
		switch s := g.Status(); {
		case !s.Damaged() && s.Scrubs >= scrub:
			_ = g.awaitValues(ctx, stopPatience, nil) // a restart loses nothing more
			return nil
		case s.Damaged() && s.FailedRepairs > failed:
			return fmt.Errorf("this member stops with damaged files (%s), because their repair has failed: %s;"+
				" see docs/troubleshooting.md#a-lost-disk", s.Finding, s.RepairError)
		}
		if err := sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}
