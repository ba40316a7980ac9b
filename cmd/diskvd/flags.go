package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"diskv/paxos"
	"diskv/replica"
	"diskv/server"
	"diskv/server/config"
)

// flags is a flag set that also reads each flag from an environment variable.
type flags struct {
	*flag.FlagSet
	usage string
}

func newFlags(name, usage string) *flags {
	f := &flags{FlagSet: flag.NewFlagSet(name, flag.ContinueOnError), usage: usage}
	f.SetOutput(io.Discard) // run reports errors, once
	return f
}

// parse reads the environment and then the command line, which takes
// precedence.
func (f *flags) parse(args []string, env func(string) (string, bool), stdout io.Writer) error {
	var fault error
	f.VisitAll(func(fl *flag.Flag) {
		fl.Value = wanted{fl.Value}
		name := envName(fl.Name)
		if v, ok := env(name); ok && fault == nil {
			if err := f.Set(fl.Name, v); err != nil {
				fault = usageError{fmt.Errorf("environment variable %s: invalid value %q: %w", name, v, err)}
			}
		}
	})
	if fault != nil {
		return fault
	}
	switch err := f.Parse(args); {
	case err == flag.ErrHelp: //nolint:errorlint // the package returns it unwrapped, as it says
		f.help(stdout)
		return err
	case err != nil:
		return usageError{err}
	case f.NArg() > 0:
		return usageError{fmt.Errorf("unexpected argument %q: every setting is a flag", f.Arg(0))}
	}
	return nil
}

// given reports whether the command line or the environment sets a flag.
func (f *flags) given(name string) bool {
	found := false
	f.Visit(func(fl *flag.Flag) { found = found || fl.Name == name })
	return found
}

// wanted wraps the value of a flag so that its error names the accepted values.
type wanted struct{ flag.Value }

func (v wanted) Set(s string) error {
	err := v.Value.Set(s)
	if err == nil {
		return nil
	}
	getter, _ := v.Value.(flag.Getter)
	switch getter.Get().(type) {
	case bool:
		return errors.New("must be true or false")
	case time.Duration:
		return errors.New("must be a time with its unit, such as 100ms or 5s")
	case int, int64, uint64:
		return errors.New("must be a whole number, without a unit")
	}
	return err
}

// IsBoolFlag tells package flag that a boolean flag needs no value.
func (v wanted) IsBoolFlag() bool {
	b, ok := v.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

// envName returns the environment variable for a flag.
func envName(flag string) string {
	return "DISKV_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

func (f *flags) help(w io.Writer) {
	_, _ = fmt.Fprint(w, f.usage, "\nFlags (each has a twin in the environment, --dir is DISKV_DIR):\n\n")
	f.VisitAll(func(fl *flag.Flag) {
		arg, text := flag.UnquoteUsage(fl)
		line := "  --" + fl.Name
		if arg != "" {
			line += " " + arg
		}
		if fl.DefValue != "" && fl.DefValue != "false" && fl.DefValue != "0" {
			text += " (default " + fl.DefValue + ")"
		}
		_, _ = fmt.Fprintf(w, "%-32s %s\n", line, text)
	})
}

const serveUsage = `diskvd runs one replica of diskv, a replicated, persistent key/value server that
speaks the Redis protocol. An OK means: on the disks of a majority.

  diskvd                                    a single node: ./diskv-data, 127.0.0.1:7379
  diskvd --dir D --listen A --peers A0,A1,A2
                                            a member of a group, which diskvctl init
                                            forms once, when all its members run
  diskvd --shardmasters M0,M1,M2 ...        a member of one of several groups, which serves
                                            the shards that the shardmasters give its group
  diskvd shardmaster ...                    a member of the group that says which group
                                            owns which shard
  diskvd dev --replicas 3                   a whole group in one process, to try things
  diskvd version
`

// serveOptions holds the flags of a replica.
type serveOptions struct {
	flags        *flags
	opts         server.Options
	peers        string
	shardmasters string
	logFormat    string
	snapshot     int64
	upgradeDelay time.Duration
}

func serveFlags(f *flags) *serveOptions {
	o := &serveOptions{flags: f}
	memberFlags(f, o, "./diskv-data", "127.0.0.1:7379")
	valueFlags(f, o)
	f.Uint64Var(&o.opts.Group, "group", 1, "`number` of the replica group, from 1")
	forwardFlag(f, o, false)
	f.StringVar(&o.shardmasters, "shardmasters", "", "`addresses` of the shardmasters, with commas between; none: the group serves every shard")
	return o
}

// memberFlags defines the flags for a member of any group.
func memberFlags(f *flags, o *serveOptions, dir, listen string) {
	f.StringVar(&o.opts.Dir, "dir", dir, "data `directory`")
	f.StringVar(&o.opts.Listen, "listen", listen, "`address` for clients and peers: host:port or unix:/path")
	f.StringVar(&o.opts.Advertise, "advertise", "", "`address` under which others reach this member, if that is not --listen")
	f.StringVar(&o.peers, "peers", "", "`addresses` of all members of the group, by index, with commas between; none: a single node")
	f.IntVar(&o.opts.Index, "index", 0, "this member's `place` in --peers, from 0; not needed if --listen or --advertise is in --peers")
	f.BoolVar(&o.opts.Bootstrap, "bootstrap", false, "form the group without diskvctl init: for development and tests, on one machine and in new directories")
	tuningFlags(f, o)
	f.StringVar(&o.opts.HTTP, "http", "", "`address` for the status page, /metrics, /livez and /readyz; none: no HTTP")
	f.BoolVar(&o.opts.Pprof, "pprof", false, "serve Go profiles at /debug/pprof/ of --http")
}

// valueFlags defines the flags for members that store keys.
func valueFlags(f *flags, o *serveOptions) {
	f.IntVar(&o.opts.MaxValueBytes, "max-value-bytes", 8<<20, "longest key or value in `bytes`")
}

// forwardFlag defines the flag for forwarding commands.
func forwardFlag(f *flags, o *serveOptions, on bool) {
	f.BoolVar(&o.opts.Forward, "forward", on, "pass commands on to the member that has to execute them, for clients that do not follow redirects")
}

// tuningFlags defines the flags that all replicas of a process share.
func tuningFlags(f *flags, o *serveOptions) {
	f.Int64Var(&o.snapshot, "snapshot-min-bytes", 32<<20, "`bytes` of log below which no snapshot is taken")
	f.Int64Var(&o.opts.MaxMemoryBytes, "max-memory", 0, "`bytes` of memory for the process; the data may have half of it; 0: three quarters of the memory of the machine or cgroup")
	f.IntVar(&o.opts.MaxClients, "max-clients", 10_000, "highest `number` of client connections")
	f.Int64Var(&o.opts.MinFreeBytes, "min-free-bytes", 256<<20, "free `bytes` of disk below which writes are refused")
	f.DurationVar(&o.opts.SlowSync, "slow-sync", 100*time.Millisecond, "`time` of a sync of the log above which there is a warning, if one in a hundred is slower; 0: never")
	f.DurationVar(&o.upgradeDelay, "upgrade-delay", 24*time.Hour, "`time` for which an upgraded group can still be rolled back, before it uses new features")
	f.StringVar(&o.logFormat, "log", "text", "format of the log on standard error, `text|json`")
}

// options converts the flags to server options, or returns an error for an
// invalid flag.
func (o *serveOptions) options(logger *slog.Logger) (server.Options, error) {
	out := o.opts
	out.Logger = logger
	out.Replica = replica.Options{SnapshotMinBytes: o.snapshot, UpgradeDelay: max(o.upgradeDelay, 1)}
	if o.logFormat != "text" && o.logFormat != "json" {
		return out, fmt.Errorf("--log %q: must be text or json", o.logFormat)
	}
	if o.upgradeDelay < 0 {
		return out, fmt.Errorf("--upgrade-delay %v: must be 0, for none, or above", o.upgradeDelay)
	}
	if o.snapshot < 1 {
		return out, fmt.Errorf("--snapshot-min-bytes %d: must be above 0", o.snapshot)
	}
	if o.opts.MinFreeBytes < 1 {
		return out, fmt.Errorf("--min-free-bytes %d: must be above 0", o.opts.MinFreeBytes)
	}
	if o.opts.MaxClients < 1 {
		return out, fmt.Errorf("--max-clients %d: must be above 0", o.opts.MaxClients)
	}
	if out.MaxMemoryBytes == 0 {
		out.MaxMemoryBytes = config.DefaultMaxMemory()
	}
	out.Peers, out.Shardmasters = addresses(o.peers), addresses(o.shardmasters)
	if len(out.Shardmasters) > 0 {
		out.Service = paxos.ServiceSharded
	}
	return out, place(&out, o.flags.given("index"))
}

// addresses splits a comma-separated list.
func addresses(list string) []string {
	if list == "" {
		return nil
	}
	var out []string
	for a := range strings.SplitSeq(list, ",") {
		out = append(out, strings.TrimSpace(a))
	}
	return out
}
