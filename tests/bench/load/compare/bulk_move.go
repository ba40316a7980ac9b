package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/shard"
	"diskv/tests/support/process"
)

// shardData fills the last shards of a cluster, which then move back and forth between two groups.
type shardData struct {
	shards, mib int // at scale 1; another scale changes both, so the shards keep their size
}

var (
	smallShards  = shardData{shards: shard.Count / 2, mib: 1024}
	largeShards  = shardData{shards: 4, mib: 256}
	mediumShards = shardData{shards: 32, mib: 128}
	tinyShards   = shardData{shards: shard.Count / 2, mib: 64}
)

const movedValueBytes = 1000

// scaled returns the number of shards and their MiB. Group 2 has only half of all shards.
func (d shardData) scaled(s settings) (shards int, mib float64) {
	return min(max(s.scaled(d.shards), 1), shard.Count/2), float64(d.mib) * s.Scale
}

func (d shardData) amount(s settings) amount {
	shards, mib := d.scaled(s)
	return amount{Data: fmt.Sprintf("%s MiB in %s shards", count(mib), count(float64(shards)))}
}

// cluster has a shardmaster and two groups of three. Group 1 always has the first half of the shards.
type cluster struct {
	bench    *bench
	diskvctl string
	masters  string
	groups   [2]*system

	moving string // the shards with data, as a range
	keys   int
	owner  int // of those shards: 1 or 2
}

// cluster starts a cluster of the programs in a directory, and fills it with the data.
func (d shardData) cluster(ctx context.Context, b *bench, name, programs string) (*cluster, error) {
	a, err := process.FreePorts(1 + 2*members)
	if err != nil {
		return nil, err
	}
	diskvd := filepath.Join(programs, "diskvd")
	c := &cluster{bench: b, diskvctl: filepath.Join(programs, "diskvctl"), masters: a[0], owner: 2}
	masters := &system{name: name, addrs: a[:1]}
	masters.add(name+"-masters", listens(a[0]), func(dir string) []string { return []string{diskvd, "shardmaster", "--dir", dir, "--listen", a[0]} })
	if err := c.form(ctx, masters); err != nil {
		return nil, err
	}
	for g, addrs := range slices.Collect(slices.Chunk(a[1:], members)) {
		number, peers := strconv.Itoa(g+1), strings.Join(addrs, ",")
		c.groups[g] = &system{name: name, addrs: addrs}
		for i, addr := range addrs {
			c.groups[g].add(fmt.Sprintf("%s-%s-%d", name, number, i), listens(addr), func(dir string) []string {
				return []string{diskvd, "--dir", dir, "--listen", addr, "--peers", peers, "--group", number, "--shardmasters", c.masters, "--forward"}
			})
		}
		if err := c.form(ctx, c.groups[g]); err != nil {
			return nil, err
		}
		if err := c.shard(ctx, "join", number, peers); err != nil {
			return nil, err
		}
	}
	shards, mib := d.scaled(b.settings)
	if err := c.fill(ctx, shards, mib); err != nil {
		return nil, err
	}
	return c, c.settle()
}

func listens(addr string) func() error {
	return func() error {
		_, err := ask(addr, "INFO", "server")
		return err
	}
}

func (c *cluster) form(ctx context.Context, s *system) error {
	if err := c.bench.launch(ctx, s); err != nil {
		return err
	}
	return process.Await(ctx, "a new group", func() error {
		_, err := output(ctx, c.bench.dir, c.diskvctl, "init", s.addrs[0])
		return err
	})
}

// shard runs diskvctl shard, which waits until the shards have moved.
func (c *cluster) shard(ctx context.Context, args ...string) error {
	_, err := output(ctx, c.bench.dir, slices.Concat([]string{c.diskvctl, "--addr", c.masters, "shard"}, args)...)
	return err
}

// fill spreads data over the last shards.
func (c *cluster) fill(ctx context.Context, shards int, mib float64) error {
	first := shard.Count - shards
	c.moving = fmt.Sprintf("%d-%d", first, shard.Count-1)
	c.keys = max(int(mib*(1<<20)/movedValueBytes), 1)
	var tags []int
	taken := make(map[shard.ID]bool)
	for tag := 0; len(tags) < shards; tag++ {
		if id := shard.Of([]byte(strconv.Itoa(tag))); int(id) >= first && !taken[id] {
			taken[id] = true
			tags = append(tags, tag)
		}
	}
	var leader string
	err := process.Await(ctx, "a leader", func() (err error) {
		leader, err = c.groups[1].target(false)
		return err
	})
	if err != nil {
		return err
	}
	name := func(dst []byte, i int) []byte { return fmt.Appendf(dst, "{%d}%010d", tags[i%len(tags)], i) }
	return shape{valueBytes: movedValueBytes, random: true}.writeNamed(leader, c.keys, name)
}

// settle takes the snapshots that the last writes or the last move have made due.
func (c *cluster) settle() error { return save(slices.Concat(c.groups[0].addrs, c.groups[1].addrs)...) }

// move moves the data to the other group.
func (c *cluster) move(ctx context.Context) error {
	c.owner = 3 - c.owner
	return c.shard(ctx, "move", c.moving, strconv.Itoa(c.owner))
}

// throughput moves the data, and returns the MiB of values per second.
func (c *cluster) throughput(ctx context.Context) (float64, error) {
	begun := time.Now()
	if err := c.move(ctx); err != nil {
		return 0, err
	}
	took := time.Since(begun).Seconds()
	leader, err := c.groups[c.owner-1].target(false)
	if err != nil {
		return 0, err
	}
	size, err := keysOfGroup(leader)
	if err == nil && size.Int != int64(c.keys) {
		err = fmt.Errorf("%d of %d keys have arrived", size.Int, c.keys)
	}
	return float64(c.keys) * movedValueBytes / (1 << 20) / took, errors.Join(err, c.settle())
}

// keysOfGroup returns the DBSIZE of one group, although its cluster forwards.
func keysOfGroup(addr string) (resp.Value, error) {
	c, err := process.Dial(addr)
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	if _, err := c.Do("DISKV.ROUTES", "IDENTITY"); err != nil {
		return resp.Value{}, err
	}
	return c.Do("DBSIZE")
}

func (d shardData) besideBaseline(ctx context.Context, b *bench) (*bulkResults, error) {
	if b.baseline == "" {
		return nil, errors.New("no --baseline: name the directory with diskvd and diskvctl of the previous release")
	}
	ours, err := d.cluster(ctx, b, "new", filepath.Dir(b.diskvd))
	if err != nil {
		return nil, err
	}
	theirs, err := d.cluster(ctx, b, "old", b.baseline)
	if err != nil {
		return nil, err
	}
	return b.compareTwo(ctx, d.amount(b.settings),
		func() (float64, error) { return ours.throughput(ctx) },
		func() (float64, error) { return theirs.throughput(ctx) },
	)
}

// latencyOfMove writes to all shards through group 2, which forwards at least half of the writes at any time.
func (d shardData) latencyOfMove(ctx context.Context, b *bench) (*bulkResults, error) {
	c, err := d.cluster(ctx, b, "new", filepath.Dir(b.diskvd))
	if err != nil {
		return nil, err
	}
	member, err := c.groups[1].target(false)
	if err != nil {
		return nil, err
	}
	during := func() (float64, error) {
		ms, err := p99During(member, func() error { return c.move(ctx) })
		return ms, errors.Join(err, c.settle())
	}
	return b.compareTwo(ctx, d.amount(b.settings), during, func() (float64, error) { return b.usualP99(ctx, member) })
}
