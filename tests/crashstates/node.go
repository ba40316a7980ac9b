package crashstates

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"diskv/internal/sys/vfs"
	"diskv/replica"
	"diskv/server"
)

// patience is the time limit for every event that must happen.
const patience = 30 * time.Second

const logDir = "data/wal"

// options returns the options of all nodes. Small limits make snapshots and new segments
// frequent.
func options(listen string) server.Options {
	return server.Options{
		FS: vfs.NewMem(), Dir: "data", Listen: listen,
		Group: 1, Bootstrap: true, MinFreeBytes: 1, SegmentBytes: 6 << 10, ShutdownTimeout: 300 * time.Millisecond,
		Logger:  slog.New(slog.DiscardHandler),
		Replica: replica.Options{SnapshotMinBytes: 12 << 10},
	}
}

// running is a running node.
type running struct {
	*server.Node
	stop func() error // stops the node cleanly; further calls return the same error
}

// start opens a node and runs it.
func start(o server.Options) (*running, error) {
	n, err := server.Open(o)
	if err != nil {
		return nil, detectedLoss{err}
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := parallel(1, func(int) error { return server.Run(ctx, n) })
	return &running{n, sync.OnceValue(func() error {
		cancel()
		return <-done
	})}, nil
}

// ready waits until the node is ready.
func (r *running) ready() error {
	return await("a ready node", func() (bool, error) {
		s, err := r.Status()
		return err == nil && s.Ready, err
	})
}

// await waits until done returns true.
func await(what string, done func() (bool, error)) error {
	end := time.Now().Add(patience)
	for pause := 100 * time.Microsecond; ; pause = min(2*pause, 5*time.Millisecond) {
		ok, err := done()
		if ok {
			return nil
		}
		if time.Now().After(end) {
			return errors.Join(fmt.Errorf("waited %v for %s", patience, what), err)
		}
		time.Sleep(pause)
	}
}

// parallel starts n calls of f. The channel receives their errors when all have ended.
func parallel(n int, f func(i int) error) <-chan error {
	done := make(chan error, 1)
	go func() {
		errs := make([]error, n)
		var wg sync.WaitGroup
		for i := range n {
			wg.Go(func() { errs[i] = f(i) })
		}
		wg.Wait()
		done <- errors.Join(errs...)
	}()
	return done
}
