package kv

import (
	"math/rand/v2"

	"diskv/internal/acl"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/family"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// View is the state that a read needs, at one moment. It never changes, so any number of
// goroutines may run reads on it while the store goes on.
type View struct {
	keys       *keyspace.View
	settings   command.Settings
	users      *acl.Users
	level      release.Level
	sharded    bool
	logTime    int64 // ns
	wallOffset int64 // ms
	seed       uint64
}

// View returns the present state. It takes some microseconds for each used database,
// whatever its size.
func (s *Store) View() *View {
	s.drawn++
	return &View{
		keys: s.space.View(), settings: s.settings, users: s.users, level: s.level,
		sharded: s.group != 0, logTime: s.logTime, wallOffset: s.wallOffset, seed: s.drawn,
	}
}

// runsOnView reports whether a command needs only a [View]. Scripts and the cursors of SCAN
// live in the store.
func runsOnView(spec *Spec) bool {
	return family.Has(spec) && !spec.IsWrite() && spec.Flags&command.KeepsCursors == 0
}

// call returns the call of a query that the store has admitted. now is in ns. The caller
// checks the permissions with Deny, and then runs commands that [runsOnView] accepts.
func (v *View) call(cmd *Command, a admission, now int64, budget *work.Budget) *command.Call {
	dbs := v.keys.Open()
	user := userAmong(v.users, cmd)
	return &command.Call{
		Env: &viewEnv{view: v}, DBs: dbs, DB: &dbs[cmd.DB], Settings: &v.settings, Level: v.level,
		Args: cmd.Args, Shard: a.shard, Crossed: a.crossed, Waiting: cmd.Waiting, NoTouch: true,
		MaxValue: cmd.limit(), Databases: cmd.databases(), Budget: budget,
		User: user, Restricted: cmd.restricts(user),
		Log: v.logTime / nanosPerMilli, Now: max(v.logTime, now) / nanosPerMilli,
	}
}

// viewEnv is the [command.Env] of one read on a view. It has no effect on the store, which
// therefore must look at the keys first: it counts the accesses, reports the misses, and
// keeps a read back while waiters are due.
type viewEnv struct {
	view  *View
	drawn uint64 // sources of random numbers so far
}

func (e *viewEnv) Sharded() bool     { return e.view.sharded }
func (e *viewEnv) WallOffset() int64 { return e.view.wallOffset }

func (e *viewEnv) Chance(now int64, _ bool) *rand.Rand {
	e.drawn++
	return rand.New(rand.NewPCG(uint64(now)^e.view.seed<<32, e.drawn))
}

// A read does not grow the state.
func (*viewEnv) Memory() int64   { return 0 }
func (*viewEnv) Full(int64) bool { return false }
func (*viewEnv) Overfull() bool  { return false }

// A cursor without a key names the start of a shard.
func (*viewEnv) Position(cursor uint64) (shard.ID, []byte) {
	return shard.ID(cursor % shard.Count), nil
}
func (*viewEnv) Cursor(id shard.ID, _ []byte) uint64 { return uint64(id) }

// The store changes the bytes about accesses in place, so a view never reads them.
func (*viewEnv) Access(_ *command.Call, _, _ keyspace.Item)       {}
func (*viewEnv) Use(keyspace.Item, int64) (idle, frequency int64) { return 0, 0 }

func (*viewEnv) Notify(uint8, Events, string, []byte) {}
func (*viewEnv) Withholds(uint8, []byte) bool         { return false }
func (*viewEnv) Read([]byte)                          {}
func (*viewEnv) ChangedAll()                          {}
