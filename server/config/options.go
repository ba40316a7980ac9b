// Package config holds the options of a member, with their defaults and their checks.
package config

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/settingdef"
	"diskv/internal/state/sizing"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/collector"
	"diskv/internal/sys/conf"
	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/transport"
)

// Options configure a node. A zero value selects the default, unless the field says
// otherwise.
type Options struct {
	Dir    string // data directory
	Listen string // host:port, or unix:/path
	// Sockets are further addresses for clients. One may repeat Listen, to describe it.
	Sockets []Socket
	// Group is the number of the replica group; 0 is the shardmasters'.
	Group uint64
	// Service selects the state machine of the group; see package paxos. All members
	// must have the same.
	Service paxos.Service
	// Shardmasters lists the addresses of the shardmaster group. A sharded group needs
	// them.
	Shardmasters []string
	Peers        []string // addresses of all members, by index; nil for a single node
	Index        int      // this member's place in Peers
	// Join lists members of a running group. A member with an empty directory asks them for a
	// place, and takes Group, Service, Shardmasters, Peers and Index from the answer.
	Join []string
	// AwaitPlace makes Join wait until an operator has added the member's address, instead of adding
	// it. Join then also applies to the directory of a removed member, whose data it discards.
	AwaitPlace bool
	// AwaitInit makes an empty single node wait for diskvctl init even without a ClusterSecret.
	AwaitInit bool
	// Replace is the id of a dead member whose place Join takes, or nil.
	Replace   *int
	founders  int               // see Resume
	detours   map[string]string // see Detour
	placeOnly bool              // the directory has lost the addresses of the members
	// Advertise is this member's address in Peers, if it differs from Listen. A single
	// node gives this address to its clients.
	Advertise string
	// Forward makes this member forward commands to the member that must execute them.
	// It is for clients that do not follow redirects.
	Forward bool
	// ForwardIfConverted has the effect of Forward in a group that formed as a plain one, whose
	// clients may not know clusters.
	ForwardIfConverted bool
	// SentinelName is the name of the group for Sentinel clients. Default
	// [DefaultSentinelName].
	SentinelName string
	// SentinelListen is the address of a port that answers as Redis Sentinel; empty for none.
	SentinelListen string
	// SentinelOpen lets that port answer questions about the topology without a login.
	SentinelOpen bool
	// Bootstrap forms the group without diskvctl init. It needs a data directory that
	// diskvd created, now or at an earlier start. It is for development and tests.
	Bootstrap bool
	HTTP      string // address of the status page, /metrics and the health checks; empty for none
	Pprof     bool   // serve profiles at the same address
	// DebugCommand names the clients that may use DEBUG on the state: "yes" for all, "no",
	// or by default "local".
	DebugCommand string
	// ShutdownCommand is the same for SHUTDOWN. The default is "local" while the member is a whole group, and otherwise "no".
	ShutdownCommand string
	// SlowSync is the duration above which a sync of the log counts as slow. The node
	// logs a warning when more than one sync in a hundred is slow. 0 disables the
	// warning.
	SlowSync time.Duration
	// LogFormat and LogFile tell CONFIG GET what Logger writes, "text" or "json", and where. They have no other effect.
	LogFormat, LogFile string
	// Lease has no effect, because a quorum confirms every read. Programs from before release
	// 0.1 set it.
	Lease bool

	// Directives are settings and users in the terms of Redis, and ACLFile has more users. Those of
	// the group take effect when they are new or changed; see docs/configuration.md.
	Directives []Directive
	ACLFile    string
	ConfigFile string // the source of Directives, for CONFIG REWRITE
	RedisDir   string // the directive dir of ConfigFile, where Redis would keep its data; see [Options.RedisData]

	// Archive is the location of a continuous backup: a directory or s3://BUCKET/PREFIX.
	Archive string
	// ArchiveRetention is the age up to which its moments stay restorable. 0 keeps everything.
	ArchiveRetention time.Duration
	// BackupPublicKey has the keys of age for a group that stores none yet, so that even its first backup is encrypted.
	BackupPublicKey string

	// Named lists the flags among archive-retention, databases, forward, sentinel-name and sentinel-open that the
	// operator has given. For the others the member follows its group without a warning; see
	// docs/configuration.md. nil stands for those whose fields are not zero.
	Named []string

	// Password becomes the password of the default user while that has the flag nopass.
	Password string
	// ClusterSecret authenticates the members of all groups to each other. A node without
	// other members makes its own. An empty node that is given one waits for diskvctl init or Bootstrap.
	ClusterSecret transport.Secret
	ownSecret     bool // the node has made ClusterSecret
	// PasswordFile and ClusterSecretFile name the sources of both for CONFIG GET.
	PasswordFile, ClusterSecretFile string
	// Unprotected accepts connections from other machines without a password or a secret.
	Unprotected bool
	// TLS, with a certificate, encrypts all connections of clients, members and HTTP.
	TLS certs.Files
	// TLSAuthClients demands a certificate from the authority of TLS on each connection.
	TLSAuthClients bool
	// SourceTLS replaces files of TLS for the connection to the source of REPLICAOF.
	SourceTLS    certs.Files
	certificates *certs.Source // see LoadTLS

	// Databases is the number of databases of a plain group. Default 16.
	Databases int
	// MaxValueBytes bounds keys, values and the results of commands. By default the bound
	// grows with MaxMemoryBytes, from 8 MiB on; see [Options.ValueLimit].
	MaxValueBytes int
	laterMaxValue int // replaces the default of MaxValueBytes, except at a shardmaster
	// MaxMemoryBytes is the memory limit of the process. The state of the group may
	// take up to four fifths of the smallest limit among its members. Default: [DefaultMaxMemory].
	MaxMemoryBytes int64
	// MaxClients bounds the client connections. Default 10,000.
	MaxClients int
	// MinFreeBytes is the minimum of free disk space for commands that need more of it.
	// Below it, the node refuses them. Default 256 MiB.
	MinFreeBytes int64
	// MaxCopyThroughput caps the bytes per second of the full copies and the shard moves that the
	// member sends or receives. 0 means no cap. A copy and a move at the same time each get the
	// whole cap. A move obeys the caps of its two leaders, and only on average, because it pauses
	// between shards.
	MaxCopyThroughput int64
	// SegmentBytes is the size in bytes at which the log starts a new segment. Its
	// files have this size in advance during writes. Default 3 MiB, as in package wal;
	// tests use smaller segments.
	SegmentBytes int64
	// CommandTimeout limits a client's silence in the middle of a command. A client may
	// be idle between two commands for any time.
	// With 0, the limit is a minute before the login, and the setting timeout after it.
	CommandTimeout time.Duration
	// ReplyTimeout limits the time in which a client reads nothing of its replies or
	// messages. By default only the limits of memory apply, as in Redis.
	ReplyTimeout time.Duration
	// ShutdownTimeout limits the shutdown of a node. In this time, another member takes
	// over the leadership and the commands of clients end. Default 2 s.
	ShutdownTimeout time.Duration

	Replica replica.Options // settings of the replica
	Logger  *slog.Logger    // default: slog.Default
	// LogLevel follows the setting loglevel. It has an effect if the handler of Logger uses it.
	LogLevel *slog.LevelVar

	// Only tests set these.
	FS     vfs.FS               // default: the real file system
	OnSend func(paxos.Envelope) // sees each message to a peer before it leaves, on any goroutine
	Gauge  collector.Gauge      // default: the heap of the process, if that has a limit
	// NoExamination makes the members of other groups count as online, although none exists.
	NoExamination bool
}

// Bounds of MaxValueBytes.
const (
	minMaxValue     = 1 << 10
	MaxValueLimit   = 128 << 20 // at a shardmaster and in a log of feature level 0.1, where a command needs one entry of the log
	defaultMaxValue = 8 << 20
	largestValue    = 512 << 20
	valueShare      = 16 // divisor of MaxMemoryBytes for the default
)

// ValueLimit returns the bound on keys, values and results, in bytes. It is the same at each feature level
// that a group serves. The options must be complete.
func (o *Options) ValueLimit(release.Level) int { return cmp.Or(o.laterMaxValue, o.MaxValueBytes) }

// DefaultSentinelName is the name in the examples of most client libraries.
const DefaultSentinelName = "mymaster"

// minMaxMemory is the lower limit of MaxMemoryBytes.
const minMaxMemory = 1 << 20

func (o *Options) setDefaults() {
	o.nameShared()
	o.SentinelName = cmp.Or(o.SentinelName, DefaultSentinelName)
	o.DebugCommand = cmp.Or(o.DebugCommand, settingdef.Named("enable-debug-command").Default)
	o.MaxMemoryBytes = cmp.Or(o.MaxMemoryBytes, DefaultMaxMemory())
	if o.MaxValueBytes == 0 {
		o.MaxValueBytes = defaultMaxValue
		o.laterMaxValue = int(min(max(o.MaxMemoryBytes/valueShare, defaultMaxValue), largestValue))
	}
	o.Databases = cmp.Or(o.Databases, kv.DefaultDatabases)
	o.MaxClients = cmp.Or(o.MaxClients, int(settingdef.Named("max-clients").Number()))
	o.MinFreeBytes = cmp.Or(o.MinFreeBytes, settingdef.Named("min-free-bytes").Number())
	o.ShutdownTimeout = cmp.Or(o.ShutdownTimeout, 2*time.Second)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	o.LogLevel = cmp.Or(o.LogLevel, new(slog.LevelVar))
	r := &o.Replica
	r.PieceBytes = cmp.Or(r.PieceBytes, sizing.Piece(o.MaxMemoryBytes, replica.DefaultPieceBytes))
	o.setFirstElectionTimeout()
	r.ElectionTimeout = cmp.Or(r.ElectionTimeout, paxos.DefaultElectionTimeout)
	election := max(r.ElectionTimeout, r.FirstElectionTimeout)
	r.RequestTimeout = cmp.Or(r.RequestTimeout, max(replica.DefaultRequestTimeout, 3*election)) // a request outlasts an election
	if len(o.Peers) == 0 {
		o.Peers = []string{cmp.Or(o.Advertise, o.Listen)}
	}
	if o.alone() && o.ClusterSecret == "" {
		o.ClusterSecret, o.ownSecret = transport.Secret(rand.Text()), true
	}
}

// Complete fills in the defaults, and reports an invalid setting. It does not look
// at files or resolve addresses.
func (o *Options) Complete() error {
	o.setDefaults()
	return o.check()
}

// Validate is like Complete, but leaves the options unchanged.
func (o Options) Validate() error { return o.Complete() }

// checkHTTP validates the address of the status page.
func (o *Options) checkHTTP() error {
	if o.HTTP == "" {
		return nil
	}
	_, _, err := net.SplitHostPort(o.HTTP)
	if err != nil || strings.HasPrefix(o.HTTP, "unix:/") {
		return fmt.Errorf("--http %s: give HOST:PORT, such as 127.0.0.1:8379", o.HTTP)
	}
	inUse := slices.ContainsFunc(o.Sockets, func(s Socket) bool { return clash(o.HTTP, s.Address) })
	if inUse || clash(o.HTTP, o.Listen) || clash(o.HTTP, o.SentinelListen) {
		return fmt.Errorf("--http %s: this is the address for Redis clients: give another port", o.HTTP)
	}
	return nil
}

// check validates options that have their defaults.
func (o *Options) check() error {
	switch {
	case o.Dir == "":
		return errors.New("no data directory: give --dir")
	case len(o.Peers) > paxos.MaxReplicas:
		return fmt.Errorf("--peers names %d members, a group has at most %d", len(o.Peers), paxos.MaxReplicas)
	case o.Index != 0 && o.Single():
		return fmt.Errorf("--index %d: a single node, without --peers, is member 0", o.Index)
	case o.Index < 0 || o.Index >= len(o.Peers):
		return fmt.Errorf("--index %d: --peers names members 0 to %d", o.Index, len(o.Peers)-1)
	case o.MaxValueBytes < minMaxValue || o.MaxValueBytes > largestValue:
		return fmt.Errorf("--max-value-bytes %d: must be between %d and %d", o.MaxValueBytes, minMaxValue, largestValue)
	case o.MaxMemoryBytes < minMaxMemory:
		return fmt.Errorf("--max-memory %d: must be at least %d bytes", o.MaxMemoryBytes, minMaxMemory)
	case o.Databases < 1 || o.Databases > kv.MaxDatabases:
		return fmt.Errorf("--databases %d: must be between 1 and %d", o.Databases, kv.MaxDatabases)
	case o.Pprof && o.HTTP == "":
		return errors.New("--pprof: profiles are served at the address of --http: give it as well")
	case strings.Contains(o.SentinelName, " "):
		return fmt.Errorf("--sentinel-name %q: must be one word", o.SentinelName)
	case !slices.Contains([]string{"", "no", "local", "yes"}, o.ShutdownCommand):
		return fmt.Errorf("--enable-shutdown-command %q: must be no, local or yes", o.ShutdownCommand)
	case !slices.Contains([]string{"no", "local", "yes"}, o.DebugCommand):
		return fmt.Errorf("--enable-debug-command %q: must be no, local or yes", o.DebugCommand)
	case o.ArchiveRetention < 0:
		return fmt.Errorf("--archive-retention %v: must be 0, for no limit, or above", o.ArchiveRetention)
	case o.MaxCopyThroughput < 0:
		return fmt.Errorf("--max-copy-throughput %d: must be 0, for no cap, or above", o.MaxCopyThroughput)
	case o.SlowSync < 0:
		return fmt.Errorf("--slow-sync %v: must be 0, for never, or above", o.SlowSync)
	}
	if err := o.checkShared(); err != nil {
		return err
	}
	if err := o.checkJoin(); err != nil {
		return err
	}
	if err := o.checkService(); err != nil {
		return err
	}
	var problems conf.Problems
	for _, check := range []func() error{o.checkAccess, o.checkBootstrap, o.checkListen, o.checkHTTP, o.checkSentinel, o.checkPeers} {
		problems.Add(check())
	}
	return problems.Err()
}

func (o *Options) checkListen() error {
	if _, _, err := transport.ParseAddress(o.Listen); err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	return nil
}

func (o *Options) checkPeers() error {
	seen := make(map[string]int)
	for i, p := range o.Peers {
		if p == "" && o.Resumed() {
			continue
		}
		if _, _, err := transport.ParseAddress(p); err != nil && p != o.Listen { // that one has its own check
			return fmt.Errorf("--peers, member %d: %w", i, err)
		}
		if j, ok := seen[p]; ok {
			return fmt.Errorf("--peers: members %d and %d have the same address, %s", j, i, p)
		}
		seen[p] = i
	}
	return nil
}

func (o *Options) checkSentinel() error {
	switch _, _, err := transport.ParseAddress(o.SentinelListen); {
	case o.SentinelListen == "":
	case err != nil:
		return fmt.Errorf("--sentinel-listen: %w", err)
	case o.Shardmaster():
		return errors.New("--sentinel-listen: shardmasters have no Sentinel clients")
	case o.SentinelListen == o.Listen || clash(o.SentinelListen, o.Listen) || strings.HasSuffix(o.SentinelListen, ":0"):
		return fmt.Errorf("--sentinel-listen %s: give a fixed port other than that of --listen, such as 26379", o.SentinelListen)
	}
	return nil
}

// checkService reports the first setting that does not fit the service of the group.
func (o *Options) checkService() error {
	switch {
	case o.Service == paxos.ServiceShardmaster && o.Group != 0:
		return fmt.Errorf("--group %d: the shardmasters are group 0", o.Group)
	case o.Service != paxos.ServiceShardmaster && o.Group == 0 && !o.joining():
		return errors.New("--group 0 is the shardmasters': groups have numbers from 1 on")
	case o.Service == paxos.ServiceSharded && len(o.Shardmasters) == 0:
		return errors.New("a sharded group has to know its shardmasters: give --shardmasters")
	case o.Service == paxos.ServiceSharded && o.Group > math.MaxInt64:
		return fmt.Errorf("--group %d: the numbers of groups go up to %d", o.Group, math.MaxInt64)
	case o.Service != paxos.ServiceSharded && len(o.Shardmasters) > 0:
		return fmt.Errorf("--shardmasters: a %v group has none", o.Service)
	case o.Service > paxos.ServiceShardmaster:
		return fmt.Errorf("unknown service %d", uint8(o.Service))
	}
	for i, a := range o.Shardmasters {
		if _, _, err := transport.ParseAddress(a); err != nil {
			return fmt.Errorf("--shardmasters, member %d: %w", i, err)
		}
		if slices.Contains(o.Peers, a) {
			return fmt.Errorf("--shardmasters: %s is a member of this group by --peers", a)
		}
	}
	return nil
}

// Single reports whether the node starts as its whole group. Others may join it later.
func (o *Options) Single() bool { return len(o.Peers) == 1 }

// Shardmaster reports whether the group holds configs instead of keys.
func (o *Options) Shardmaster() bool { return o.Service == paxos.ServiceShardmaster }
