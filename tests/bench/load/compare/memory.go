package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"diskv/tests/process"
)

// memoryResults are the results of --memory.
type memoryResults struct {
	origin
	Keys int         `json:"keys"`
	Rows []memoryRow `json:"rows"`
}

type memoryRow struct {
	Shape  string    `json:"shape"`
	Diskv  residents `json:"diskv"`
	Valkey residents `json:"valkey"`
}

// residents has the resident memory of a process, in bytes per key.
type residents struct {
	Loaded      int64 `json:"loaded"`      // after the rest
	Overwritten int64 `json:"overwritten"` // after the rest
	Highest     int64 `json:"highest"`
}

// restAfterWrites is the idle time before a measurement of memory.
const restAfterWrites = 10 * time.Second

// compareMemory loads each shape into a new diskvd and a new Valkey.
func (b *bench) compareMemory(ctx context.Context, keys int) (*memoryResults, error) {
	o, err := b.prepare(ctx, valkey)
	if err != nil {
		return nil, err
	}
	diskvd := filepath.Join(b.dir, "diskvd")
	addrs, err := process.FreePorts(1)
	if err != nil {
		return nil, err
	}
	addr, r := addrs[0], &memoryResults{origin: o, Keys: keys}
	for _, s := range shapes { // one at a time, because returning memory needs a free processor
		row := memoryRow{Shape: s.title}
		if row.Diskv, err = s.measure(ctx, keys, b.dir, single(diskv, addr, diskvd, "--dir", "data", "--listen", addr)); err != nil {
			return nil, err
		}
		if row.Valkey, err = s.measure(ctx, keys, b.dir, single(valkey, addr, valkeyLine("data", addr)...)); err != nil {
			return nil, err
		}
		b.printf("%+v\n", row)
		r.Rows = append(r.Rows, row)
	}
	return r, nil
}

// measure starts a server, writes every key, and then overwrites as many random keys.
// That is enough log for a snapshot.
func (s shape) measure(ctx context.Context, keys int, parent string, sys *system) (p residents, err error) {
	dir, err := os.MkdirTemp(parent, "bench-compare-")
	if err != nil {
		return p, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	defer sys.kill()
	if err := sys.start(ctx, dir); err != nil {
		return p, err
	}
	resident := func(writes int, key func(int) int) (int64, error) {
		if err := s.write(sys.addrs[0], writes, key); err != nil {
			return 0, fmt.Errorf("%s, %s: %w", sys.name, s.title, err)
		}
		process.Sleep(ctx, restAfterWrites)
		f, err := sys.footprint(dir)
		p.Highest = f.Highest / int64(keys)
		return f.Memory / int64(keys), errors.Join(err, ctx.Err())
	}
	if p.Loaded, err = resident(keys, func(i int) int { return i }); err != nil {
		return p, err
	}
	draws := rand.New(rand.NewPCG(1, 1))
	p.Overwritten, err = resident(keys, func(int) int { return draws.IntN(keys) })
	return p, err
}
