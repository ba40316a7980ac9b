package transfer

import "time"

// pace spaces the reads or the writes of copies. They obey [Facts.Limit], and give way to requests.
//
// Beside requests, a step gets a multiple of the time that it takes at best. A rest in proportion to its actual time would slow a copy
// twice, because a busy machine makes each step longer too. So a copy keeps a share of its full speed, and under
// a load that has taken the rest already, it does not wait at all.
// The best time is often that of the page cache, so a copy can still keep a slow disk busy.
type pace struct {
	readyAt time.Duration

	bytes int64         // of the present span
	took  time.Duration // by its steps
	best  time.Duration // for spanBytes; 0: not known
}

const (
	// slowdown is that multiple.
	slowdown = 3
	// spanBytes is the amount over which the speed is measured. Single steps may only reach a buffer.
	spanBytes = 8 << 20
	// slack is the delay of a step that later ones may make up for.
	slack = 2 * time.Millisecond
	// stepsPerSecond divides a low limit, so that the other end sees progress.
	stepsPerSecond = 8
	// leastStep holds the magic at the start of a copy.
	leastStep = 64
)

// step returns how many of some bytes the next step may have under a cap.
func step(limit int64, bytes int) int {
	if limit == 0 {
		return bytes
	}
	return int(min(int64(bytes), max(limit/stepsPerSecond, leastStep)))
}

func (p *pace) ready(now time.Duration) bool { return now >= p.readyAt }

// charge counts a step that has just ended.
func (p *pace) charge(f *Facts, limit int64, began time.Duration, bytes int) {
	var cost time.Duration
	if limit > 0 {
		cost = time.Duration(bytes) * time.Second / time.Duration(limit)
	}
	if f.Busy {
		cost = max(cost, slowdown*p.best*time.Duration(bytes)/spanBytes)
	}
	p.readyAt = max(p.readyAt, began-slack) + min(cost, ResendAfter)
}

// measure learns the best speed from a step.
func (p *pace) measure(took time.Duration, bytes int) {
	p.took += took
	p.bytes += int64(bytes)
	if p.bytes < spanBytes {
		return
	}
	span := p.took * spanBytes / time.Duration(p.bytes)
	if p.best == 0 || span < p.best {
		p.best = span
	}
	p.took, p.bytes = 0, 0
}
