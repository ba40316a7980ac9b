package crashstates

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"diskv/internal/sys/iolock"
	"diskv/internal/sys/vfs"
	"diskv/wal"
)

const (
	// workers is the number of parallel recoveries. A starting node mostly waits.
	workers = 16
	// statesPerPrefix is the approximate number of new states per prefix. It converts a limit
	// on states to one on prefixes.
	statesPerPrefix = 3
)

// enumerate tests the states of a trace until one fails. It recovers each different state
// once, and checks it for every prefix that may leave it.
func (r *run) enumerate(ctx context.Context, t *trace) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var wg sync.WaitGroup
	busy := make(chan struct{}, workers)
	rng := rand.New(rand.NewPCG(r.Seed, 0))
	states := map[[32]byte]func() (check, error){}
	for prefix, disk := range vfs.Replay(t.Recording()) {
		chosen := r.States == 0 || rng.IntN(r.report.Operations) < r.States/statesPerPrefix || slices.Contains(t.cleans, prefix)
		if !chosen || ctx.Err() != nil {
			continue
		}
		r.report.Prefixes++
		for _, v := range disk.Variants(rng, r.Chances) {
			r.report.Variants++
			left := disk.CrashClone(v)
			key := digest(left)
			recovered := states[key]
			if recovered == nil {
				r.report.States++
				socket := r.socket(fmt.Sprint("s", r.report.States))
				recovered = once(func() (check, error) { return t.restart(left, socket) })
				states[key] = recovered
				busy <- struct{}{}
				wg.Go(func() {
					_, _ = recovered()
					<-busy
				})
			}
			wg.Go(func() {
				check, err := recovered()
				if err == nil {
					err = check(prefix)
				}
				if err != nil && !t.excuses(prefix, err) {
					fail(&Failure{Seed: r.Seed, Prefix: prefix, Variant: v, Err: err})
				}
			})
		}
		if r.progress != nil {
			r.progress(r.report.Name, prefix, t.Position(), r.report.States)
		}
	}
	wg.Wait()
	if f, ok := errors.AsType[*Failure](context.Cause(ctx)); ok {
		return errors.Join(f, f.save(r.Failures, t.Recording()))
	}
	return ctx.Err()
}

// digest identifies the content of a disk.
func digest(disk *vfs.Mem) [32]byte {
	tree, _ := vfs.ReadTree(disk, "/") // the disk has no faults
	h := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(tree)) {
		_, _ = fmt.Fprintln(h, name, len(tree[name]), tree[name])
	}
	return [32]byte(h.Sum(nil))
}

// restart recovers a node from one state, with the checks that all workloads share.
func (t *trace) restart(disk *vfs.Mem, socket string) (check, error) {
	before, err := wal.Scan(disk, logDir, nil)
	clean := err == nil && before.CleanClose && !before.Suspect
	o := t.options
	o.FS, o.Listen = disk, socket
	check, err := t.recover(o)
	if err != nil {
		return nil, fmt.Errorf("recovery: %w", err)
	}
	if after, err := wal.Scan(disk, logDir, nil); !errors.Is(err, wal.ErrNoLog) && (err != nil || !after.CleanClose || after.Suspect) {
		return nil, errors.Join(errors.New("the log needs a repair after the recovery and a clean stop"), err)
	}
	return func(prefix int) error {
		if !clean && slices.Contains(t.cleans, prefix) {
			return errors.New("the log needs a repair after a clean stop")
		}
		return check(prefix)
	}, nil
}

// once is [sync.OnceValues] for a function that waits for timers, also in a bubble.
func once(f func() (check, error)) func() (check, error) {
	var mu iolock.Mutex
	result := sync.OnceValues(f)
	return func() (check, error) {
		mu.Lock()
		defer mu.Unlock()
		return result()
	}
}
