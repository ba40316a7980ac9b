// Command diskvd is the diskv server: one replica of a group, or a whole group
// in one process for development.
//
//	diskvd                                      a single node: ./diskv-data, 127.0.0.1:7379
//	diskvd --dir D --listen A --peers A0,A1,A2  a member of a group
//	diskvd --dir D --listen A --join A0         a new member of a running group
//	diskvd --shardmasters M0,M1,M2 ...          a member of one of several groups
//	diskvd shardmaster ...                      a member of the shardmaster group
//	diskvd proxy --members A0,A1,A2             beside an application, for which a failover is then only a pause
//	diskvd dev --replicas 3                     a group in one process
//	diskvd demo                                 three processes that survive kill -9 and a lost disk
//
// Every flag can also be set by an environment variable: --max-clients by
// DISKV_MAX_CLIENTS, or in the file of --config. A flag overrides its variable, and both override
// the file. The exit status is 0 after a clean stop, 2 for wrong usage, 3 for a member that was removed
// or replaced or whose --replace was refused, and 1 for all other errors.
package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/internal/sys/collector"
	"diskv/paxos"
	"diskv/server"
	"diskv/server/redis"
)

func main() {
	relaxTimers()
	signal.Ignore(syscall.SIGPIPE) // the reader of the log may end
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.LookupEnv, onHangup, os.Stdout, os.Stderr))
}

// run is main with its environment as parameters, for tests.
func run(ctx context.Context, args []string, env func(string) (string, bool), hangups hangupSource, stdout, stderr io.Writer) int {
	f := newFrame(env, hangups, stderr)
	defer f.stderr.Flush()
	p := &cli.Program{Out: stdout, Err: f.stderr, OnWarning: f.warnings.add, OwnHelp: true}
	member := &serveOptions{frame: f}
	master := &serveOptions{frame: f}
	root := cli.Root(serveCommand(member))
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Flags().Lookup("log") != nil { // the command runs members or the proxy
			p.WarnOfVariables(settingsOf(cmd), env)
		}
		if cmd.DisableFlagParsing { // see parseAllFlags
			return nil
		}
		return cli.Environment(cmd.Flags(), env)
	}
	dev, proxy, shardmaster := devCommand(f), proxyCommand(f), shardmasterCommand(master)
	cli.GroupFlags(root, flagGroups())
	cli.GroupFlags(shardmaster, flagGroups())
	root.AddCommand(demoCommand(), dev, proxy, shardmaster, p.VersionCommand())
	adviseOnHabits(root)
	adviseOnSplitLists(root, proxy, shardmaster)
	root.SetHelpCommand(nil) // cobra's default
	root.SetVersionTemplate("diskvd {{.Version}}\n")
	if mayAskForCheck(args, env) {
		member.parseAllFlags(root)
		master.parseAllFlags(shardmaster)
	}
	err := p.Execute(ctx, root, args)
	f.warnings.flush(slog.New(slog.NewTextHandler(f.stderr, nil))) // they may explain a usage error
	return p.Exit(err)
}

// settingsOf returns the settings whose variables may be in the environment of a command.
func settingsOf(cmd *cobra.Command) []string {
	names := slices.Clone(cli.ToolSettings)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		names = append(names, f.Name)
		if f.Name == "cluster-secret-file" {
			names = append(names, "cluster-secret")
		}
	})
	return names
}

func serveCommand(o *serveOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use: "diskvd", Version: release.Version, RunE: o.survivingHangups(o.run),
		Long: `diskvd runs one member of diskv, a replicated, persistent key/value server that speaks
the Redis protocol. It acknowledges a write once a majority has it on disk.

Every flag can also be set in the environment: --max-clients as DISKV_MAX_CLIENTS.
--config reads a redis.conf, in which every flag is a directive too.
Sizes and durations take units: 2gb, 512MiB, 100ms, 7d. docs/settings.md lists all settings.

The exit status is 0 after a clean stop, 1 after an error, and 2 for wrong usage. It is 3 for a
member that was removed or replaced, or whose --replace was refused. A supervisor should not
restart such a member.`,
		Example: `  diskvd                                      a single node
  diskvd --config /etc/redis/redis.conf       a single node with the settings of Redis
  diskvd --config diskv.conf --check          list all problems of that file
  diskvd --dir D --listen A --peers A0,A1,A2  a member of a group; then run diskvctl init once
  diskvd --dir D --listen A --join A0         a new member of the running group of A0
  diskvd --shardmasters M0,M1,M2 ...          a member of a group in a sharded cluster`,
	}
	f := cmd.Flags()
	o.memberFlags(f)
	o.storeFlags(f)
	bind(f, "sentinel-listen", &o.opts.SentinelListen)
	bind(f, "sentinel-open", &o.opts.SentinelOpen)
	bind(f, "source-ca-file", &o.opts.SourceTLS.CA)
	bind(f, "source-cert-file", &o.opts.SourceTLS.Cert)
	bind(f, "source-key-file", &o.opts.SourceTLS.Key)
	bind(f, "group", &o.opts.Group)
	bind(f, "shardmasters", &o.shardmasters)
	return cmd
}

func shardmasterCommand(o *serveOptions) *cobra.Command {
	o.opts.Service = paxos.ServiceShardmaster
	cmd := &cobra.Command{
		Use: "shardmaster", Short: "Run a member of the group that assigns shards to groups", Args: cli.Arguments(0, 0), RunE: o.survivingHangups(o.run),
		Long: `Run a shardmaster. A sharded cluster has one group of shardmasters, which assigns shards
to the other groups. Start all its members, run diskvctl init once, and pass their
addresses to the other groups as --shardmasters. Manage the cluster with diskvctl shard.`,
		Example: "  diskvd shardmaster --dir D --listen A --peers M0,M1,M2",
	}
	o.memberFlags(cmd.Flags())
	replaceDefault(cmd.Flags(), "dir", &o.opts.Dir, "./diskv-shardmaster")
	replaceDefault(cmd.Flags(), "listen", &o.opts.Listen, "127.0.0.1:7378")
	return cmd
}

// run runs one node until the context of cmd ends.
func (o *serveOptions) run(cmd *cobra.Command) error {
	if o.check {
		return o.runCheck(cmd)
	}
	if err := o.readConfig(cmd.Flags()); err != nil {
		return cli.UsageError{Err: err}
	}
	o.ignoreAdminShell()
	for {
		err := o.runInPlace(cmd)
		o.latecomer = errors.Is(err, errLatecomer)
		if !o.latecomer && !o.comesBack(err) {
			return withExitStatus(err)
		}
	}
}

// runInPlace runs a node for as long as it has the same place in its group.
func (o *serveOptions) runInPlace(cmd *cobra.Command) error {
	opts, err := o.options(cmd)
	if err != nil {
		return cli.UsageError{Err: o.locate(err)}
	}
	opts.Unprotected = !o.protected
	err = o.readShared(&opts)
	if err == nil {
		err = checkOptions(opts)
	}
	if err != nil {
		return cli.UsageError{Err: o.locate(err)}
	}
	if err := o.checkLogName(); err != nil {
		return cli.UsageError{Err: err}
	}
	o.warnOfRelativeArchive(opts.Archive)
	if err := o.openLog(opts.Logger, opts.TLS); err != nil {
		return err
	}
	defer o.closeLog()
	o.warnOfRedisData(opts, cmd.ErrOrStderr())
	collector.Configure(opts.MaxMemoryBytes)
	ctx, stop := whileFounder(cmd.Context(), opts)
	defer stop()
	placed, err := takePlace(ctx, &opts, cmd.Flags())
	if placed && err == nil {
		err = o.serve(ctx, opts)
	}
	switch {
	case err == nil && errors.Is(context.Cause(ctx), errLatecomer):
		return errLatecomer
	case err != nil && o.log.path != "" && !o.comesBack(err):
		opts.Logger.Error("failed", "error", err)
	}
	return err
}

// checkOptions reports the first fault in the options, their directives and their ACL file.
func checkOptions(opts server.Options) error {
	if err := opts.Complete(); err != nil {
		return err
	}
	return redis.CheckFiles(&opts)
}

// serve runs a node until ctx ends.
func (o *serveOptions) serve(ctx context.Context, opts server.Options) error {
	n, err := server.Open(opts)
	if err != nil {
		return err
	}
	_ = os.Remove(filepath.Join(opts.Dir, literalFile)) // both readings agree by now
	defer writePID(o.pidFile, opts.Logger)()
	o.reportStart(opts.Logger)
	return server.Run(ctx, n)
}
