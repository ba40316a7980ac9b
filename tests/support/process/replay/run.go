package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"diskv/shard"
	"diskv/tests/support/process"
	"diskv/tests/support/process/workload"
)

const (
	// opTimeout lets a Go client wait for several elections.
	opTimeout     = 12 * time.Second
	progressEvery = 20 * time.Second
)

// run is a run in progress.
type run struct {
	o        Options
	scenario Scenario
	ctx      context.Context // ends at the first violation, which is its cause
	abort    context.CancelCauseFunc
	log      *log.Logger
	result   *Result

	cluster    *process.Cluster
	disks      sync.Map         // the file system of each member; empty unless the plan needs them
	discarding sync.WaitGroup   // unmounts the disks of former members
	budgets    []*budget        // in the order of cluster.All
	damaged    sync.Map         // set of members with damage that they have not detected yet
	sidecar    *process.Sidecar // nil for a sharded cluster
	load       *workload.Load

	lastProgress time.Duration
}

// Run runs a scenario. The Result contains any violation. An error comes from the test
// program or the machine. The directory remains; see [Result.Tidy].
func Run(ctx context.Context, o Options) (*Result, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	history, err := createDirectory(o)
	if err != nil {
		return nil, err
	}
	r := &run{o: o, log: log.New(o.Log, "", 0), result: &Result{Options: o}}
	r.scenario, _ = find(o.Scenario) // Check has found it
	if o.Plan == nil {
		r.o.Plan = r.scenario.plan(o.Members, o.Duration, o.Seed)
	}
	r.ctx, r.abort = context.WithCancelCause(ctx)
	defer r.abort(nil)
	if err = r.startCluster(); err == nil {
		err = r.perform(history)
		r.cluster.Close()
	}
	if cause := context.Cause(r.ctx); cause != nil && !errors.As(cause, &r.result.Violation) {
		err = fmt.Errorf("interrupted: %w", cause)
	}
	if err := errors.Join(err, r.unmount(), history.close(), writeLines(o.Dir, scheduleName, r.result.Faults...)); err != nil {
		return nil, err
	}
	return r.result, r.result.save()
}

func (r *run) logf(format string, args ...any) {
	r.log.Printf("%9.3f  %s", r.load.Now().Seconds(), fmt.Sprintf(format, args...))
}

// violate ends the run with a violation, unless err is nil.
func (r *run) violate(kind string, err error) {
	if err != nil {
		r.abort(&workload.Violation{Kind: kind, Text: err.Error()})
	}
}

func (r *run) startCluster() (err error) {
	o := process.Options{
		Dir: filepath.Join(r.o.Dir, membersName), Binary: r.o.Binary, Size: r.o.Members, Groups: r.scenario.groups,
		BootstrapOnce: true, Network: cmp.Or(r.scenario.network, process.Proxies), Seed: r.o.Seed,
		// Snapshots and dropped segments are frequent, and a member can fill its disk.
		Args: []string{"--snapshot-min-bytes", "65536", "--min-free-bytes", "32768"},
	}
	if o.Groups > 0 {
		o.Shardmasters = o.Size
	}
	needsMount := func(f Fault) bool { return Kinds[f.Kind].layer == deviceLayer }
	if slices.ContainsFunc(r.o.Plan, needsMount) {
		o.Prepare = r.mount
	}
	if r.cluster, err = process.Start(r.ctx, o); err != nil {
		return err
	}
	if r.result.NoFUSE != nil {
		r.o.Plan = slices.DeleteFunc(slices.Clone(r.o.Plan), needsMount)
	}
	for range r.cluster.All() {
		r.budgets = append(r.budgets, &budget{size: o.Size})
	}
	for _, m := range r.cluster.Members() {
		r.result.names = append(r.result.names, m.Name)
	}
	return nil
}

// perform runs the load, the faults and the last checks.
func (r *run) perform(history *lineFile) error {
	starting, cancel := context.WithTimeout(r.ctx, process.Patience)
	defer cancel()
	if r.cluster.Masters != nil {
		if err := r.cluster.JoinAll(starting); err != nil {
			return err
		}
	}
	c, err := process.ClientOptions.Open(starting, r.cluster.Addrs()...)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := r.configure(starting); err != nil {
		return err
	}
	var proxy string
	if r.cluster.Masters == nil {
		r.sidecar, err = r.cluster.Groups[0].StartSidecar(starting)
		if err != nil {
			return err
		}
		defer r.sidecar.Kill()
		proxy = r.sidecar.Addr
	}
	r.load = workload.Start(r.ctx, workload.Options{
		Client: c, Clients: r.o.Clients, Members: r.cluster.Addrs(), Proxy: proxy, Seed: r.o.Seed,
		Residents: true, LongMarks: r.o.ValuesOnDisk, Sharded: r.cluster.Masters != nil,
		Pause: 40 * time.Millisecond, Timeout: opTimeout,
		Violate: func(v *workload.Violation) { r.abort(v) },
		Record: func(o workload.Op) {
			history.add(o)
			r.result.tally.add(o)
		},
	})
	r.logf("%d members are ready: %s for %v, seed %d", len(r.result.names), r.o.Scenario, r.o.Duration, r.o.Seed)
	var active sync.WaitGroup
	if r.cluster.Masters != nil {
		active.Go(r.moveShards)
	}
	r.injectFaults(&active)
	r.watchUntil(func() bool {
		return r.over() && !slices.ContainsFunc(r.budgets, func(b *budget) bool { return len(b.healthy()) < b.size })
	})
	active.Wait()

	// All members are healthy now, and the group must still accept writes.
	want := r.load.Writes() + 10*int64(r.o.Clients)
	r.watchUntil(func() bool { return r.load.Writes() >= want })
	r.logf("end of the faults; reading all keys again")
	r.result.Totals = r.load.Verify()
	r.violate("recovery", r.converge())
	for _, m := range r.cluster.Members() {
		r.violate("process", m.Alarm())
		if r.ctx.Err() == nil {
			r.countValues(m)
		}
	}
	r.result.Took = r.load.Now()
	return nil
}

// configure gives the groups the settings of the run.
func (r *run) configure(ctx context.Context) (err error) {
	if r.o.NoLocalReads { // one group passes it on to the others
		err = r.cluster.Groups[0].Configure(ctx, "local-reads", "no")
	}
	if r.o.ValuesOnDisk {
		for _, g := range r.cluster.Groups {
			err = errors.Join(err, g.UseValueFiles(ctx))
		}
	}
	return err
}

// countValues adds a member's use of value files to the result.
func (r *run) countValues(m *process.Member) {
	files, _ := m.Number("values_files") // only members with the setting have these fields
	reads, _ := m.Number("values_cold_reads")
	r.result.ValueFiles += files
	r.result.ColdReads += reads
}

// over reports whether the time for faults has passed.
func (r *run) over() bool { return r.load.Now() >= r.o.Duration }

// injectFaults starts each fault when it is due and the budget of its group allows it.
func (r *run) injectFaults(active *sync.WaitGroup) {
	for _, f := range r.o.Plan {
		g, b, due := r.cluster.All()[f.Group], r.budgets[f.Group], r.load.Now()+f.After
		var taken []int
		r.watchUntil(func() bool {
			if r.load.Now() >= due {
				taken = b.take(f, func(m int) bool { return g.Members[m].Leads() })
			}
			return taken != nil || r.over()
		})
		if f.Members = taken; taken == nil {
			return
		}
		in := &injection{run: r, Record: &Record{Fault: f, From: r.load.Now()}, group: g, random: rand.New(rand.NewPCG(f.Seed, 1))}
		for _, m := range taken {
			in.members = append(in.members, g.Members[m])
		}
		r.result.Faults = append(r.result.Faults, in.Record)
		active.Go(func() {
			in.perform()
			if r.o.tamper != nil {
				r.o.tamper(r)
			}
			b.release(taken)
		})
	}
}

// watchUntil waits for a condition or the end of the run. Meanwhile healthy members must
// keep running, and writes must succeed now and then.
func (r *run) watchUntil(done func() bool) {
	for process.Sleep(r.ctx, 10*time.Millisecond) && !done() {
		for i, g := range r.cluster.All() {
			for _, m := range r.budgets[i].healthy() {
				r.violate("process", g.Members[m].Err())
			}
		}
		if r.sidecar != nil {
			r.violate("process", r.sidecar.Err())
		}
		now := r.load.Now()
		if now-r.result.tally.lastWrite() > process.Patience {
			r.violate("service", fmt.Errorf("no write has succeeded for %v", process.Patience))
		}
		if now >= r.lastProgress+progressEvery {
			r.lastProgress = now
			r.logf("%v of %v: %d faults, %d writes", now.Round(time.Second), r.o.Duration, len(r.result.Faults), r.load.Writes())
		}
	}
}

// moveShards moves random ranges of up to a quarter of all shards. It ignores errors,
// because another move follows.
func (r *run) moveShards() {
	random := rand.New(rand.NewPCG(r.o.Seed, 3000))
	for !r.over() && process.Sleep(r.ctx, between(random, 300*time.Millisecond, 1500*time.Millisecond)) {
		first := random.IntN(shard.Count)
		shards := shard.Range{First: shard.ID(first), Last: shard.ID(min(shard.Count-1, first+random.IntN(shard.Count/4)))}
		ctx, cancel := context.WithTimeout(r.ctx, opTimeout)
		if _, err := r.cluster.Masters.Move(ctx, shards, shard.GroupID(1+random.IntN(r.scenario.groups))); err == nil {
			r.result.moves++
		}
		cancel()
	}
}

// converge waits until all shards have arrived, and all members have applied the same slots.
func (r *run) converge() (err error) {
	ctx, cancel := context.WithTimeout(r.ctx, process.Patience)
	defer cancel()
	if r.cluster.Masters != nil {
		var newest *shard.Config
		if newest, err = r.cluster.Masters.Newest(ctx); err == nil {
			err = r.cluster.Settled(ctx, newest.Num)
		}
	}
	for _, g := range r.cluster.All() {
		if err == nil && r.ctx.Err() == nil { // after a violation, members may still be paused
			err = g.Converged(ctx)
		}
	}
	return err
}
