package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"diskv/internal/bytesize"
)

const (
	// A terminal shows a progress bar for work that takes longer than progressAfter.
	progressAfter = time.Second
	progressEvery = 100 * time.Millisecond
	// Other streams get a line at this interval.
	progressLineEvery = 20 * time.Second
)

// Progress returns a function that shows progress on standard error, and one that removes
// the progress bar. A negative total is unknown.
func (p *Program) Progress() (draw func(done, total int64), remove func()) {
	return p.progress("read", bytesize.Format)
}

// CountProgress is Progress for things other than bytes.
func (p *Program) CountProgress(noun string) (draw func(done, total int64), remove func()) {
	return p.progress("read", func(n int64) string { return Count(int(n), noun) })
}

// WriteProgress is CountProgress for things that a program writes.
func (p *Program) WriteProgress(noun string) (draw func(done, total int64), remove func()) {
	return p.progress("wrote", func(n int64) string { return Count(int(n), noun) })
}

func (p *Program) progress(verb string, amount func(int64) string) (draw func(done, total int64), remove func()) {
	return p.show(&bar{verb: verb, amount: amount})
}

// TimedProgress is CountProgress with the remaining time, for work that has one total and begins now.
func (p *Program) TimedProgress(noun string) (draw func(done, total int64), remove func()) {
	return p.show(&bar{verb: "read", amount: func(n int64) string { return Count(int(n), noun) }, timed: true})
}

func (p *Program) show(b *bar) (draw func(done, total int64), remove func()) {
	b.out = p.Err
	b.begun = time.Now()
	width, ok := TerminalWidth(p.Err)
	if !ok {
		return b.line, func() {}
	}
	if b.timed {
		width -= len(", about 10h10m10s left")
	}
	b.width = min(max(width-32, 10), 60)
	return b.draw, b.remove
}

type bar struct {
	out    io.Writer
	verb   string
	amount func(int64) string
	width  int
	timed  bool // it shows the remaining time
	begun  time.Time
	drawn  time.Time
}

func (b *bar) draw(done, total int64) {
	now := time.Now()
	if now.Sub(b.begun) < progressAfter || now.Sub(b.drawn) < progressEvery || total == 0 {
		return
	}
	b.drawn = now
	if total < 0 {
		_, _ = fmt.Fprintf(b.out, "\r%s %s\x1b[K", b.verb, b.amount(done))
		return
	}
	done = min(done, total)
	full := int(int64(b.width) * done / total)
	_, _ = fmt.Fprintf(b.out, "\r[%s%s] %3d%% of %s%s", strings.Repeat("#", full), strings.Repeat(".", b.width-full), 100*done/total, b.amount(total), b.remaining(done, total))
	if b.timed {
		_, _ = fmt.Fprint(b.out, "\x1b[K")
	}
}

func (b *bar) line(done, total int64) {
	if time.Since(cmp.Or(b.drawn, b.begun)) < progressLineEvery || total == 0 {
		return
	}
	b.drawn = time.Now()
	if total < 0 {
		_, _ = fmt.Fprintf(b.out, "%s %s\n", b.verb, b.amount(done))
		return
	}
	_, _ = fmt.Fprintf(b.out, "%s %d%% of %s%s\n", b.verb, 100*min(done, total)/total, b.amount(total), b.remaining(done, total))
}

// remaining estimates the time that is left, if the bar shows that.
func (b *bar) remaining(done, total int64) string {
	if !b.timed || done <= 0 || done >= total {
		return ""
	}
	left := time.Duration(float64(time.Since(b.begun)) * float64(total-done) / float64(done))
	return fmt.Sprintf(", about %v left", left.Round(time.Second))
}

func (b *bar) remove() {
	if !b.drawn.IsZero() {
		_, _ = fmt.Fprint(b.out, "\r\x1b[K")
	}
}
