package guard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"diskv/datadir"
)

const (
	// scrubInterval is the pause between two scrubs. It leaves half of each day for the scrub itself.
	scrubInterval = 12 * time.Hour
	// scrubRetry is the pause after a scrub without a result.
	scrubRetry = 10 * time.Minute
	// scrubRate is the most bytes that a scrub reads in a second. Beside client requests it is slower still; see package throttle.
	scrubRate = 64 << 20
	// scrubStep is the number of bytes between two pauses.
	scrubStep = 1 << 20
)

// Scrub requests a scrub that begins after this call, and returns its number for [Status.Scrubbed].
func (g *Guard) Scrub() (number uint64, _ error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.status.ScrubbedAt.IsZero() {
		return 0, errors.New("this member has no log or snapshot yet: wait until it has joined its group")
	}
	return g.wantScrub(), nil
}

// Scrubbed reports whether a requested scrub has ended. Without an error the files are sound: a scrub that finds damage
// begins again after the repair.
func (s *Status) Scrubbed(number uint64) (ended bool, _ error) {
	switch {
	case s.RepairError != "":
		return true, fmt.Errorf("a file is damaged (%s), and the repair has failed: %s", s.Finding, s.RepairError)
	case s.Scrubs < number || s.Damaged():
		return false, nil
	case s.ScrubError != "":
		return true, fmt.Errorf("the files cannot be verified: %s", s.ScrubError)
	}
	return true, nil
}

// wantScrub is Scrub for a caller that holds mu.
func (g *Guard) wantScrub() uint64 {
	number := g.status.Scrubs + 1
	if g.status.Scrubbing { // the running one may have passed a file that was damaged since
		number++
	}
	g.wanted = max(g.wanted, number)
	g.wakeScrubber()
	return number
}

func (g *Guard) wakeScrubber() {
	select {
	case g.wake <- struct{}{}:
	default:
	}
}

func (g *Guard) scrubRegularly(ctx context.Context) {
	due := time.NewTimer(g.firstScrub())
	defer due.Stop()
	for ctx.Err() == nil {
		if files := g.beginScrub(); files != nil {
			due.Reset(g.endScrub(ctx, files, g.scrub(ctx, files)))
			continue
		}
		select {
		case <-ctx.Done():
		case <-g.wake:
		case <-due.C:
			due.Reset(scrubInterval)
			_, _ = g.Scrub() // without files there is nothing to verify
		}
	}
}

// scrub reads all files, and waits for the repair of their values. It reads them again if a further verification is requested
// meanwhile, because the repair may depend on that.
func (g *Guard) scrub(ctx context.Context, files Files) error {
	for {
		if err := files.Scrub(g.meter(ctx, files)); err != nil {
			return err
		}
		g.noteVerified(files)
		if err := g.awaitValues(ctx, scrubPatience, g.verificationWaits); !errors.Is(err, errInterrupted) {
			return err
		}
		g.beginVerification()
	}
}

// beginScrub begins a scrub if one is wanted and possible, and returns its files.
func (g *Guard) beginScrub() Files {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := &g.status
	if g.files == nil || s.Scrubs >= g.wanted {
		return nil
	}
	g.verifications.running = g.verifications.requested
	s.Scrubbing = true
	s.ScrubDone = 0
	s.ScrubTotal = g.files.Bytes()
	return g.files
}

var errReplaced = errors.New("a repair replaces the files")

// meter returns a function that counts the reads of a scrub, and keeps them below scrubRate.
func (g *Guard) meter(ctx context.Context, files Files) func(bytes int) error {
	stepBytes, stepBegun := int64(0), time.Now()
	return func(bytes int) error {
		stepBytes += int64(bytes)
		if stepBytes < scrubStep {
			return ctx.Err()
		}
		if g.Files() != files {
			return errReplaced
		}
		g.mu.Lock()
		g.status.ScrubDone = min(g.status.ScrubDone+stepBytes, g.status.ScrubTotal)
		g.mu.Unlock()
		err := sleep(ctx, time.Duration(stepBytes)*time.Second/scrubRate-time.Since(stepBegun))
		stepBytes, stepBegun = 0, time.Now()
		return err
	}
}

// endScrub records the outcome of a scrub, and returns the pause before the next regular one.
func (g *Guard) endScrub(ctx context.Context, files Files, err error) time.Duration {
	if damage := datadir.DamageOf(err); damage != nil {
		g.Report(files, damage)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	s := &g.status
	s.Scrubbing = false
	if g.files != files || ctx.Err() != nil {
		return scrubRetry
	}
	s.Scrubs++
	s.ScrubError = textOf(err)
	if err != nil && s.ValueDamage != "" {
		return scrubInterval // noteValues has logged it, and asks for a scrub after the repair
	}
	if err != nil {
		g.logger.Warn("the scrub cannot verify the files, and a restart may fail for the same cause", "error", err)
		return scrubRetry
	}
	s.ScrubbedAt = time.Now()
	s.ScrubDone = s.ScrubTotal
	s.Unchecked = ""
	g.logger.Info("scrub complete: the files are sound", "bytes", s.ScrubTotal)
	return scrubInterval
}
