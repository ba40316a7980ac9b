package main

import (
	"cmp"
	"fmt"
	"html"
	"strings"
)

// The sizes of the chart, in pixels.
const (
	chartWidth = 760
	barsFrom   = 180 // start of the bars
	barsMost   = 510 // length of the longest bar
	barHeight  = 11
	barStep    = 13
	loadGap    = 6
	legendStep = 18
)

// barColors has a color for each kind of Valkey.
var barColors = map[string]string{waitingValkey: "#2f74b0", valkey: "#b5d3ec"}

// chart returns an SVG with a bar for each load and each kind of Valkey. A bar shows diskv's throughput as a
// multiple of Valkey's, and a line over it the range of the rounds.
func (n *numbers) chart() []byte {
	r := cmp.Or(n.Valkey, &results{})
	peers, loads, longest := r.valkeys(), r.beside(valkey), 1.0
	var b strings.Builder
	y := 12
	for _, peer := range peers {
		for _, w := range loads {
			longest = max(longest, r.compared(w.title, peer).ratio.High)
		}
		fmt.Fprintf(&b, `<rect x="%d" y="%d" width="24" height="%d" fill="%s"/>`+"\n", barsFrom, y, barHeight, barColors[peer])
		fmt.Fprintf(&b, `<text x="%d" y="%d">diskv's throughput, as a multiple of that of %s</text>`+"\n", barsFrom+32, y+barHeight-1, peer)
		y += legendStep
	}
	at := func(x float64) float64 { return barsFrom + barsMost*x/longest }
	y += legendStep
	fmt.Fprintf(&b, `<text x="%.1f" y="%d" class="peer">equal</text>`+"\n", at(1), y-8)
	top := y - 4
	for _, w := range loads {
		fmt.Fprintf(&b, `<text x="%d" y="%d" class="name">%s</text>`+"\n", barsFrom-8, y+len(peers)*barStep/2+3, html.EscapeString(w.title))
		for _, peer := range peers {
			s := r.compared(w.title, peer).ratio
			fmt.Fprintf(&b, `<rect x="%d" y="%d" width="%.1f" height="%d" fill="%s"/>`+"\n", barsFrom, y, at(s.Median)-barsFrom, barHeight, barColors[peer])
			fmt.Fprintf(&b, `<path d="M%.1f %dv6m0 -3H%.1fm0 -3v6" class="spread"/>`+"\n", at(s.Low), y+barHeight/2-3, at(s.High))
			fmt.Fprintf(&b, `<text x="%d" y="%d" class="name">%s</text>`+"\n", chartWidth-12, y+barHeight-1, s.times())
			y += barStep
		}
		y += loadGap
	}
	fmt.Fprintf(&b, `<path d="M%.1f %dV%d" class="par"/>`+"\n", at(1), top, y)
	y += loadGap
	head := fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %d %d" role="img" aria-label="diskv beside Valkey">
<style>text{font:12px sans-serif;fill:#222}.peer{text-anchor:middle;fill:#666}.name{text-anchor:end}.spread{stroke:#222;fill:none}.par{stroke:#666;stroke-dasharray:4}</style>
<rect width="100%%" height="100%%" fill="#fff"/>
`, chartWidth, y, chartWidth, y)
	return []byte(head + b.String() + "</svg>\n")
}
