// Package settings holds the values that CONFIG SET and DEBUG change in one process. The
// settings of the whole group are part of the state (kv.GroupSettings).
package settings

import (
	"sync/atomic"
	"time"

	"diskv/internal/state/settingdef"
)

// Values are the settings of one member. Any goroutine may use them.
type Values struct {
	MaxClients   atomic.Int64
	QueryBuffer  atomic.Int64 // bytes of one incomplete command
	ClientMemory atomic.Int64 // bytes of all clients; 0: only the shares of --max-memory
	MinReplicas  atomic.Int64 // followers that writes need
	MaxLag       atomic.Int64 // s of silence after which a follower does not count; 0: no rule
	TrackedKeys  atomic.Int64 // keys in the tracking table; 0: only its memory is bounded
	Denials      atomic.Int64 // entries of ACL LOG
	IdleTimeout  atomic.Int64 // s after which an idle client loses its connection; 0: never
	KeepAlive    atomic.Int64 // s of silence before TCP probes a new client; 0: never
	MaxBulk      atomic.Int64 // bytes; see ValueLimit
	Unprotected  atomic.Bool  // protected mode is off
	LazyExpiry   atomic.Bool  // DEBUG SET-ACTIVE-EXPIRE 0

	// Output has client-output-buffer-limit for each class. No element is nil.
	Output [classes]atomic.Pointer[OutputLimit]
}

// MaxMemory names the setting that lowers the limit of the state. It is part of the state, except at a shardmaster.
const MaxMemory = "maxmemory"

// New returns the defaults of the settings that have no flag.
func New() *Values {
	v := new(Values)
	for name, value := range map[string]*atomic.Int64{
		"acllog-max-len": &v.Denials, "client-query-buffer-limit": &v.QueryBuffer, "maxmemory-clients": &v.ClientMemory,
		"min-replicas-max-lag": &v.MaxLag, "min-replicas-to-write": &v.MinReplicas, "proto-max-bulk-len": &v.MaxBulk,
		"tcp-keepalive": &v.KeepAlive, "timeout": &v.IdleTimeout, "tracking-table-max-keys": &v.TrackedKeys,
	} {
		value.Store(settingdef.Named(name).Number())
	}
	v.Output[Normal].Store(&OutputLimit{})
	v.Output[Replica].Store(&OutputLimit{Hard: 256 << 20, Soft: 64 << 20, Seconds: 60})
	v.Output[PubSub].Store(&OutputLimit{Hard: 32 << 20, Soft: 8 << 20, Seconds: 60})
	return v
}

// LoginTimeout is the default limit on the silence within a command of a client without a login.
const LoginTimeout = time.Minute

// DefaultKeepAlive is the time in s that package net sets for each accepted connection.
const DefaultKeepAlive = 15

// ValueLimit returns the limit of --max-value-bytes, or proto-max-bulk-len if that is lower.
func (v *Values) ValueLimit(ofFlag int) int { return int(min(int64(ofFlag), v.MaxBulk.Load())) }

// Class is a kind of clients with its own [OutputLimit].
type Class uint8

// The classes.
const (
	Normal Class = iota
	Replica
	PubSub
	classes
)

// OutputLimit bounds the unsent bytes of one client. It loses its connection at Hard, or after
// more than Seconds at Soft. A limit of 0 means none.
type OutputLimit struct{ Hard, Soft, Seconds int64 }

// Exceeded reports whether a number of unsent bytes reaches the hard limit.
func (l *OutputLimit) Exceeded(bytes int64) bool { return l.Hard != 0 && bytes >= l.Hard }
