package main

import (
	"fmt"
	"html"
	"strings"
)

// The sizes of the chart, in pixels.
const (
	chartWidth = 760
	barsFrom   = 180 // start of the bars
	barsMost   = 510 // length of the longest bar
	barHeight  = 16
	barStep    = 21
	panelHead  = 44 // height of the title and the peer's label
	panelGap   = 16
)

// chart returns an SVG with a panel for each peer. A bar shows diskv's rate under one load as a
// multiple of the peer's, and a line over it the range of the rounds.
func (n *numbers) chart() []byte {
	var b strings.Builder
	y := 12
	for _, peer := range []string{valkey, etcd} {
		r := map[string]*results{valkey: n.Valkey, etcd: n.Etcd}[peer]
		if r == nil {
			continue
		}
		loads, longest := r.beside(peer), 1.0
		for _, w := range loads {
			longest = max(longest, r.ratio(w.title, peer, throughput).High)
		}
		at := func(x float64) float64 { return barsFrom + barsMost*x/longest }
		fmt.Fprintf(&b, `<text x="12" y="%d" class="title">Requests a second of diskv, as a multiple of those of %s</text>`+"\n", y+16, peer)
		y += panelHead
		fmt.Fprintf(&b, `<text x="%.1f" y="%d" class="peer">%s</text>`+"\n", at(1), y-8, peer)
		fmt.Fprintf(&b, `<path d="M%.1f %dv%d" class="par"/>`+"\n", at(1), y-4, len(loads)*barStep+4)
		for _, w := range loads {
			s, middle := r.ratio(w.title, peer, throughput), y+barHeight/2
			fmt.Fprintf(&b, `<text x="%d" y="%d" class="name">%s</text>`+"\n", barsFrom-8, middle+4, html.EscapeString(w.title))
			fmt.Fprintf(&b, `<rect x="%d" y="%d" width="%.1f" height="%d" class="bar"/>`+"\n", barsFrom, y, at(s.Median)-barsFrom, barHeight)
			fmt.Fprintf(&b, `<path d="M%.1f %dv8m0 -4H%.1fm0 -4v8" class="spread"/>`+"\n", at(s.Low), middle-4, at(s.High))
			fmt.Fprintf(&b, `<text x="%d" y="%d" class="name">%s</text>`+"\n", chartWidth-12, middle+4, s.times())
			y += barStep
		}
		y += panelGap
	}
	head := fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %d %d" role="img" aria-label="diskv beside Valkey and etcd">
<style>text{font:13px sans-serif;fill:#222}.title{font-weight:bold}.peer{text-anchor:middle;fill:#666}.name{text-anchor:end}.bar{fill:#6aa7d8}.spread{stroke:#222;fill:none}.par{stroke:#666;stroke-dasharray:4}</style>
<rect width="100%%" height="100%%" fill="#fff"/>
`, chartWidth, y, chartWidth, y)
	return []byte(head + b.String() + "</svg>\n")
}
