package main

import (
	"fmt"
	"time"
)

// The measures of the chart, in pixels.
const (
	chartWidth, panelHeight = 960, 150
	left, right, top, below = 60, 20, 28, 22 // the margins of a panel
)

var colors = []string{"#1f6fb2", "#d9730d"}

// drawChart returns an SVG with a panel for each run of series with one title.
func drawChart(all []series) []byte {
	var panels [][]series
	for i, s := range all {
		if i == 0 || s.title != all[i-1].title {
			panels = append(panels, nil)
		}
		panels[len(panels)-1] = append(panels[len(panels)-1], s)
	}
	svg := fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="12">`+"\n"+
		`<rect width="100%%" height="100%%" fill="white"/>`+"\n", chartWidth, panelHeight*len(panels))
	for i, panel := range panels {
		svg = fmt.Appendf(svg, `<g transform="translate(0 %d)">`+"\n", i*panelHeight)
		svg = append(drawPanel(svg, panel), "</g>\n"...)
	}
	return append(svg, "</svg>\n"...)
}

func drawPanel(svg []byte, panel []series) []byte {
	const width, height = chartWidth - left - right, panelHeight - top - below
	highest, end := 1.0, time.Second
	for _, s := range panel {
		if len(s.values) > 0 {
			highest = max(highest, 1.1*quantile(s.values, 0.98)) // single peaks leave the panel
			end = max(end, s.times[len(s.times)-1])
		}
	}
	text := func(x, y int, attributes string, content any) {
		svg = fmt.Appendf(svg, `<text x="%d" y="%d" %s>%v</text>`+"\n", x, y, attributes, content)
	}
	svg = fmt.Appendf(svg, `<rect x="%d" y="%d" width="%d" height="%d" fill="none" stroke="#bbb"/>`+"\n", left, top, width, height)
	text(left, top-8, `font-weight="bold"`, panel[0].title)
	text(left-6, top+10, `text-anchor="end"`, fmt.Sprintf("%.0f", highest))
	text(left-6, top+height, `text-anchor="end"`, 0)
	text(left+width, top+height+14, `text-anchor="end"`, end.Round(time.Second))
	for k, s := range panel {
		color := colors[k%len(colors)]
		text(left+width-120*(len(panel)-1-k), top-8, `text-anchor="end" fill="`+color+`"`, s.owner)
		svg = fmt.Appendf(svg, `<polyline fill="none" stroke="%s" points="`, color)
		for i, value := range s.values {
			svg = fmt.Appendf(svg, "%.1f,%.1f ", left+width*float64(s.times[i])/float64(end), top+height*(1-min(value/highest, 1)))
		}
		svg = append(svg, "\"/>\n"...)
	}
	return svg
}
