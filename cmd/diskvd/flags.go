package main

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"diskv/internal/cli"
	"diskv/internal/conf"
	"diskv/internal/groupopt"
	"diskv/kv"
	"diskv/server"
	"diskv/server/config"
)

// serveOptions holds the flags of a replica.
type serveOptions struct {
	opts         server.Options
	peers        []string // a list for each occurrence of the flag
	shardmasters []string
	join         []string
	replace      string
	read         string
	logFormat    string
	log          logFile
	snapshot     int64
	upgradeDelay time.Duration
	protected    bool
	check        bool
	env          func(string) (string, bool)
	onHangup     hangupSource
	warnings     *warnings
	latecomer    bool // see errLatecomer

	// From the file of --config.
	places    map[string]conf.Directive // of the flags that it has set
	password  string                    // the first one of a sharded cluster
	pidFile   string
	redisData string // the path of a dump or an append-only file
}

// flagGroups orders the help.
var flagGroups = []cli.FlagGroup{
	{Heading: "Common flags", Flags: "dir listen max-memory http config check"},
	{Heading: "Members of a group", Flags: "peers join replace advertise index await-place await-init bootstrap election-timeout upgrade-delay"},
	{Heading: "Passwords and TLS", Flags: "password-file cluster-secret-file protected-mode tls-cert-file tls-key-file tls-ca-file tls-auth-clients"},
	{Heading: "Backups", Flags: "archive archive-retention backup-public-key"},
	{Heading: "Limits", Flags: "max-clients max-value-bytes max-copy-throughput databases min-free-bytes snapshot-min-bytes"},
	{Heading: "Clients of Sentinel", Flags: "sentinel-listen sentinel-name sentinel-open"},
	{Heading: "Following a Redis", Flags: "source-ca-file source-cert-file source-key-file"},
	{Heading: "Sharding", Flags: "shardmasters group forward"},
	{Heading: "Logs and debugging", Flags: "log log-file slow-sync pprof enable-debug-command enable-shutdown-command"},
}

// memberFlags defines the flags for a member of any group.
func (o *serveOptions) memberFlags(f *pflag.FlagSet, dir, listen string) {
	f.StringVar(&o.opts.ConfigFile, "config", "", "`file` in the syntax of redis.conf, with these flags as further directives; flags and variables override it")
	f.BoolVar(&o.check, "check", false, "list all problems of the config file and the flags, and exit without a start")
	f.StringVar(&o.opts.Dir, "dir", dir, "data `directory`")
	f.StringVar(&o.opts.Listen, "listen", listen, "`address` for clients and peers: host:port or unix:/path")
	f.StringVar(&o.opts.Advertise, "advertise", "", "`address` at which others reach this member (default: --listen)")
	f.StringArrayVar(&o.peers, "peers", nil, "comma-separated `addresses` of all members, in the same order everywhere (default: a single node)")
	f.IntVar(&o.opts.Index, "index", 0, "this member's `position` in --peers, from 0 (default: that of --advertise or --listen)")
	f.StringArrayVar(&o.join, "join", nil, "comma-separated `addresses` of members of a running group, which an empty member joins")
	f.StringVar(&o.replace, "replace", "", "`id` of a dead member whose place --join takes")
	f.BoolVar(&o.opts.AwaitPlace, "await-place", false, "without a place in the group, or after a removal, wait until diskvctl member adds this address")
	f.BoolVar(&o.opts.AwaitInit, "await-init", false, "with an empty directory, wait for diskvctl init even as a single node")
	f.BoolVar(&o.opts.Bootstrap, "bootstrap", false, "form the group without diskvctl init; only on one machine and in new directories")
	o.tuningFlags(f)
	cli.Verbatim(f, "archive") // see sharedSettings
	f.StringVar(&o.log.path, "log-file", "", "`file` for the log instead of standard error; SIGHUP reopens it")
	f.StringVar(&o.opts.PasswordFile, "password-file", "", "`file` with the first password of the default user (default: DISKV_PASSWORD)")
	f.StringVar(&o.opts.ClusterSecretFile, "cluster-secret-file", "", "`file` with the secret by which members know each other (default: DISKV_CLUSTER_SECRET)")
	f.StringVar(&o.opts.TLS.Cert, "tls-cert-file", "", "PEM `file` with this member's certificate; clients, members and HTTP then need TLS")
	f.StringVar(&o.opts.TLS.Key, "tls-key-file", "", "PEM `file` with the key of the certificate")
	f.StringVar(&o.opts.TLS.CA, "tls-ca-file", "", "PEM `file` with the CA certificates of members and clients (default: those of the system)")
	f.BoolVar(&o.opts.TLSAuthClients, "tls-auth-clients", false, "demand a certificate from every client")
	f.BoolVar(&o.protected, "protected-mode", true, "without a password, accept only connections from this machine")
	f.StringVar(&o.opts.ShutdownCommand, "enable-shutdown-command", "", "`clients` that may use SHUTDOWN: no, local or yes (default local for a single node, else no)")
	f.StringVar(&o.opts.HTTP, "http", "", "`address` for the status page, /metrics, /livez and /readyz (default: no HTTP)")
	f.BoolVar(&o.opts.Pprof, "pprof", false, "serve Go profiles at /debug/pprof/; requires --http")
}

// storeFlags defines the flags for members that store keys.
func (o *serveOptions) storeFlags(f *pflag.FlagSet) {
	f.IntVar(&o.opts.Databases, "databases", kv.DefaultDatabases, "`number` of databases for SELECT; a sharded cluster has one")
	f.IntVar(&o.opts.MaxValueBytes, "max-value-bytes", 0,
		"maximum size of a value in `bytes` (default: a sixteenth of --max-memory, from 8 to 512 MiB)")
	f.StringVar(&o.opts.SentinelName, "sentinel-name", config.DefaultSentinelName, "`name` of the group for Sentinel clients")
	f.StringVar(&o.opts.DebugCommand, "enable-debug-command", "local", "`clients` that may use DEBUG on the data: no, local or yes")
	f.BoolVar(&o.opts.Forward, "forward", true, "forward commands to the responsible leader instead of replying MOVED; with --shardmasters only if given")
}

// tuningFlags defines the flags that all replicas of a process share.
func (o *serveOptions) tuningFlags(f *pflag.FlagSet) {
	f.StringVar(&o.opts.Archive, "archive", "", "`location` of a continuous backup, which the group keeps for all members: a shared directory or s3://BUCKET/PREFIX")
	f.DurationVar(&o.opts.ArchiveRetention, "archive-retention", 7*24*time.Hour, "age up to which --archive keeps every moment; 0 keeps everything")
	f.StringVar(&o.opts.BackupPublicKey, "backup-public-key", "", "first `key` of age for which the group encrypts its backups; diskvctl option set changes it")
	f.Int64Var(&o.snapshot, "snapshot-min-bytes", 32<<20, "minimum log size in `bytes` before a snapshot is taken")
	f.Int64Var(&o.opts.MaxMemoryBytes, "max-memory", 0, "memory limit of the process in `bytes`; data may use up to 80% (default: 90% of RAM, the cgroup or ulimit -v)")
	f.IntVar(&o.opts.MaxClients, "max-clients", 10_000, "maximum `number` of client connections")
	f.Int64Var(&o.opts.MaxCopyThroughput, "max-copy-throughput", 0, "cap in `bytes` per second for full copies and shard moves (default: none)")
	f.Int64Var(&o.opts.MinFreeBytes, "min-free-bytes", 256<<20, "refuse writes when the disk has fewer free `bytes`")
	f.DurationVar(&o.opts.Replica.ElectionTimeout, "election-timeout", 0,
		"silence of the leader before an election; at least ten round trips between the members (default 300ms)")
	f.DurationVar(&o.opts.SlowSync, "slow-sync", 100*time.Millisecond, "warn when the 99th percentile of fsync latency exceeds this; 0 disables the warning")
	f.DurationVar(&o.upgradeDelay, "upgrade-delay", 24*time.Hour, "rollback window: how long an upgraded group waits before it uses new features")
	f.StringVar(&o.logFormat, "log", "text", "`format` of the log on standard error: text or json")
	f.StringVar(&o.read, "read", "quorum", "quorum or lease; a quorum confirms every read in both cases")
	f.Lookup("read").Hidden = true // only for the command lines from before release 0.1
}

// options converts the flags to server options, or returns an error for an
// invalid flag.
func (o *serveOptions) options(cmd *cobra.Command) (server.Options, error) {
	out := o.opts
	out.Replica.SnapshotMinBytes, out.Replica.UpgradeDelay = o.snapshot, max(o.upgradeDelay, 1)
	log := cmd.ErrOrStderr()
	if o.log.path != "" {
		log = &o.log
	}
	out.LogLevel = new(slog.LevelVar)
	handling := &slog.HandlerOptions{Level: out.LogLevel}
	switch o.logFormat {
	case "text":
		out.Logger = slog.New(slog.NewTextHandler(log, handling))
	case "json":
		out.Logger = slog.New(slog.NewJSONHandler(log, handling))
	default:
		return out, fmt.Errorf("--log %q: must be text or json", o.logFormat)
	}
	if o.read != "quorum" && o.read != "lease" {
		return out, fmt.Errorf("--read %q: must be quorum or lease", o.read)
	}
	if t := out.Replica.ElectionTimeout; t != 0 && (t < 150*time.Millisecond || t > time.Minute) {
		return out, fmt.Errorf("--election-timeout %v: must be between 150ms, which is three heartbeats, and 1m", t)
	}
	if o.upgradeDelay < 0 {
		return out, fmt.Errorf("--upgrade-delay %v: must not be negative", o.upgradeDelay)
	}
	if o.snapshot < 1 {
		return out, fmt.Errorf("--snapshot-min-bytes %d: must be above 0", o.snapshot)
	}
	if o.opts.MinFreeBytes < 1 {
		return out, fmt.Errorf("--min-free-bytes %d: must be above 0", o.opts.MinFreeBytes)
	}
	if o.opts.Databases == 0 && cmd.Flags().Changed("databases") {
		return out, fmt.Errorf("--databases 0: must be between 1 and %d", kv.MaxDatabases)
	}
	if o.opts.MaxClients < 1 {
		return out, fmt.Errorf("--max-clients %d: must be above 0", o.opts.MaxClients)
	}
	if out.MaxMemoryBytes == 0 {
		out.MaxMemoryBytes = config.DefaultMaxMemory()
	}
	out.Named = []string{}
	for option := range groupopt.Count {
		if cmd.Flags().Changed(option.String()) {
			out.Named = append(out.Named, option.String())
		}
	}
	if err := o.readPlace(&out, cmd.Flags()); err != nil {
		return out, err
	}
	followService(&out, cmd.Flags())
	return out, nil
}

// doubleDashes accepts -dir for --dir, as Go's package flag did before release 0.1.
func doubleDashes(args []string) []string {
	args = slices.Clone(args)
	for i, arg := range args {
		flag, _, _ := strings.Cut(arg, "=")
		if name, ok := strings.CutPrefix(flag, "-"); ok && (name == "help" || slices.Contains(cli.ServerSettings, name)) {
			args[i] = "-" + arg
		}
	}
	return args
}
