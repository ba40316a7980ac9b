// Endurance runs a group of three real members under a mixed load for a long time, to find what grows with age.
//
//	make endurance DURATION=2h
//
// The size of the data is constant. The load has queues, scripts, expiry, tracking, connections that come and go, and
// values whose sizes drift. One member is killed, paused or loses its disk again and again. The other two never restart, so
// they keep whatever they leak.
//
// The run fails on a lost write, on a member that ends or exceeds --max-memory, and on a trend in the memory, goroutines,
// descriptors, disk use or latency of those two. It draws these as a chart. A failed run keeps the members' files.
//
// For a trend, the time after the warm-up is cut into four windows. The floor of a series must rise from each window to the next, and
// in all by more than its slack. Windows under five minutes get four times the slack, and a run under two minutes
// looks for no trend. Latency counts only if the machine itself has not become slower.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"diskv/tests/support/process"
)

// memoryLimit is the --max-memory of each member, in bytes.
const memoryLimit = 256 << 20

func main() {
	duration := flag.Duration("duration", 2*time.Minute, "the time of the load")
	chart := flag.String("chart", "endurance.svg", "the file for the chart")
	binary := flag.String("diskvd", "", "the server; the default is that of this checkout")
	flag.Parse()
	if *duration < time.Second || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "endurance: give a duration of at least a second, such as DURATION=2h, and no arguments")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := endure(ctx, *binary, *duration, *chart, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "endurance FAILED:", err)
		os.Exit(1)
	}
}

func endure(ctx context.Context, binary string, duration time.Duration, chart string, out io.Writer) error {
	dir, err := os.MkdirTemp("", "diskv-endurance-")
	if err != nil {
		return err
	}
	cluster, err := process.Start(ctx, process.Options{Dir: dir, Binary: binary, Args: []string{"--max-memory", fmt.Sprint(memoryLimit)}})
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	g := cluster.Groups[0]
	r := &run{group: g, steady: g.Members[:2], victim: g.Members[2], dir: dir, out: out}
	err = r.load(ctx, duration)
	if err == nil {
		err = r.checkEnd(ctx)
	}
	cluster.Close()
	all := r.watch.all()
	err = errors.Join(err, report(out, all, r.watch.machine, r.watch.elapsed), os.WriteFile(chart, drawChart(append(all, r.watch.machine)), 0o600))
	_, _ = fmt.Fprintf(out, "the chart is in %s\n", chart)
	if err != nil {
		return fmt.Errorf("%w\nthe members' logs and data are in %s", err, dir)
	}
	_, _ = fmt.Fprintf(out, "ok: %d seconds, %d faults, %d checked writes\n", int(r.watch.elapsed.Seconds()), r.faults, r.ledger.checked)
	return os.RemoveAll(dir)
}

// run is one run of the group.
type run struct {
	group  *process.Group
	steady []*process.Member // never restart
	victim *process.Member   // only the goroutine of the faults may use its process
	dir    string
	out    io.Writer

	ledger ledger
	watch  watch
	faults int
}

// load runs the clients, the faults and the measurements, until the time is over or one of them fails.
func (r *run) load(ctx context.Context, duration time.Duration) error {
	failed, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	running, cancel := context.WithTimeout(failed, duration)
	defer cancel()
	r.watch.begin(r.steady, r.dir)
	jobs := []func(context.Context) error{r.harm, func(ctx context.Context) error { return r.watch.run(ctx, duration, r.out) }}
	for i, c := range r.clients() {
		jobs = append(jobs, func(ctx context.Context) error { return c.run(ctx, r.steady[i%len(r.steady)]) })
	}
	var all sync.WaitGroup
	for _, job := range jobs {
		all.Go(func() {
			if err := job(running); err != nil {
				fail(err)
			}
		})
	}
	all.Wait()
	return context.Cause(failed)
}

// faultPause is the time for which the victim is well between two faults, and downTime that for which it is away.
const faultPause, downTime = 8 * time.Second, 3 * time.Second

// harm lets the victim fail in turn by each fault. It leaves the victim running.
func (r *run) harm(ctx context.Context) error {
	m := r.victim
	kill := func() error {
		m.Kill()
		return nil
	}
	start := func() error { return m.Start() }
	faults := []struct{ begin, end func() error }{{kill, start}, {m.Pause, m.Resume}, {kill, start}, {m.LoseDisk, start}}
	for process.Sleep(ctx, faultPause) {
		fault := faults[r.faults%len(faults)]
		if err := checkMemory(m); err != nil {
			return err
		}
		if err := fault.begin(); err != nil {
			return err
		}
		process.Sleep(ctx, downTime)
		if err := fault.end(); err != nil {
			return err
		}
		r.faults++
		if err := m.Ready(ctx); err != nil && ctx.Err() == nil {
			return fmt.Errorf("after fault %d: %w", r.faults, err)
		}
	}
	return nil
}

// checkEnd checks each member after the load.
func (r *run) checkEnd(ctx context.Context) error {
	if err := r.group.Converged(ctx); err != nil {
		return err
	}
	for _, m := range r.group.Members {
		if err := errors.Join(m.Alarm(), checkMemory(m), r.ledger.checkAll(m)); err != nil {
			return err
		}
	}
	return r.group.AwaitField(ctx, "state_differs", "0")
}
