package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/bench/load/loop"
)

func TestCommandLinesOfLoads(t *testing.T) {
	s := settings{Scale: 0.01, Duration: 10e9, Warmup: 2e9}
	require.Equal(t, "--clients 256 --pipeline 1 --reads 1 --duration 10s --warmup 2s", commandLine(workloads[len(workloads)-1].args(s)))
	w := repeat("RPOP", 50, 16, 190_000, "RPOP", "list")
	require.Equal(t, "valkey-benchmark -h 127.0.0.1 -p 1 -c 50 -P 16 -n 1888 -r 1000000 --csv RPOP list",
		commandLine(w.benchmarkLine(s, "127.0.0.1:1")))
	require.Equal(t, 800, w.scaled(settings{Scale: 1e-9}), "a pipeline for each client")
}

func TestEachPipelineWaitsOnceAndWaitsAreNoRequests(t *testing.T) {
	s := settings{Scale: 1}
	w := repeat("RPOP", 50, 16, 1600, "RPOP", "list").on(waitingValkey)
	require.Equal(t, "valkey-benchmark -h 127.0.0.1 -p 1 -c 50 -P 1 -n 1800 -r 1000000 --csv 16 RPOP list ';' WAIT 1 0 ';' WAITAOF 1 1 0",
		commandLine(w.benchmarkLine(s, "127.0.0.1:1")))
	r, err := w.report(`"RPOP","900","0","0","0","0","0","0"`, s)
	require.NoError(t, err)
	require.EqualValues(t, 1600, r.Requests)
	require.InDelta(t, 800, r.Throughput, 1e-9)
	require.InDelta(t, 2, r.Seconds, 1e-9)
}

func TestOutputOfTheBenchmark(t *testing.T) {
	const head = `"test","rps","avg_latency_ms","min_latency_ms","p50_latency_ms","p95_latency_ms","p99_latency_ms","max_latency_ms"` + "\n"
	r, err := parseBenchmark(head+`"EVAL x 0 ["a","b"]","500.00","2.000","0.100","1.500","3.000","4.000","9.000"`, 1000)
	require.NoError(t, err)
	require.Equal(t, loop.Report{
		Requests: 1000, Seconds: 2, Throughput: 500, Latency: loop.Latency{Mean: 2000, P50: 1500, P99: 4000, Max: 9000},
	}, r)

	r, err = parseBenchmark(head+`"GET k","inf","0","0","0","0","0","0"`, 10)
	require.NoError(t, err)
	require.InDelta(t, 0.001, r.Seconds, 1e-9)

	for _, out := range []string{"", head} {
		_, err := parseBenchmark(out, 10)
		require.ErrorContains(t, err, "valkey-benchmark")
	}
}
