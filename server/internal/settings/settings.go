// Package settings holds the values that CONFIG SET and DEBUG change in one process. The
// settings of the whole group are part of the state (kv.GroupSettings).
package settings

import "sync/atomic"

// Values are the settings of one member. Any goroutine may use them.
type Values struct {
	MaxClients   atomic.Int64
	QueryBuffer  atomic.Int64 // bytes of one incomplete command
	ClientMemory atomic.Int64 // bytes of all clients; 0: only the shares of --max-memory
	MinReplicas  atomic.Int64 // followers that writes need
	MaxLag       atomic.Int64 // s of silence after which a follower does not count; 0: no rule
	TrackedKeys  atomic.Int64 // keys in the tracking table; 0: only its memory is bounded
	Denials      atomic.Int64 // entries of ACL LOG
	Unprotected  atomic.Bool  // protected mode is off
	LazyExpiry   atomic.Bool  // DEBUG SET-ACTIVE-EXPIRE 0

	// UnloggedMemory is maxmemory in bytes, while the feature level keeps it out of the state.
	UnloggedMemory atomic.Int64
}

// MaxMemory names the setting that lowers the limit of the state. It is part of the state from
// feature level 0.2 on. Before that, the leader and the member that got the command keep it
// in [Values.UnloggedMemory].
const MaxMemory = "maxmemory"

// New returns the defaults of Redis, for the settings that have no flag.
func New() *Values {
	v := new(Values)
	v.QueryBuffer.Store(1 << 30)
	v.MaxLag.Store(10)
	v.TrackedKeys.Store(1_000_000)
	v.Denials.Store(128)
	return v
}
