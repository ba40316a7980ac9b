package datadir

import (
	"fmt"

	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard"
	"diskv/shard/master"
)

// Machine is the state machine of a group: a [Store] or the [Configs] of the shardmasters.
type Machine interface {
	replica.StateMachine
	// Summary returns the contents in numbers, such as "3 keys, 1 sessions".
	Summary() string
}

// A replica finds its machine's optional interfaces at run time. Without these assertions, a changed
// signature would switch a feature off, and still compile.
var (
	_ replica.Bounded       = Store{}
	_ replica.Capped        = Store{}
	_ replica.CommandTracer = Store{}
	_ replica.Configured    = Store{}
	_ replica.Convertible   = Store{}
	_ replica.Digester      = Store{}
	_ replica.Dropping      = Store{}
	_ replica.Evicting      = Store{}
	_ replica.Leaping       = Store{}
	_ replica.Leasing       = Store{}
	_ replica.Levelled      = Store{}
	_ replica.Levelled      = Configs{}
	_ replica.Numbering     = Store{}
	_ replica.Pausing       = Store{}
	_ replica.Prefetcher    = Store{}
	_ replica.Querying      = Store{}
	_ replica.Running       = Store{}
	_ replica.Sampling      = Store{}
	_ replica.Stalling      = Store{}
	_ replica.Uncapped      = Store{}
	_ replica.Undoable      = Store{}

	_ replica.Configured = Configs{}
)

// Store is the key/value store as the state machine of a replica.
type Store struct{ *kv.Store }

// Image returns the present state, for a snapshot.
func (s Store) Image() replica.Image {
	s.ResetUnsaved()
	return s.Store.Image()
}

// StoreTerms returns the terms of a replica's query for a store, which also needs an allowance of work.
func StoreTerms(t replica.QueryTerms, allowance int) kv.QueryTerms {
	return kv.QueryTerms{Long: t.Long, Allowance: allowance, TimeIsBound: t.TimeIsBound, AtReplica: t.AtReplica, MayRefuse: t.MayRefuse, NextLimit: t.NextLimit}
}

// QueryOn implements [replica.Querying].
func (s Store) QueryOn(terms replica.QueryTerms, dst []byte, now int64, query []byte) (reply []byte, long replica.LongRead, ok bool) {
	reply, begun, ok := s.Store.QueryOn(StoreTerms(terms, kv.ReadAllowance), dst, now, query)
	if begun == nil {
		return reply, nil, ok
	}
	return reply, begun, ok
}

// Ride answers a read between two commands of a slot, for the replica.
func (s Store) Ride(dst, query []byte, onView bool) (reply []byte, long replica.LongRead) {
	allowance := kv.ReadAllowance
	if onView {
		allowance = 0
	}
	reply, begun := s.Store.Ride(dst, query, allowance)
	if begun == nil {
		return reply, nil
	}
	return reply, begun
}

// Summary returns the contents in numbers.
func (s Store) Summary() string { return fmt.Sprintf("%d keys, %d sessions", s.Keys(), s.Sessions()) }

// Executing implements [replica.CommandTracer] for an observer of the store that wants it.
func (s Store) Executing(token any) (wanted bool) {
	observer, ok := s.Observed().(replica.CommandTracer)
	return ok && observer.Executing(token)
}

// Plain implements [replica.Convertible].
func (s Store) Plain() replica.StateMachine { return attach(kv.New(), s.Values().Attached()) }

// converted reports whether a state belongs to a plain group that has become a sharded one. It may be nil.
func converted(state replica.StateMachine) bool {
	s, ok := state.(Store)
	return ok && s.Converted()
}

// Configs is the state machine of the shardmasters' replicas.
type Configs struct{ *master.Machine }

// Image returns the present state.
func (c Configs) Image() replica.Image { return c.Machine.Image() }

// Summary returns the contents in numbers.
func (c Configs) Summary() string {
	newest := c.Newest()
	return fmt.Sprintf("%d configs up to config %d, of %d groups", c.Kept(), newest.Num, len(newest.Groups))
}

// ownGroup returns the number of a group in its cluster, or 0 for a group that owns every
// shard.
func ownGroup(service paxos.Service, group uint64) shard.GroupID {
	if service == paxos.ServiceSharded {
		return shard.GroupID(group)
	}
	return 0
}

// NewMachine is [Workspace.NewMachine] with temporary files.
func NewMachine(service paxos.Service, group uint64) Machine {
	return NewWorkspace("").NewMachine(service, group)
}

// RestoreMachine is [Workspace.RestoreMachine] with temporary files, for a snapshot with whole values.
func RestoreMachine(service paxos.Service, group uint64, next func() ([]byte, error)) (Machine, error) {
	return NewWorkspace("").RestoreMachine(service, group, next)
}
