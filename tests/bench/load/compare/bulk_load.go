package main

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"diskv/tests/process"
)

// restart kills the nodes right after their last write, so they replay much of their logs.
func (d dataset) restart(ctx context.Context, b *bench) (trial, error) {
	return d.compareStarts(ctx, b, false)
}

// restartSaved kills them when their snapshots have all keys.
func (d dataset) restartSaved(ctx context.Context, b *bench) (trial, error) {
	return d.compareStarts(ctx, b, true)
}

// compareStarts compares the times from kill -9 to the first write. Each node is dead between its rounds,
// so every round finds the same snapshot and log.
func (d dataset) compareStarts(ctx context.Context, b *bench, saved bool) (trial, error) {
	ours, err := d.killedNode(ctx, b, diskv, diskvLine, saved)
	if err != nil {
		return nil, err
	}
	theirs, err := d.killedNode(ctx, b, valkey, durableValkeyLine, saved)
	return inTurn(
		func() (float64, error) { return d.timeStart(ctx, b, ours) },
		func() (float64, error) { return d.timeStart(ctx, b, theirs) },
	), err
}

// killedNode returns a single node that has got the data, and was then killed.
func (d dataset) killedNode(ctx context.Context, b *bench, name string, line func(dir, addr string) []string, saved bool) (*system, error) {
	s, err := d.filledNode(ctx, b, name, line)
	if err != nil {
		return nil, err
	}
	defer s.kill()
	switch {
	case name == valkey:
		return s, endRewrites(ctx, s.addrs[0], saved)
	case saved:
		return s, save(s.addrs[0])
	}
	return s, nil
}

// endRewrites waits for the child that rewrites Valkey's file, which would outlive a kill. It can then run one more rewrite.
func endRewrites(ctx context.Context, addr string, again bool) error {
	err := process.Await(ctx, "the end of the rewrite", reports(addr, "aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0"))
	if err != nil || !again {
		return err
	}
	if _, err := ask(addr, "BGREWRITEAOF"); err != nil {
		return err
	}
	return endRewrites(ctx, addr, false)
}

func (d dataset) filledNode(ctx context.Context, b *bench, name string, line func(dir, addr string) []string) (*system, error) {
	s, err := alone(name, name, line)
	if err != nil {
		return nil, err
	}
	if err := b.launch(ctx, s); err != nil {
		return nil, err
	}
	return s, d.fill(b, s.addrs[0])
}

// timeStart starts a single node, and kills it again. It returns the seconds until its first write.
func (d dataset) timeStart(ctx context.Context, b *bench, s *system) (float64, error) {
	begun := time.Now()
	if err := s.servers[0].spawn(ctx, b.dir); err != nil {
		return 0, err
	}
	defer s.kill()
	took, err := secondsUntil(ctx, begun, s.check)
	return took, errors.Join(err, d.check(b, s.addrs[0]))
}

// importBesideValkey compares diskvctl import into a single node with a start of Valkey from the same file.
func (d dataset) importBesideValkey(ctx context.Context, b *bench) (trial, error) {
	theirs, err := d.filledNode(ctx, b, valkey, valkeyLine)
	if err != nil {
		return nil, err
	}
	defer theirs.kill()
	dump := filepath.Join(b.dir, theirs.servers[0].name, "dump.rdb")
	return inTurn(
		func() (float64, error) { return d.timeImport(ctx, b, dump) },
		func() (float64, error) { return d.timeStart(ctx, b, theirs) },
	), save(theirs.addrs[0])
}

func (d dataset) timeImport(ctx context.Context, b *bench, dump string) (float64, error) {
	s, err := alone(diskv, diskv, diskvLine)
	if err != nil {
		return 0, err
	}
	if err := b.launch(ctx, s); err != nil {
		return 0, err
	}
	begun := time.Now()
	if _, err := output(ctx, b.dir, b.diskvctl(), "--addr", s.addrs[0], "import", dump); err != nil {
		return 0, err
	}
	took := time.Since(begun).Seconds()
	if err := d.check(b, s.addrs[0]); err != nil {
		return 0, err
	}
	return took, b.wipe(s.servers[0])
}
