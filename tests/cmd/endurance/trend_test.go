package main

import (
	"encoding/xml"
	"io"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

// sampled returns a series with the value of a function of the seconds.
func sampled(s series, elapsed time.Duration, value func(seconds float64) float64) series {
	for at := time.Second; at < elapsed; at += max(elapsed/2000, time.Second) {
		s.add(at, value(at.Seconds()))
	}
	return s
}

func TestOnlyALastingRiseIsATrend(t *testing.T) {
	const short, long = 3 * time.Minute, 2 * time.Hour
	garbage := func(s float64) float64 { return 60 + 40*math.Mod(s*math.Phi, 1) } // evenly spread in each window
	for name, c := range map[string]struct {
		elapsed time.Duration
		value   func(float64) float64
		want    string
	}{
		"garbage":                 {long, garbage, steady},
		"a slow leak":             {long, func(s float64) float64 { return garbage(s) + s/360 }, rising},
		"a fast leak":             {short, func(s float64) float64 { return garbage(s) + s/2 }, rising},
		"a table that fills":      {long, func(s float64) float64 { return garbage(s) + min(s/10, 100) }, steady},
		"one step":                {long, func(s float64) float64 { return 60 + 50*math.Floor(s/5000) }, steady},
		"a part of a slow cycle":  {short, func(s float64) float64 { return garbage(s) + s/6 }, steady},
		"a sawtooth":              {long, func(s float64) float64 { return math.Mod(s, 300) }, steady},
		"a run of only a warm-up": {90 * time.Second, func(s float64) float64 { return s }, tooShort},
	} {
		s := sampled(gauges[0].series, c.elapsed, c.value)
		_, verdict := s.judge(series{}, c.elapsed)
		require.Equal(t, c.want, verdict, name)
		require.Equal(t, c.want == rising, report(io.Discard, []series{s}, series{}, c.elapsed) != nil, name)
	}
}

func TestLatencyRisesOnlyOnASteadyMachine(t *testing.T) {
	const elapsed = time.Hour
	slower := func(s float64) float64 { return 1 + s/200 }
	latency := sampled(series{slack: 1, share: 1, timed: true}, elapsed, slower)
	_, verdict := latency.judge(sampled(series{}, elapsed, func(float64) float64 { return 1 }), elapsed)
	require.Equal(t, rising, verdict)
	_, verdict = latency.judge(sampled(series{}, elapsed, slower), elapsed)
	require.Equal(t, slowerMachine, verdict)
}

func TestTheLedgerNoticesALostWrite(t *testing.T) {
	var l ledger
	require.NoError(t, l.check(0, resp.Value{Kind: resp.KindNull}))
	l.acknowledged[0] = 1025
	require.NoError(t, l.check(0, resp.Value{Str: []byte("2049")}))
	require.ErrorIs(t, l.check(0, resp.Value{Str: []byte("1")}), errViolation)
	require.ErrorIs(t, l.check(0, resp.Value{Kind: resp.KindNull}), errViolation)
}

func TestTheChartHasAPanelForEachQuantity(t *testing.T) {
	heap := sampled(gauges[0].series, time.Minute, math.Sqrt)
	var chart struct {
		Panels []struct {
			Lines []struct{} `xml:"polyline"`
		} `xml:"g"`
	}
	require.NoError(t, xml.Unmarshal(drawChart([]series{heap, heap, {title: "empty"}}), &chart))
	require.Len(t, chart.Panels, 2)
	require.Len(t, chart.Panels[0].Lines, 2)
}
