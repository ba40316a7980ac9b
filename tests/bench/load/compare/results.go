package main

import (
	"maps"
	"math"
	"slices"
	"time"

	"diskv/tests/bench/load/loop"
)

// results are the results of a comparison with one peer under load.
type results struct {
	origin
	Settings settings  `json:"settings"`
	Servers  []command `json:"servers"`

	Syncs      []syncs     `json:"syncs"` // latencies of the disk before each round
	Measured   []measured  `json:"measured"`
	Footprints []footprint `json:"footprints,omitempty"`

	Idle map[string]float64 `json:"idle_cores,omitempty"` // by system, after the last round
}

// settings are the parameters of all rounds.
type settings struct {
	Rounds     int           `json:"rounds"`
	Scale      float64       `json:"scale"`       // factor for the requests of each load beside Valkey
	Duration   time.Duration `json:"duration_ns"` // of each load beside etcd
	Warmup     time.Duration `json:"warmup_ns"`
	Keys       int           `json:"keys"`
	ValueBytes int           `json:"value_bytes"`
}

// command is a command line in the directory of the bench.
type command struct {
	Name string `json:"name"`
	Line string `json:"line"`
}

// measured is the result of one load on one system.
type measured struct {
	Round     int         `json:"round"`
	Workload  string      `json:"workload"`
	System    string      `json:"system"`
	Report    loop.Report `json:"report"`
	Processor float64     `json:"system_processor_seconds"`           // of the system, including the warm-up
	Leader    float64     `json:"leader_processor_seconds,omitempty"` // the share of its leader or primary; 0 for etcd
	Lasted    float64     `json:"lasted_seconds"`                     // duration of the load, including the warm-up
}

// figure extracts a number from a measurement.
type figure func(m measured) float64

func throughput(m measured) float64 { return m.Report.Throughput }

// p50 and p99 are percentiles of the latency, in milliseconds.
func p50(m measured) float64 { return m.Report.Latency.P50 / 1000 }
func p99(m measured) float64 { return m.Report.Latency.P99 / 1000 }

// cost is the CPU time of all processes of the system for a request, in microseconds.
func cost(m measured) float64 { return 1e6 * m.Processor / m.Lasted / m.Report.Throughput }

// leaderCost is the leader's part of cost. It sets the limit when each member has its own machine.
func leaderCost(m measured) float64 { return 1e6 * m.Leader / m.Lasted / m.Report.Throughput }

// spread has the median and the range of some numbers.
type spread struct{ Median, Low, High float64 }

// spreadOf returns the spread of xs, which is zero without numbers.
func spreadOf(xs []float64) spread {
	if len(xs) == 0 {
		return spread{}
	}
	xs = slices.Sorted(slices.Values(xs))
	n := len(xs)
	return spread{Median: (xs[(n-1)/2] + xs[n/2]) / 2, Low: xs[0], High: xs[n-1]}
}

// of returns the measurements of a system under a workload, by round.
func (r *results) of(workload, system string) []measured {
	var ms []measured
	for _, m := range r.Measured {
		if m.Workload == workload && m.System == system {
			ms = append(ms, m)
		}
	}
	slices.SortStableFunc(ms, func(a, b measured) int { return a.Round - b.Round })
	return ms
}

// figure returns the spread of a figure over all rounds.
func (r *results) figure(workload, system string, f figure) spread {
	var xs []float64
	for _, m := range r.of(workload, system) {
		xs = append(xs, f(m))
	}
	return spreadOf(xs)
}

// ratios returns, by round, a figure of diskv as a multiple of that of another system.
// Each ratio compares the same round, so a slow machine affects both systems.
func (r *results) ratios(workload, other string, f figure) map[int]float64 {
	xs := make(map[int]float64)
	others := r.of(workload, other)
	for _, m := range r.of(workload, diskv) {
		i := slices.IndexFunc(others, func(o measured) bool { return o.Round == m.Round })
		if i >= 0 && f(others[i]) > 0 {
			xs[m.Round] = f(m) / f(others[i])
		}
	}
	return xs
}

// ratio returns the spread of those ratios.
func (r *results) ratio(workload, other string, f figure) spread {
	return spreadOf(slices.Collect(maps.Values(r.ratios(workload, other, f))))
}

// meanRatio returns the spread over the rounds of the geometric mean of diskv's rates, as
// multiples of those of a peer.
func (r *results) meanRatio(peer string) spread {
	sums, loads := make(map[int]float64), make(map[int]float64)
	for _, w := range r.beside(peer) {
		for round, x := range r.ratios(w.title, peer, throughput) {
			sums[round] += math.Log(x)
			loads[round]++
		}
	}
	var means []float64
	for round, sum := range sums {
		means = append(means, math.Exp(sum/loads[round]))
	}
	return spreadOf(means)
}

// beside returns the workloads that were measured on diskv and on a peer.
func (r *results) beside(peer string) []workload {
	return slices.DeleteFunc(slices.Clone(workloads), func(w workload) bool { return r.ratio(w.title, peer, throughput).Median == 0 })
}
