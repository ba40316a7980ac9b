package main

import (
	"context"
	"errors"
	"path/filepath"
	"time"
)

// compareRestarts compares the times from kill -9 to the first write. The nodes are first killed right after their last write, so
// they replay much of their logs, and then when their snapshots have all keys. Each node is dead between
// its rounds, so every round finds the same snapshot and log.
func compareRestarts(ctx context.Context, b *bench) (map[string]*bulkResults, error) {
	d := restartKeys
	ours, err := d.filledNode(ctx, b, diskv, diskvLine)
	if err != nil {
		return nil, err
	}
	ours.kill()
	theirs, err := d.filledNode(ctx, b, valkey, durableValkeyLine)
	if err != nil {
		return nil, err
	}
	if err := awaitSnapshot(ctx, theirs.addrs[0]); err != nil {
		return nil, err
	}
	theirs.kill()
	startOurs := func() (float64, error) { return d.timeStart(ctx, b, ours) }
	startTheirs := func() (float64, error) { return d.timeStart(ctx, b, theirs) }
	killed, err := b.compareTwo(ctx, d.amount(b.settings), startOurs, startTheirs)
	if err != nil {
		return nil, err
	}
	if _, err := b.start(ctx, ours, theirs); err != nil {
		return nil, err
	}
	if err := save(ours.addrs[0]); err != nil {
		return nil, err
	}
	if err := takeSnapshot(ctx, theirs.addrs[0]); err != nil {
		return nil, err
	}
	ours.kill()
	theirs.kill()
	saved, err := b.compareTwo(ctx, d.amount(b.settings), startOurs, startTheirs)
	return map[string]*bulkResults{"restart": killed, "restart-saved": saved}, err
}

func (d dataset) filledNode(ctx context.Context, b *bench, name string, line func(dir, addr string) []string) (*system, error) {
	s, err := b.launchAlone(ctx, name, name, line)
	if err != nil {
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
func (d dataset) importBesideValkey(ctx context.Context, b *bench) (*bulkResults, error) {
	theirs, err := d.filledNode(ctx, b, valkey, valkeyLine)
	if err != nil {
		return nil, err
	}
	if err := save(theirs.addrs[0]); err != nil {
		return nil, err
	}
	theirs.kill()
	dump := filepath.Join(b.dir, theirs.servers[0].name, "dump.rdb")
	return b.compareTwo(ctx, d.amount(b.settings),
		func() (float64, error) { return d.timeImport(ctx, b, dump) },
		func() (float64, error) { return d.timeStart(ctx, b, theirs) },
	)
}

func (d dataset) timeImport(ctx context.Context, b *bench, dump string) (float64, error) {
	s, err := b.launchAlone(ctx, diskv, diskv, diskvLine)
	if err != nil {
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
