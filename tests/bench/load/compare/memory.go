package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"diskv/tests/support/process"
)

// memoryResults are the results of the part "memory".
type memoryResults struct {
	origin
	Keys int           `json:"keys"`
	Rest time.Duration `json:"rest_ns"` // the least idle time before each reading
	Rows []memoryRow   `json:"rows"`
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

const (
	memoryKeys = 2_000_000 // at scale 1
	// restAfterWrites is the idle time before a reading, in which diskv returns memory. Only a short trial rests less.
	restAfterWrites = 10 * time.Second
)

// memoryNode is a single node with one shape of values.
type memoryNode struct {
	*system
	shape shape
	bytes *residents
}

// compareMemory loads each shape into its own diskvd and its own Valkey. Then it overwrites as many random keys, which is
// enough log for a snapshot. The nodes are written one after the other, and rest together.
func (b *bench) compareMemory(ctx context.Context) (*memoryResults, error) {
	r := &memoryResults{origin: b.origin, Keys: b.settings.scaled(memoryKeys), Rest: min(restAfterWrites, 4*b.settings.Duration), Rows: make([]memoryRow, len(shapes))}
	var nodes []memoryNode
	for i, s := range shapes {
		row := &r.Rows[i]
		row.Shape = s.title
		ours, err := b.launchAlone(ctx, diskv, fmt.Sprint("diskv-", i), diskvLine)
		if err != nil {
			return nil, err
		}
		theirs, err := b.launchAlone(ctx, valkey, fmt.Sprint("valkey-", i), valkeyLine)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, memoryNode{ours, s, &row.Diskv}, memoryNode{theirs, s, &row.Valkey})
	}
	for _, overwrite := range []bool{false, true} {
		for _, n := range nodes {
			if err := n.write(r.Keys, overwrite); err != nil {
				return nil, fmt.Errorf("%s, %s: %w", n.name, n.shape.title, err)
			}
		}
		if !process.Sleep(ctx, r.Rest) {
			return nil, ctx.Err()
		}
		for _, n := range nodes {
			if err := n.read(b.dir, r.Keys, overwrite); err != nil {
				return nil, err
			}
		}
	}
	b.printf("%+v\n", r.Rows)
	return r, nil
}

// write writes each key once, or overwrites as many random ones.
func (n memoryNode) write(keys int, overwrite bool) error {
	if overwrite {
		draws := rand.New(rand.NewPCG(1, 1))
		return n.shape.write(n.addrs[0], keys, func(int) int { return draws.IntN(keys) })
	}
	return n.shape.write(n.addrs[0], keys, func(i int) int { return i })
}

// read stores the resident bytes per key.
func (n memoryNode) read(dir string, keys int, overwritten bool) error {
	f, err := n.footprint(dir)
	n.bytes.Highest = f.Highest / int64(keys)
	if overwritten {
		n.bytes.Overwritten = f.Memory / int64(keys)
	} else {
		n.bytes.Loaded = f.Memory / int64(keys)
	}
	return err
}
