package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"runtime/pprof"
	"slices"

	"golang.org/x/sys/unix"

	"diskv/internal/sys/collector"
)

// batchesPerTurn is large enough to warm the CPU's caches after the other build, and small enough that both meet the same machine.
const batchesPerTurn = 10

// A worker is a process that runs one load with one build. For each line of its input, it runs a turn, and prints
// the CPU time of each batch in ns.
type worker struct {
	process *exec.Cmd
	in      io.WriteCloser
	out     *bufio.Reader
	times   []float64 // of all batches so far, in ns
}

// startWorker starts a build of this program. profile may be empty.
func startWorker(program string, l load, profile string) (*worker, error) {
	process := exec.Command(program, "-worker", l.name, "-profile", profile)
	process.Stderr = os.Stderr
	in, err := process.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &worker{process: process, in: in, out: bufio.NewReader(out)}, process.Start()
}

func (w *worker) runTurn() error {
	if _, err := fmt.Fprintln(w.in); err != nil {
		return fmt.Errorf("%s has ended: %w", w.process.Path, err)
	}
	for range batchesPerTurn {
		var spent float64
		if _, err := fmt.Fscanln(w.out, &spent); err != nil {
			return fmt.Errorf("%s has ended: %w", w.process.Path, err)
		}
		w.times = append(w.times, spent)
	}
	return nil
}

func (w *worker) stop() error { return errors.Join(w.in.Close(), w.process.Wait()) }

// perRequest returns the time of a request in the median batch, in ns.
func (w *worker) perRequest() float64 { return median(w.times) / batchSize }

// ratio returns the median ratio of two batches with the same commands. They have run in adjacent turns,
// so this is steadier than the ratio of the medians if the machine changes its speed.
func ratio(this, base *worker) float64 {
	ratios := make([]float64, len(this.times))
	for i := range ratios {
		ratios[i] = this.times[i] / base.times[i]
	}
	return median(ratios)
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// work is the main function of a worker.
func work(name, profile string) error {
	i := slices.IndexFunc(loads, func(l load) bool { return l.name == name })
	if i < 0 {
		return fmt.Errorf("there is no load %q", name)
	}
	runtime.LockOSThread()
	if err := pinThread(); err != nil {
		return err
	}
	collector.Configure(2 * memoryLimit)
	m, err := newMember(loads[i], loads[i].batches)
	if err != nil {
		return err
	}
	if profile == "" {
		return serveTurns(m)
	}
	file, err := os.Create(profile)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := pprof.StartCPUProfile(file); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	return serveTurns(m)
}

func serveTurns(m *member) error {
	out := bufio.NewWriter(os.Stdout)
	measure := func(apply func()) {
		start := threadTime()
		apply()
		fmt.Fprintln(out, threadTime()-start)
	}
	in := bufio.NewScanner(os.Stdin)
	for in.Scan() {
		for range batchesPerTurn {
			if err := m.runBatch(measure); err != nil {
				return err
			}
		}
		if err := out.Flush(); err != nil {
			return err
		}
	}
	return in.Err()
}

// threadTime returns the CPU time of this thread in ns.
func threadTime() int64 {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // it fails only for an unknown clock
	return t.Nano()
}
