package main

import (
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
}

// settings are the parameters of all rounds.
type settings struct {
	Rounds     int           `json:"rounds"`
	Scale      float64       `json:"scale"`       // factor for requests and data
	Duration   time.Duration `json:"duration_ns"` // of each load beside etcd
	Warmup     time.Duration `json:"warmup_ns"`
	Keys       int           `json:"keys"`
	ValueBytes int           `json:"value_bytes"`
}

// scaled returns an amount at the scale of the run.
func (s settings) scaled(n int) int { return max(int(float64(n)*s.Scale), 1) }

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

func throughput(m measured) float64 { return m.Report.Throughput }

// p99 is a percentile of the latency, in milliseconds.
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

// pair has a figure of diskv and that of its reference. Both are of one round, so a slow machine affects both.
type pair struct {
	Diskv     float64 `json:"diskv"`
	Reference float64 `json:"reference"`
}

// medianRound returns the index of the round with the median ratio, and the spread of the ratios. Of two middle rounds
// it takes the lower one. A table shows the figures of that round, so that its columns give its ratio.
func medianRound(rounds []pair) (int, spread) {
	var ratios []float64
	for _, p := range rounds {
		ratios = append(ratios, p.Diskv/p.Reference)
	}
	sorted := slices.Sorted(slices.Values(ratios))
	s := spread{Median: sorted[(len(sorted)-1)/2], Low: sorted[0], High: sorted[len(sorted)-1]}
	return slices.Index(ratios, s.Median), s
}

// comparison has the measurements of a load in the round with the median ratio of the throughputs.
type comparison struct {
	ours, theirs measured
	ratio        spread
}

// compared returns the comparison of diskv with a peer under a load. It is zero if no round has both.
func (r *results) compared(workload, peer string) comparison {
	var rounds []comparison
	var pairs []pair
	others := r.of(workload, peer)
	for _, m := range r.of(workload, diskv) {
		i := slices.IndexFunc(others, func(o measured) bool { return o.Round == m.Round })
		if i >= 0 && throughput(others[i]) > 0 {
			rounds = append(rounds, comparison{ours: m, theirs: others[i]})
			pairs = append(pairs, pair{throughput(m), throughput(others[i])})
		}
	}
	if len(rounds) == 0 {
		return comparison{}
	}
	i, ratio := medianRound(pairs)
	rounds[i].ratio = ratio
	return rounds[i]
}

// meanRatio returns the geometric mean of the median ratios of the loads, or 0 without any.
func (r *results) meanRatio(peer string) float64 {
	loads := r.beside(peer)
	if len(loads) == 0 {
		return 0
	}
	sum := 0.0
	for _, w := range loads {
		sum += math.Log(r.compared(w.title, peer).ratio.Median)
	}
	return math.Exp(sum / float64(len(loads)))
}

// beside returns the workloads that were measured on diskv and on a peer.
func (r *results) beside(peer string) []workload {
	return slices.DeleteFunc(slices.Clone(workloads), func(w workload) bool { return r.compared(w.title, peer).ratio.Median == 0 })
}
