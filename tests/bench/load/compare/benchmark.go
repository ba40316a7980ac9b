package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"diskv/tests/bench/load/loop"
)

// scaled returns the number of requests, in whole pipelines and with one for each client.
func (w workload) scaled(s settings) int {
	return max(int(float64(w.requests)*s.Scale)/w.pipeline, w.clients) * w.pipeline
}

// commands returns the number of commands that valkey-benchmark sends and counts. It includes the waits.
func (w workload) commands(s settings) int {
	if w.waits {
		return w.scaled(s) / w.pipeline * (w.pipeline + len(durableWaits))
	}
	return w.scaled(s)
}

// benchmarkLine returns the command line of valkey-benchmark for a server.
func (w workload) benchmarkLine(s settings, addr string) []string {
	host, port, _ := net.SplitHostPort(addr)
	repeats, sequence := w.pipeline, w.command
	if w.waits { // one sequence is the whole pipeline
		repeats, sequence = 1, slices.Concat([]string{strconv.Itoa(w.pipeline)}, w.command)
		for _, wait := range durableWaits {
			sequence = slices.Concat(sequence, []string{";"}, wait)
		}
	}
	return slices.Concat([]string{
		"valkey-benchmark", "-h", host, "-p", port, "-c", strconv.Itoa(w.clients), "-P", strconv.Itoa(repeats),
		"-n", strconv.Itoa(w.commands(s)), "-r", strconv.Itoa(randomRange), "--csv",
	}, sequence)
}

// benchmark runs valkey-benchmark, which fails at the first error reply.
func (b *bench) benchmark(ctx context.Context, w workload, addr string) (loop.Report, error) {
	out, err := output(ctx, b.dir, w.benchmarkLine(b.settings, addr)...)
	if err != nil {
		return loop.Report{}, err
	}
	return w.report(out, b.settings)
}

// report returns the results in the output of valkey-benchmark. A wait is no request.
func (w workload) report(out string, s settings) (loop.Report, error) {
	r, err := parseBenchmark(out, w.commands(s))
	r.Requests = int64(w.scaled(s))
	r.Throughput *= float64(w.scaled(s)) / float64(w.commands(s))
	return r, err
}

// parseBenchmark reads the last line of valkey-benchmark's table. Its first column repeats the
// command without escaping quotes, so the numbers count from the end.
func parseBenchmark(out string, requests int) (loop.Report, error) {
	r := loop.Report{Requests: int64(requests)}
	columns := []*float64{&r.Throughput, &r.Latency.Mean, new(float64), &r.Latency.P50, new(float64), &r.Latency.P99, &r.Latency.Max}
	fields := strings.Split(strings.TrimSuffix(out, `"`), `","`)
	if len(fields) <= len(columns) {
		return r, fmt.Errorf("valkey-benchmark printed no results: %.200q", out)
	}
	for i, field := range fields[len(fields)-len(columns):] {
		var err error
		if *columns[i], err = strconv.ParseFloat(field, 64); err != nil {
			return r, fmt.Errorf("output of valkey-benchmark: %w", err)
		}
		if i > 0 {
			*columns[i] *= 1000 // from milliseconds
		}
	}
	r.Throughput = min(r.Throughput, 1000*float64(requests)) // it is infinite below a millisecond
	r.Seconds = float64(requests) / r.Throughput
	return r, nil
}
