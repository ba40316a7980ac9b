package main

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"diskv/cmd/internal/cli"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/conf"
	"diskv/kv"
	"diskv/server"
	"diskv/server/config"
)

// serveOptions holds the flags of a replica.
type serveOptions struct {
	*frame
	opts         server.Options
	peers        []string // a list for each occurrence of the flag
	shardmasters []string
	join         []string
	replace      string
	read         string
	snapshot     int64
	upgradeDelay time.Duration
	protected    bool
	check        bool
	refused      conf.Problems // of the flags and the variables, for --check
	latecomer    bool          // see errLatecomer

	// From the file of --config.
	places   map[string]conf.Directive // of the flags that it has set
	password string                    // the first one of a sharded cluster
	pidFile  string
	madeDir  string // the directive dir, if the start makes it for a log or a socket
}

// memberFlags defines the flags for a member of any group.
func (o *serveOptions) memberFlags(f *pflag.FlagSet) {
	bind(f, "config", &o.opts.ConfigFile)
	bind(f, "check", &o.check)
	bind(f, "dir", &o.opts.Dir)
	bind(f, "listen", &o.opts.Listen)
	bind(f, "advertise", &o.opts.Advertise)
	bind(f, "peers", &o.peers)
	bind(f, "index", &o.opts.Index)
	bind(f, "join", &o.join)
	bind(f, "replace", &o.replace)
	bind(f, "await-place", &o.opts.AwaitPlace)
	bind(f, "await-init", &o.opts.AwaitInit)
	bind(f, "bootstrap", &o.opts.Bootstrap)
	o.tuningFlags(f)
	cli.Verbatim(f, "archive") // see sharedSettings
	o.logFlags(f)
	bind(f, "password-file", &o.opts.PasswordFile)
	bind(f, "cluster-secret-file", &o.opts.ClusterSecretFile)
	bind(f, "tls-cert-file", &o.opts.TLS.Cert)
	bind(f, "tls-key-file", &o.opts.TLS.Key)
	bind(f, "tls-ca-file", &o.opts.TLS.CA)
	bind(f, "tls-auth-clients", &o.opts.TLSAuthClients)
	bind(f, "protected-mode", &o.protected)
	bind(f, "enable-shutdown-command", &o.opts.ShutdownCommand)
	bind(f, "http", &o.opts.HTTP)
	bind(f, "pprof", &o.opts.Pprof)
}

// storeFlags defines the flags for members that store keys.
func (o *serveOptions) storeFlags(f *pflag.FlagSet) {
	bind(f, "databases", &o.opts.Databases)
	bind(f, "max-value-bytes", &o.opts.MaxValueBytes)
	bind(f, "sentinel-name", &o.opts.SentinelName)
	bind(f, "enable-debug-command", &o.opts.DebugCommand)
	bind(f, "forward", &o.opts.Forward)
}

// tuningFlags defines the flags that all replicas of a process share.
func (o *serveOptions) tuningFlags(f *pflag.FlagSet) {
	bind(f, "archive", &o.opts.Archive)
	bind(f, "archive-retention", &o.opts.ArchiveRetention)
	bind(f, "backup-public-key", &o.opts.BackupPublicKey)
	bind(f, "snapshot-min-bytes", &o.snapshot)
	bind(f, "max-memory", &o.opts.MaxMemoryBytes)
	bind(f, "max-clients", &o.opts.MaxClients)
	bind(f, "max-copy-throughput", &o.opts.MaxCopyThroughput)
	bind(f, "min-free-bytes", &o.opts.MinFreeBytes)
	bind(f, "election-timeout", &o.opts.Replica.ElectionTimeout)
	bind(f, "slow-sync", &o.opts.SlowSync)
	bind(f, "upgrade-delay", &o.upgradeDelay)
	f.StringVar(&o.read, "read", "quorum", "quorum or lease; it has no effect, because the setting local-reads decides")
	f.Lookup("read").Hidden = true // only for the command lines from before release 0.1
}

// options converts the flags to server options, or returns an error for an
// invalid flag.
func (o *serveOptions) options(cmd *cobra.Command) (server.Options, error) {
	out := o.opts
	out.Replica.SnapshotMinBytes, out.Replica.UpgradeDelay = o.snapshot, max(o.upgradeDelay, 1)
	out.LogFormat, out.LogFile = o.logFormat, o.log.path
	out.LogLevel = new(slog.LevelVar)
	var err error
	out.Logger, err = o.newLogger(out.LogLevel)
	if err != nil {
		return out, err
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

// warnOfRelativeArchive notes a location that depends on the current directory. The group takes another path for a changed flag.
func (o *serveOptions) warnOfRelativeArchive(location string) {
	if location != "" && !strings.Contains(location, "://") && !filepath.IsAbs(location) {
		o.warnings.add(fmt.Sprintf("--archive %s is relative, so a start in another directory moves the archive, even after diskvctl option set: give %s",
			location, config.ArchiveLocation(location)))
	}
}
