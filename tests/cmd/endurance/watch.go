package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"diskv/tests/support/process"
)

const mib = 1 << 20

// gauges are the metrics of a member that must have no trend.
var gauges = []struct {
	metric string
	scale  float64
	series
}{
	{"go_memstats_heap_alloc_bytes", mib, series{title: "heap, MiB", slack: 8, share: 0.1}},
	{"process_resident_memory_bytes", mib, series{title: "resident memory, MiB", slack: 24, share: 0.1}},
	{"go_goroutines", 1, series{title: "goroutines", slack: 10}},
	{"process_open_fds", 1, series{title: "descriptors", slack: 10}},
}

// watch samples the members that never restart.
type watch struct {
	members []*process.Member
	dir     string
	elapsed time.Duration

	metrics [][]series // by gauge and member
	disks   []series   // by member
	median  series
	tail    series
	machine series // the latency that this machine has without diskv

	mu        sync.Mutex
	latencies []float64 // since the last sample, in ms
}

func (w *watch) begin(members []*process.Member, dir string) {
	w.members, w.dir = members, dir
	ofEach := func(s series) (all []series) {
		for _, m := range members {
			s.owner = m.Name
			all = append(all, s)
		}
		return all
	}
	for _, g := range gauges {
		w.metrics = append(w.metrics, ofEach(g.series))
	}
	w.disks = ofEach(series{title: "disk use, MiB", slack: 64, share: 0.25})
	w.median = series{title: "latency of a write, ms", owner: "p50", slack: 1, share: 1, timed: true}
	w.tail = series{title: w.median.title, owner: "p99", slack: 10, share: 1, timed: true}
	w.machine = series{title: "latency of the machine, ms", owner: "sleep and fsync"}
}

// all returns the series that must have no trend.
func (w *watch) all() (all []series) {
	for _, each := range w.metrics {
		all = append(all, each...)
	}
	return append(append(all, w.disks...), w.median, w.tail)
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func (w *watch) noteLatency(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.latencies = append(w.latencies, milliseconds(d))
}

// run takes up to 2,000 samples, and prints a line each minute.
func (w *watch) run(ctx context.Context, duration time.Duration, out io.Writer) error {
	begun, minutes := time.Now(), 0
	defer func() { w.elapsed = time.Since(begun) }()
	for process.Sleep(ctx, max(duration/2000, time.Second)) {
		at := time.Since(begun)
		for i, m := range w.members {
			if err := checkMemory(m); err != nil {
				return err
			}
			w.sampleMember(at, i)
		}
		if err := w.sampleLatency(at); err != nil {
			return err
		}
		if int(at.Minutes()) > minutes {
			minutes = int(at.Minutes())
			_, _ = fmt.Fprintf(out, "%d of %.0f minutes\n", minutes, duration.Minutes())
		}
	}
	return nil
}

func (w *watch) sampleMember(at time.Duration, i int) {
	m := w.members[i]
	_, allocated := process.DiskUse(m.Dir)
	w.disks[i].add(at, float64(allocated)/mib)
	text, _ := m.Get("/metrics") // a busy machine may lose a sample
	for k, g := range gauges {
		if value, ok := numberAfter(text, "\n"+g.metric+" "); ok {
			w.metrics[k][i].add(at, value/g.scale)
		}
	}
}

func (w *watch) sampleLatency(at time.Duration) error {
	w.mu.Lock()
	latencies := w.latencies
	w.latencies = nil
	w.mu.Unlock()
	if len(latencies) > 0 {
		w.median.add(at, quantile(latencies, 0.5))
		w.tail.add(at, quantile(latencies, 0.99))
	}
	begun := time.Now()
	time.Sleep(100 * time.Microsecond)
	f, err := os.Create(filepath.Join(w.dir, "probe"))
	if err != nil {
		return err
	}
	_, err = f.WriteString("probe")
	err = errors.Join(err, f.Sync(), f.Close())
	w.machine.add(at, milliseconds(time.Since(begun)))
	return err
}

// numberAfter returns the number that follows a label in a text.
func numberAfter(text, label string) (_ float64, ok bool) {
	_, rest, _ := strings.Cut(text, label)
	line, _, _ := strings.Cut(rest, "\n")
	word, _, _ := strings.Cut(strings.TrimSpace(line), " ")
	number, err := strconv.ParseFloat(word, 64)
	return number, err == nil
}

// checkMemory returns an error if the process of a member has ended, or has ever exceeded its limit.
func checkMemory(m *process.Member) error {
	if !m.Running() {
		return fmt.Errorf("%s has ended:\n%s", m.Name, m.Tail())
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.PID()))
	if err != nil {
		return err
	}
	if kib, _ := numberAfter(string(status), "VmHWM:"); kib*1024 > memoryLimit {
		return fmt.Errorf("%s has taken %.0f MiB, beyond its --max-memory of %d MiB", m.Name, kib/1024, memoryLimit/mib)
	}
	return nil
}
