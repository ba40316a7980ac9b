package main

import "fmt"

// latency formats seconds in at most six characters. Zero means unknown.
func latency(seconds float64) string {
	switch ms := seconds * 1000; {
	case ms == 0:
		return "-"
	case ms < 9.995:
		return fmt.Sprintf("%.2fms", ms)
	case ms < 999.5:
		return fmt.Sprintf("%.0fms", ms)
	default:
		return fmt.Sprintf("%.1fs", seconds)
	}
}

// rate formats a number of events in a second.
func rate(perSecond float64) string {
	if 0 < perSecond && perSecond < 0.95 {
		return fmt.Sprintf("%.1f", perSecond)
	}
	return fmt.Sprintf("%.0f", perSecond)
}
