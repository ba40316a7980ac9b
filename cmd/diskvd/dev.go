package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/collector"
	"diskv/paxos"
	"diskv/server"
)

// devOptions are the flags of diskvd dev.
type devOptions struct {
	serveOptions
	dir                    string
	replicas, groups, port int
	httpPort               int // 0: no HTTP
}

// maxDevGroups limits the groups in one process. Experiments need no more.
const maxDevGroups = 16

func devCommand(frame *frame) *cobra.Command {
	o := &devOptions{serveOptions: serveOptions{frame: frame}}
	cmd := &cobra.Command{
		Use: "dev", Short: "Run a whole cluster in one process, for development", Args: cli.Arguments(0, 0), RunE: o.run,
		Example: `  diskvd dev --replicas 3             one group
  diskvd dev --replicas 3 --groups 2  two groups and their shardmasters`,
	}
	f := cmd.Flags()
	o.tuningFlags(f)
	bind(f, "log", &o.logFormat)
	o.storeFlags(f)
	f.StringVar(&o.dir, "dir", "./diskv-dev", "`directory` that holds the members' directories")
	f.IntVar(&o.replicas, "replicas", 3, "`number` of members of each group, 1 to 7")
	f.IntVar(&o.groups, "groups", 1, "`number` of groups; more than one also starts shardmasters")
	f.IntVar(&o.port, "port", 7379, "`port` of the first member on 127.0.0.1; the others use the following ports")
	f.IntVar(&o.httpPort, "http-port", 0, "`port` of the first member's status page; the others use the following ports (default: no HTTP)")
	f.BoolVar(&o.opts.Pprof, "pprof", false, "serve Go profiles at /debug/pprof/; requires --http-port")
	return cmd
}

// run runs the cluster until the context of cmd ends.
func (o *devOptions) run(cmd *cobra.Command, _ []string) error {
	ctx, stdout := cmd.Context(), cmd.OutOrStdout()
	opts, err := o.options(cmd)
	err = cmp.Or(o.check(), err)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	o.warnings.flush(opts.Logger)
	collector.Configure(opts.MaxMemoryBytes)
	opts.MaxMemoryBytes /= int64(o.nodes())
	members := o.members(opts)
	for i := range members {
		if o.httpPort != 0 {
			members[i].opts.HTTP = net.JoinHostPort("127.0.0.1", strconv.Itoa(o.httpPort+i))
		}
	}
	var nodes []*server.Node
	for _, m := range members {
		n, err := server.Open(m.opts)
		if err != nil {
			for _, n := range nodes {
				n.Close()
			}
			return fmt.Errorf("%s: %w", m.name, err)
		}
		nodes = append(nodes, n)
	}
	if o.groups == 1 {
		_, _ = fmt.Fprintf(stdout, "A group of %d replicas in %s. Try:\n\n  redis-cli -c -p %d set greeting hello\n  redis-cli -c -p %d get greeting\n\nCtrl-C stops it.\n",
			o.replicas, o.dir, o.port, o.port)
		return runAll(ctx, members, nodes, nil)
	}
	return runAll(ctx, members, nodes, func(ctx context.Context) error { return o.joinGroups(ctx, members, stdout) })
}

// check validates the flags and reports the first invalid one.
func (o *devOptions) check() error {
	switch {
	case o.replicas < 1 || o.replicas > paxos.MaxReplicas:
		return fmt.Errorf("--replicas %d: must be 1 to %d", o.replicas, paxos.MaxReplicas)
	case o.groups < 1 || o.groups > maxDevGroups:
		return fmt.Errorf("--groups %d: must be 1 to %d", o.groups, maxDevGroups)
	case o.port < 1 || o.port+o.nodes()-1 > 65535:
		return fmt.Errorf("--port %d: must be 1 to %d", o.port, 65536-o.nodes())
	case o.httpPort < 0 || o.httpPort+o.nodes()-1 > 65535:
		return fmt.Errorf("--http-port %d: must be 1 to %d", o.httpPort, 65536-o.nodes())
	case o.opts.Pprof && o.httpPort == 0:
		return errors.New("--pprof requires --http-port")
	}
	return nil
}

// nodes returns the number of replicas, including the shardmasters.
func (o *devOptions) nodes() int {
	if o.groups == 1 {
		return o.replicas
	}
	return (o.groups + 1) * o.replicas
}

// devMember is one replica of the cluster.
type devMember struct {
	name string
	opts server.Options
}

// members returns the replicas of all groups, followed by the shardmasters if
// there is more than one group.
func (o *devOptions) members(base server.Options) []devMember {
	base.Bootstrap = true
	if o.groups == 1 {
		base.Group = 1
		return o.group(base, 0, "replica", filepath.Join(o.dir, "replica-"))
	}
	masters := base
	masters.Service, masters.Forward = paxos.ServiceShardmaster, false // they have no sessions for forwarded changes
	last := o.group(masters, o.groups, "shardmaster", filepath.Join(o.dir, "shardmaster-"))
	var all []devMember
	for g := range o.groups {
		member := base
		member.Group, member.Service, member.Shardmasters = uint64(g+1), paxos.ServiceSharded, last[0].opts.Peers
		name := "group " + strconv.Itoa(g+1)
		all = append(all, o.group(member, g, name+", replica", filepath.Join(o.dir, "group-"+strconv.Itoa(g+1), "replica-"))...)
	}
	return append(all, last...)
}

// group returns the replicas of one group. Their ports follow those of the
// groups before it.
func (o *devOptions) group(base server.Options, before int, name, dir string) []devMember {
	var members []devMember
	for i := range o.replicas {
		base.Peers = append(base.Peers, net.JoinHostPort("127.0.0.1", strconv.Itoa(o.port+before*o.replicas+i)))
	}
	for i := range o.replicas {
		base.Index, base.Listen, base.Dir = i, base.Peers[i], dir+strconv.Itoa(i)
		members = append(members, devMember{name: name + " " + strconv.Itoa(i), opts: base})
	}
	return members
}

// runAll runs the nodes and the function setup until ctx ends or one of them
// fails.
func runAll(ctx context.Context, members []devMember, nodes []*server.Node, setup func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(nodes)+1)
	var running sync.WaitGroup
	for i, n := range nodes {
		running.Go(func() {
			defer cancel()
			if err := server.Run(ctx, n); err != nil {
				errs[i] = fmt.Errorf("%s: %w", members[i].name, err)
			}
		})
	}
	if setup != nil {
		running.Go(func() {
			if err := setup(ctx); err != nil && ctx.Err() == nil {
				errs[len(nodes)] = err
				cancel()
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}
