package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/bench/load/loop"
)

var exampleOrigin = origin{
	Date: "2026-01-02", Commit: "abc", Peer: "Valkey 9.1.0",
	Machine: machine{Cores: 2, Processor: "Example", Memory: 8 << 30, Kernel: "6.1", FileSystem: "ext4"},
}

// exampleNumbers returns numbers with all parts.
func exampleNumbers() *numbers {
	return &numbers{
		Valkey: example(), Etcd: example(), Zones: exampleZones(),
		Latency: exampleLatencies(),
		PerKey:  &memoryResults{exampleOrigin, 10, 10e9, []memoryRow{{"string", residents{11, 22, 333}, residents{44, 55, 666}}}},
	}
}

// example returns results of three rounds. In the second round everything takes twice as
// long, as on a busy machine.
func example() *results {
	r := &results{
		origin:   exampleOrigin,
		Settings: settings{Rounds: 3, Duration: 10e9, Warmup: 2e9, Keys: 100_000, ValueBytes: 100},
		Servers:  []command{{"valkey-0", "valkey-server --port 1 --save ''"}},
		Syncs:    []syncs{{100, 200}, {200, 400}, {110, 210}},
	}
	speed := map[string]float64{diskv: 40_000, etcd: 8_000, valkey: 60_000, waitingValkey: 32_000}
	for round, slow := range []float64{1, 2, 1} {
		for _, w := range workloads {
			names := []string{diskv, w.peer}
			if w.peer == valkey {
				names = append(names, waitingValkey)
			}
			for _, name := range names {
				rate := speed[name] * float64(w.pipeline) / slow
				us := 1e6 * float64(w.clients*w.pipeline) / rate
				r.Measured = append(r.Measured, measured{
					Round: round, Workload: w.title, System: name, Processor: 12, Lasted: 12,
					Report: loop.Report{
						Requests: int64(10 * rate), Seconds: 10, Throughput: rate, LoadProcessor: 5,
						Latency: loop.Latency{Mean: us, P50: us, P99: 3 * us, P999: 4 * us, Max: 9 * us},
					},
				})
			}
		}
	}
	return r
}

func TestSpread(t *testing.T) {
	require.Equal(t, spread{}, spreadOf(nil))
	require.Equal(t, spread{7, 7, 7}, spreadOf([]float64{7}))
	require.Equal(t, spread{2.5, 1, 4}, spreadOf([]float64{4, 1, 3, 2}))
	xs := []float64{9, 1, 5}
	require.Equal(t, spread{5, 1, 9}, spreadOf(xs))
	require.Equal(t, []float64{9, 1, 5}, xs, "they belong to the caller")
}

func TestRatiosAreOfOneRound(t *testing.T) {
	r := example()
	// The slow round affected both systems.
	require.Equal(t, spread{5, 5, 5}, r.compared("write, 256 clients", etcd).ratio)

	require.Equal(t, comparison{}, r.compared("SET piped", etcd), "etcd has none")
	for i := range r.Measured {
		if m := &r.Measured[i]; m.Round == 1 && m.System == etcd {
			m.Report.Throughput = 0
		}
	}
	require.Equal(t, spread{5, 5, 5}, r.compared("write, 256 clients", etcd).ratio, "a round without one of them has no ratio")
}

func TestColumnsGiveTheRatio(t *testing.T) {
	r := &results{}
	for round, p := range []pair{{2941, 3861}, {2417, 1807}, {1624, 2333}} { // the medians of the columns are 2,417 and 2,333
		r.Measured = append(r.Measured,
			measured{Round: round, Workload: "HSET", System: diskv, Report: loop.Report{Throughput: p.Diskv}, Lasted: 1},
			measured{Round: round, Workload: "HSET", System: valkey, Report: loop.Report{Throughput: p.Reference}, Lasted: 1})
	}
	require.Contains(t, rendered(t, &numbers{Valkey: r}, detailsFile), "| HSET | 50×16 | 2,900 | 3,900 | 0.8× (0.7–1.3) |")

	round, ratio := medianRound([]pair{{4, 1}, {1, 1}, {3, 1}, {2, 1}})
	require.Equal(t, 3, round, "a mean of two rounds would have no columns")
	require.Equal(t, spread{2, 1, 4}, ratio)
}

func TestMeanIsGeometric(t *testing.T) {
	r := example()
	require.InDelta(t, 5, r.meanRatio(etcd), 1e-9)
	for i := range r.Measured {
		if m := &r.Measured[i]; m.Workload == "write, 1 client" && m.System == diskv {
			m.Report.Throughput *= 8
		}
	}
	require.InDelta(t, 10, r.meanRatio(etcd), 1e-9, "one of three loads is eight times as fast")
	require.Zero(t, new(results).meanRatio(etcd))
}

func TestEverySystemIsFirstInTurn(t *testing.T) {
	systemNames := []string{diskv, valkey, etcd}
	var first []string
	for turn := range 3 {
		order := rotated(systemNames, turn)
		require.ElementsMatch(t, systemNames, order)
		first = append(first, order[0])
	}
	require.Equal(t, systemNames, first)
	require.Equal(t, []string{diskv, valkey, etcd}, systemNames, "the order of tables stays")
}
