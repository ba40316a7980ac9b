package main

import (
	"context"
	"slices"
	"time"

	"diskv/tests/support/process"
)

// Few deployments look like the main comparison. Applications connect through the proxy, the volumes of clouds have a slow fsync,
// and most people run Redis with appendfsync everysec. Each of these setups gets the same two loads.

// setup says how diskv and its reference run.
type setup struct {
	name        string // of the part, and the prefix of its rows
	appendfsync string // of Valkey
	proxied     bool
	slowDisk    bool
}

var (
	behindProxy    = setup{name: "proxy", appendfsync: "always", proxied: true}
	onSlowDisks    = setup{name: "slow-disk", appendfsync: "always", slowDisk: true}
	besideEverysec = setup{name: "everysec", appendfsync: "everysec"}
)

// slowFsync delays each fsync of the command behind it by a millisecond, and stops it at no other system call.
var slowFsync = []string{
	"strace", "-D", "-f", "-qq", "--seccomp-bpf", "-o", "/dev/null", "-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_exit=1000",
}

func (s setup) part() part { return bulkPart(s.name, s.compare) }

// compare measures both loads at diskv's leader or its proxy, and at Valkey's primary.
func (s setup) compare(ctx context.Context, b *bench) (map[string]*bulkResults, error) {
	ours, theirs, err := s.start(ctx, b)
	if err != nil {
		return nil, err
	}
	manyClients := func(ctx context.Context, addr string, _ time.Duration) (float64, error) {
		r, err := b.benchmark(ctx, concurrentWrites, addr)
		return r.Throughput, err
	}
	rows := make(map[string]*bulkResults)
	for suffix, load := range map[string]sharedLoad{"-clients": manyClients, "-mixed": mixedPipelines} {
		at := func(addr string) func() (float64, error) {
			return func() (float64, error) { return load(ctx, addr, b.settings.Duration) }
		}
		rows[s.name+suffix], err = b.compareTwo(ctx, amount{}, at(ours), at(theirs))
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// start starts both systems, and returns the addresses for their loads.
func (s setup) start(ctx context.Context, b *bench) (ours, theirs string, _ error) {
	systems, err := newSystems(valkey, false)
	if err != nil {
		return "", "", err
	}
	systems = []*system{systems[0], newValkey(valkey, s.appendfsync, systems[1].addrs)}
	if s.slowDisk {
		for _, p := range slices.Concat(systems[0].servers, systems[1].servers) {
			p.line = slices.Concat(slowFsync, p.line)
		}
	}
	if _, err := b.start(ctx, systems...); err != nil {
		return "", "", err
	}
	if err := b.keepAwake(ctx); err != nil {
		return "", "", err
	}
	ours, err = systems[0].target(false)
	if err != nil || !s.proxied {
		return ours, systems[1].addrs[0], err
	}
	proxy, err := b.launchProxy(ctx, ours)
	if err != nil {
		return "", "", err
	}
	return proxy.addrs[0], systems[1].addrs[0], nil
}

// launchProxy starts diskvd proxy for a list of members.
func (b *bench) launchProxy(ctx context.Context, members string) (*system, error) {
	a, err := process.FreePorts(1)
	if err != nil {
		return nil, err
	}
	proxy := single("diskvd proxy", a[0], "./diskvd", "proxy", "--members", members, "--listen", a[0])
	return proxy, b.launch(ctx, proxy)
}
