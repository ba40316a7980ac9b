package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// filledGroup is a group of three with a dataset, whose followers lose their disks.
type filledGroup struct {
	*system
	bench   *bench
	data    dataset
	proxies []*proxy // between the members; nil: none
}

// group starts a group and fills it. The proxies end with ctx.
func (d dataset) group(ctx context.Context, b *bench, proxied bool) (*filledGroup, error) {
	a, err := process.FreePorts(2 * members)
	if err != nil {
		return nil, err
	}
	g := &filledGroup{bench: b, data: d}
	public := slices.Clone(a[:members])
	for i := 0; i < members && proxied; i++ {
		p, err := newProxy(a[i], 0)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, p.close)
		g.proxies = append(g.proxies, p)
		public[i] = p.addr
	}
	prefix := "diskv"
	if d.onDisk {
		prefix = "diskv-on-disk"
	}
	g.system = newDiskv(prefix, a[:members], public, a[members:], false)
	if d.onDisk { // about a quarter of the data
		memory := max(int(256*b.settings.Scale), 96)
		for _, p := range g.servers {
			p.line = append(p.line, "--max-memory", strconv.Itoa(memory)+"MiB")
		}
	}
	if err := b.launch(ctx, g.system); err != nil {
		return nil, err
	}
	for _, p := range g.servers { // an empty member must not form the group again
		p.line = slices.DeleteFunc(p.line, func(word string) bool { return word == "--bootstrap" })
	}
	return g, g.fill(ctx)
}

func (g *filledGroup) fill(ctx context.Context) error {
	leader, err := g.target(false)
	if err == nil && g.data.onDisk {
		err = process.Await(ctx, "values-on-disk", func() error {
			_, err := ask(leader, "CONFIG", "SET", "values-on-disk", "yes")
			return err
		})
	}
	if err == nil {
		err = g.data.fill(g.bench, leader)
	}
	if err != nil {
		return err
	}
	return save(g.addrs...)
}

// follower returns the index of a member that does not lead.
func (g *filledGroup) follower() (int, error) {
	addr, err := g.target(true)
	return slices.Index(g.addrs, addr), err
}

// rejoin wipes a follower, and returns the seconds from its start until it votes again.
func (g *filledGroup) rejoin(ctx context.Context) (float64, error) {
	i, err := g.wipeFollower()
	if err != nil {
		return 0, err
	}
	return g.bringBack(ctx, i)
}

// wipeFollower kills a follower, removes its data, and returns its index.
func (g *filledGroup) wipeFollower() (int, error) {
	i, err := g.follower()
	if err != nil {
		return 0, err
	}
	return i, g.bench.wipe(g.servers[i])
}

// bringBack starts a wiped member, and returns the seconds until it votes again.
func (g *filledGroup) bringBack(ctx context.Context, i int) (float64, error) {
	lost := g.servers[i]
	begun := time.Now()
	if err := lost.spawn(ctx, g.bench.dir); err != nil {
		return 0, err
	}
	took, err := secondsUntil(ctx, begun, func() error { return errors.Join(lost.Err(), votes(g.addrs[i])) })
	if err != nil {
		return 0, err
	}
	return took, process.Await(ctx, "the keys", func() error { return g.data.check(g.bench, g.addrs[i]) })
}

// votes returns an error until a member that has lost its disk votes in a new epoch.
func votes(addr string) error {
	info, err := ask(addr, "INFO")
	if err != nil {
		return err
	}
	if f := resp.InfoFields(info.Str); f["phase"] != "member" || f["epoch"] == "0" {
		return fmt.Errorf("%s has the phase %s in epoch %s", addr, f["phase"], f["epoch"])
	}
	return nil
}

// compareSmallRejoins measures a lost disk with many keys.
func compareSmallRejoins(ctx context.Context, b *bench) (*bulkResults, error) {
	d := smallValues
	g, err := d.group(ctx, b, false)
	if err != nil {
		return nil, err
	}
	primary, err := d.filledNode(ctx, b, valkey, primaryLine)
	if err != nil {
		return nil, err
	}
	return b.compareTwo(ctx, d.amount(b.settings),
		func() (float64, error) { return g.rejoin(ctx) },
		func() (float64, error) { return d.fullCopy(ctx, b, primary.addrs[0]) },
	)
}

// compareRejoins measures all cases of a lost disk with large values, which share their data and their references.
func compareRejoins(ctx context.Context, b *bench) (map[string]*bulkResults, error) {
	d := largeValues
	inMemory, err := d.group(ctx, b, false)
	if err != nil {
		return nil, err
	}
	onDisk, err := valuesOnDisk.group(ctx, b, false)
	if err != nil {
		return nil, err
	}
	primary, err := d.filledNode(ctx, b, valkey, primaryLine)
	if err != nil {
		return nil, err
	}
	var (
		idle     = &side{name: "an idle group, s", measure: func() (float64, error) { return inMemory.rejoin(ctx) }}
		fullCopy = &side{name: "Valkey's full copy, s", measure: func() (float64, error) { return d.fullCopy(ctx, b, primary.addrs[0]) }}
		cold     = &side{name: "values on disk, s", measure: func() (float64, error) { return onDisk.rejoin(ctx) }}
		files    = &side{name: "a plain copy, s", measure: onDisk.plainCopy}
		loaded   = &side{name: "under load, s", measure: func() (float64, error) { return inMemory.rejoinUnderLoad(ctx) }}
		p99      = &side{name: "p99 during a recovery, ms", measure: func() (float64, error) { return inMemory.p99OfRejoin(ctx) }}
		usual    = &side{name: "the usual p99, ms", measure: func() (float64, error) { return inMemory.usualP99(ctx) }}
	)
	if err := b.inTurn(ctx, usual, p99, loaded, idle, fullCopy, cold, files); err != nil {
		return nil, err
	}
	a := d.amount(b.settings)
	return map[string]*bulkResults{
		"rejoin-large":   idle.beside(fullCopy, a),
		"rejoin-cold":    cold.beside(fullCopy, a),
		"rejoin-copy":    cold.beside(files, a),
		"rejoin-loaded":  loaded.beside(idle, a),
		"rejoin-latency": p99.beside(usual, a),
	}, nil
}

func primaryLine(dir, addr string) []string {
	return append(valkeyLine(dir, addr), "--repl-diskless-sync-delay", "0")
}

// fullCopy returns the seconds until a new replica of Valkey has the data, also in its append-only file.
func (d dataset) fullCopy(ctx context.Context, b *bench, primary string) (float64, error) {
	replica, err := b.launchAlone(ctx, valkey, "replica", durableValkeyLine)
	if err != nil {
		return 0, err
	}
	addr, begun := replica.addrs[0], time.Now()
	host, port, _ := net.SplitHostPort(primary)
	if _, err := ask(addr, "REPLICAOF", host, port); err != nil {
		return 0, err
	}
	took, err := secondsUntil(ctx, begun,
		reports(addr, "master_link_status:up", "\nloading:0", "aof_enabled:1", "aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0"))
	if err != nil {
		return 0, err
	}
	if err := d.check(b, addr); err != nil {
		return 0, err
	}
	return took, b.wipe(replica.servers[0])
}

// plainCopy returns the seconds that it takes to send the leader's snapshot and value files over loopback, and to fsync them.
func (g *filledGroup) plainCopy() (float64, error) {
	leader, err := g.target(false)
	if err != nil {
		return 0, err
	}
	source := filepath.Join(g.bench.dir, g.servers[slices.Index(g.addrs, leader)].name, "snapshot")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer func() { _ = l.Close() }()
	begun := time.Now()
	out, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return 0, err
	}
	sent := make(chan error, 1)
	go func() { sent <- errors.Join(sendFiles(out, source), out.Close()) }()
	path := filepath.Join(g.bench.dir, "copy")
	err = receiveFile(l, path)
	took := time.Since(begun).Seconds()
	return took, errors.Join(err, <-sent, os.Remove(path))
}

func sendFiles(to net.Conn, dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		_, err = io.Copy(to, f)
		return errors.Join(err, f.Close())
	})
}

func receiveFile(l net.Listener, path string) error {
	in, err := l.Accept()
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, in)
	return errors.Join(err, f.Sync(), f.Close())
}

// rejoinAtDistance sends both sides through the proxies, so that both pay for their CPU time.
func (d dataset) rejoinAtDistance(ctx context.Context, b *bench) (*bulkResults, error) {
	g, err := d.group(ctx, b, true)
	if err != nil {
		return nil, err
	}
	with := func(roundTrip time.Duration) func() (float64, error) {
		return func() (float64, error) {
			for _, p := range g.proxies {
				p.setDelay(roundTrip / 2)
			}
			return g.rejoin(ctx)
		}
	}
	return b.compareTwo(ctx, d.amount(b.settings), with(20*time.Millisecond), with(0))
}

// rejoinUnderLoad is rejoin while clients write as fast as they can.
func (g *filledGroup) rejoinUnderLoad(ctx context.Context) (float64, error) {
	leader, err := g.target(false)
	if err != nil {
		return 0, err
	}
	// Its few keys add little to the data.
	host, port, _ := net.SplitHostPort(leader)
	line := slices.Concat([]string{"valkey-benchmark", "-h", host, "-p", port, "-c", "50", "-P", "16", "-r", "10000", "-q", "-l"}, setCommand)
	load, err := process.Spawn(plainCommand(ctx, g.bench.dir, line), filepath.Join(g.bench.dir, "load.log"))
	if err != nil {
		return 0, err
	}
	took, err := g.rejoin(ctx)
	err = errors.Join(err, load.Err())
	load.Kill()
	if err != nil {
		return 0, err
	}
	return took, save(g.addrs...) // an idle group has no such log to send
}

// p99OfRejoin returns the result of [p99During] for a recovery.
func (g *filledGroup) p99OfRejoin(ctx context.Context) (float64, error) {
	leader, err := g.target(false)
	if err != nil {
		return 0, err
	}
	i, err := g.wipeFollower()
	if err != nil {
		return 0, err
	}
	// The first write after a crash waits for the lease of the lost member. That belongs to the crash, not to the recovery.
	if _, err := ask(leader, "SET", "steady:0", value); err != nil {
		return 0, err
	}
	syscall.Sync()
	return p99During(leader, func() error {
		_, err := g.bringBack(ctx, i)
		return err
	})
}

func (g *filledGroup) usualP99(ctx context.Context) (float64, error) {
	leader, err := g.target(false)
	if err != nil {
		return 0, err
	}
	return g.bench.usualP99(ctx, leader)
}
