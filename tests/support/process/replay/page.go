package replay

import (
	"cmp"
	"fmt"
	"html"
	"slices"
	"strings"
	"time"
)

// legend has the name and the colour of each layer.
var legend = []struct{ name, color string }{
	processLayer: {"process", "#c0392b"},
	networkLayer: {"network", "#1f618d"},
	dataLayer:    {"lost or damaged data", "#8e44ad"},
	deviceLayer:  {"power or disk", "#b9770e"},
	membersLayer: {"members or leader", "#117a65"},
}

// The sizes of the timeline, in pixels.
const (
	plotWidth   = 940
	labelWidth  = 120
	rowHeight   = 22
	curveHeight = 90
)

const pageHead = `<!DOCTYPE html>
<html lang="en"><meta charset="utf-8"><title>crashreplay: %s, seed %d</title>
<style>
body { font: 14px/1.4 system-ui, sans-serif; color: #222; max-width: 1140px; margin: 24px auto; padding: 0 16px }
h1 { font-size: 20px; padding: 10px 14px; border-radius: 6px; color: #fff; background: %s }
pre { background: #f6f6f6; padding: 10px; overflow: auto }
svg text { font: 11px system-ui, sans-serif; fill: #555 }
</style>
<h1>%s</h1>
`

// page returns the timeline and the report as a self-contained HTML page.
func (r *Result) page() string {
	var page strings.Builder
	p := func(format string, args ...any) { fmt.Fprintf(&page, format, args...) }
	_, text, _ := strings.Cut(r.String(), "\n\n")
	color := "#1e8449"
	if r.Violation != nil {
		color, text = "#b03a2e", text+"\n"+r.Violation.Details()
	}
	p(pageHead, r.Scenario, r.Seed, color, html.EscapeString(r.verdict()))
	r.printTimeline(p)
	p("<p>Point at a fault for its details.")
	for _, l := range legend {
		p(` &emsp;<span style="color:%s">■</span> %s`, l.color, l.name)
	}
	p("</p>\n<pre>%s</pre>\n</html>\n", html.EscapeString(text))
	return page.String()
}

// printTimeline draws the replies in each second, and below them the faults of each member.
func (r *Result) printTimeline(p printer) {
	total := r.Took.Truncate(time.Second) + time.Second
	x := func(d time.Duration) float64 { return labelWidth + plotWidth*float64(d)/float64(total) }
	row := func(i int) int { return curveHeight + 10 + i*rowHeight }
	label := func(x float64, y int, text any) { p(`<text x="%.1f" y="%d">%v</text>`+"\n", x, y+12, text) }
	bar := func(from, to time.Duration, y, height int, color, title string) {
		p(`<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="%s"><title>%s</title></rect>`+"\n",
			x(from), y, max(1, x(to)-x(from)-1), height, color, html.EscapeString(title))
	}
	p(`<svg viewBox="0 0 %.0f %d" role="img" aria-label="replies and faults over time">`, x(total)+40, row(len(r.names)+1))
	peak := slices.Max(append([]int{1}, r.tally.perSecond...))
	label(0, 0, fmt.Sprint(peak, " replies/s"))
	for i, n := range r.tally.perSecond {
		from, height := time.Duration(i)*time.Second, n*curveHeight/peak
		bar(from, from+time.Second, curveHeight-height, height, "#82d9a5", fmt.Sprint(n, " replies"))
	}
	for _, g := range r.tally.gaps {
		bar(g.from, g.from+g.length, 0, curveHeight, "#e74c3c60", "no reply for "+r.describeGap(g))
	}
	for i, name := range r.names {
		label(0, row(i), name)
	}
	for _, f := range r.Faults {
		end := cmp.Or(f.To, r.Took)
		title := fmt.Sprintf("%d %s, %v to %v\n%s", f.N, f.Kind, ms(f.From), ms(end), strings.Join(f.Details, "\n"))
		for _, m := range f.Members {
			bar(f.From, end, row(f.Group*r.Members+m), rowHeight-6, legend[Kinds[f.Kind].layer].color, title)
		}
	}
	for d := time.Duration(0); d <= total; d += max(time.Second, (total / 12).Round(time.Second)) {
		label(x(d), row(len(r.names)), d)
	}
	p("</svg>\n")
}
