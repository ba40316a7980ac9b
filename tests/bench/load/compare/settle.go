package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// All systems share the cores and the disk. So whatever one of them does in the background slows down the one
// under load, and changes the ratio in its own favour. This file keeps the systems apart.

// settle waits until the systems have finished the work of the previous load, such as a snapshot or a garbage collection.
func (b *bench) settle(ctx context.Context) error {
	for _, s := range b.systems {
		for i, addr := range s.addrs {
			if !s.servers[i].Running() {
				continue
			}
			if err := awaitSnapshot(ctx, addr); err != nil {
				return err
			}
		}
	}
	syscall.Sync()
	return awaitIdle(ctx, b.systems...)
}

// awaitSnapshot waits until a server writes no snapshot. Valkey rewrites its append-only file in a child, which
// awaitIdle does not see, and which would outlive a kill.
func awaitSnapshot(ctx context.Context, addr string) error {
	return process.Await(ctx, "the end of a snapshot", func() error {
		f, err := persistence(addr)
		if f["aof_rewrite_in_progress"] == "1" || f["aof_rewrite_scheduled"] == "1" {
			return fmt.Errorf("%s is writing one", addr)
		}
		return err
	})
}

func persistence(addr string) (map[string]string, error) {
	info, err := ask(addr, "INFO", "persistence")
	return resp.InfoFields(info.Str), err
}

// takeSnapshot makes a member of diskv write a snapshot, or Valkey rewrite its append-only file, and waits for the end.
func takeSnapshot(ctx context.Context, addr string) error {
	before, err := persistence(addr)
	if err != nil {
		return err
	}
	err = process.Await(ctx, "a new snapshot", func() error { // a server refuses while it writes one of its own
		_, err := ask(addr, "BGREWRITEAOF")
		return err
	})
	if err != nil {
		return err
	}
	if err := awaitSnapshot(ctx, addr); err != nil {
		return err
	}
	after, err := persistence(addr)
	if err == nil && after["aof_rewrites"] == before["aof_rewrites"] {
		err = fmt.Errorf("%s has written no snapshot after BGREWRITEAOF", addr)
	}
	return err
}

// awaitIdle waits until the running processes of some systems use almost no CPU time.
func awaitIdle(ctx context.Context, systems ...*system) error {
	const interval, idleCores = 200 * time.Millisecond, 0.16 // Linux counts in ticks of 10 ms
	used := func() (seconds float64) {
		for _, s := range systems {
			for _, p := range s.servers {
				if p.Running() {
					t, _ := p.processorTime() // the next request to a dead process reports its end
					seconds += t
				}
			}
		}
		return seconds
	}
	return process.Await(ctx, "the end of the background work", func() error {
		before := used()
		process.Sleep(ctx, interval)
		if used()-before > idleCores*interval.Seconds() {
			return errors.New("the systems are working")
		}
		return ctx.Err()
	})
}

// keepAwake sends a few reads to each member of diskv, until the context ends. A member with fewer collects its
// garbage and returns its memory after some seconds. That would slow down another system's load, and its own next one.
func (b *bench) keepAwake(ctx context.Context) error {
	const reads, pause = 32, 2 * time.Second
	for _, addr := range b.system(diskv).addrs {
		c, err := process.Dial(addr)
		if err != nil {
			return err
		}
		go func() {
			defer c.Close()
			for process.Sleep(ctx, pause) {
				for range reads {
					_, _ = c.Do("GET", "absent") // the next load reports a dead member
				}
			}
		}()
	}
	return nil
}
