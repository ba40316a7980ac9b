package guard

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// The memory has no copy of a value file, so its wrong bytes begin no healing. The replica moves the intact values out, and
// gets the others from its peers. The guard only reports that, and waits for it.

const (
	// valuesScrubDelay is the time from a start to the first scrub of value files, which the start has not read.
	valuesScrubDelay = time.Hour
	// A scrub and a stop wait for a repair until its finding has these ages.
	scrubPatience = 30 * time.Second
	stopPatience  = 5 * time.Second
	// valuesPoll is the time between two looks at such a repair.
	valuesPoll = 100 * time.Millisecond
)

// firstScrub returns the time until the first regular scrub.
func (g *Guard) firstScrub() time.Duration {
	if files := g.Files(); files != nil {
		if bytes, _ := files.Values(); bytes > 0 {
			return valuesScrubDelay
		}
	}
	return scrubInterval
}

// noteValues records the beginning and the end of damage in the value files.
func (g *Guard) noteValues() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.files == nil {
		return
	}
	_, damage := g.files.Values()
	s := &g.status
	switch {
	case damage != nil && s.ValueDamage == "":
		s.Finding = damage.Error()
		s.FoundAt = time.Now()
		g.logger.Error("a value file is damaged: this member moves its values to a new file", "reason", damage)
	case damage == nil && s.ValueDamage != "":
		s.Findings++
		s.Repairs++
		g.logger.Warn("the damaged value files are replaced: find out what has damaged them")
		if s.ScrubError != "" {
			g.wantScrub()
		}
	}
	s.ValueDamage = textOf(damage)
}

var errInterrupted = errors.New("other work comes first")

// awaitValues waits until no value file is damaged, or returns the damage that is older than patience. interrupts may be nil.
func (g *Guard) awaitValues(ctx context.Context, patience time.Duration, interrupts func() bool) error {
	for {
		g.noteValues()
		switch s := g.Status(); {
		case s.ValueDamage == "":
			return nil
		case time.Since(s.FoundAt) >= patience:
			return fmt.Errorf("%s; it is not repaired yet: diskvctl status lists the keys that no member has intact: SET or DEL them, unless one is a long list", s.ValueDamage)
		case interrupts != nil && interrupts():
			return errInterrupted
		}
		if err := sleep(ctx, valuesPoll); err != nil {
			return err
		}
	}
}
