package scripting

import (
	"diskv/internal/redis/script"
	"diskv/kv/internal/audit"
	"diskv/kv/internal/command"
	"diskv/kv/internal/cursor"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/program"
	"diskv/kv/internal/replication"
	"diskv/kv/internal/request"
	"diskv/kv/internal/sharding"
)

// Scripts holds the means of one member to run scripts. It runs one at a time, and is ready once it has its parts.
type Scripts struct {
	Parts

	// Engine also loads the libraries that come from an image or from another group.
	Engine program.Engine
	// Compiled has the compiled forms of the scripts that have run lately.
	Compiled program.Compiled
	// QueryTime is the log time at which the present query runs, in ns.
	QueryTime int64
	// Trace, unless nil, sees each command of a script before its execution. The arguments are valid only during the call.
	Trace func(db uint8, args [][]byte)
	// Observe, unless nil, learns whether a run has needed the log.
	Observe func(name []byte, neededLog bool)

	names   script.Names
	host    host  // of the present run
	runTime int64 // TIME of the present run; 0 before the first call

	lent      int64 // free memory for the compiled forms, in bytes
	hasLender bool  // somebody calls Lend

	// Read-only scripts leave no trace in the state.
	read          program.Cache
	uses          map[string]struct{} // the SHAs of their calls that the log has yet to note
	readTime      int64               // their last TIME
	readPenalties program.Penalties

	trialPenalties program.Penalties // of scripts whose trials have wasted much work
	reruns         reruns

	messages     []Message
	denials      []Denial
	tracesLogged bool // the command that Trace sees comes from the log
}

// Parts are the parts of a store that scripts use.
type Parts struct {
	Store    Store
	Commands *request.Table // from [Callable]
	Exec     *exec.Executor

	// The replicated state that scripts change. A set of programs never changes, so an edit replaces it.
	Programs  **program.Set
	Penalties *program.Penalties
	State     *State

	Shards       *sharding.State
	Link         *replication.Link
	Scans        *cursor.Scans
	ClusterCheck *audit.ClusterCheck
}

// Store answers the questions that no single part can. Sizes are in bytes.
type Store interface {
	// LogTime returns the log time, in ns.
	LogTime() int64
	// DataLimit returns the limit on the data, or 0.
	DataLimit() int64
	// Capacity is DataLimit with the values on disk, as INFO shows it.
	Capacity() int64
	// Unused returns the memory that the data may still take.
	Unused() int64
	// CompiledShare returns the memory that compiled scripts may always take.
	CompiledShare() int64
	// ClusterScope reports whether commands on all keys cover all groups of a cluster.
	ClusterScope() bool
	// WantsReads reports whether [command.Env.Read] must hear of the present command.
	WantsReads() bool
}

// Env is what the commands of this package need of [command.Call.Env]. A view lacks it.
type Env interface{ Scripts() *Scripts }

func of(c *command.Call) *Scripts { return c.Env.(Env).Scripts() }

func (s *Scripts) programs() *program.Set { return *s.Programs }

func (s *Scripts) sharded() bool { return s.Shards.Group() != 0 }

// ClearPenalties lifts all penalties, because the time limit has changed.
func (s *Scripts) ClearPenalties() {
	*s.Penalties = program.Penalties{}
	s.readPenalties = program.Penalties{}
	s.trialPenalties = program.Penalties{}
}

// limitScript sets the budget of a script or function until End. name is its hash or name.
func (s *Scripts) limitScript(c *command.Call, name string) program.Limited {
	if c.Logged {
		return s.Penalties.Limit(c, name, &s.Exec.Overruns.Script)
	}
	if c.Mode.IsDry() {
		return s.Penalties.LimitTrial(c, name, &s.trialPenalties)
	}
	return s.readPenalties.Limit(c, name, &s.Exec.Overruns.Script)
}

// The compiled forms of scripts are a cache of one member. Beyond a small share they borrow memory that is free, and
// return it when the data or the clients need it. No reply, price or digest depends on them.

// Lend sets the free memory in bytes that the compiled forms may take beyond their own share, and returns how much of it they have.
func (s *Scripts) Lend(bytes int64) (borrowed int64) {
	s.lent = bytes
	s.hasLender = true
	s.Compiled.Trim(s)
	return max(s.Compiled.Bytes()-s.Store.CompiledShare(), 0)
}

// CompiledLimit implements [program.Owner]. Nobody lends memory during the replay of a log, so that takes a part of what the data may still have.
func (s *Scripts) CompiledLimit() int64 {
	const unusedShare = 4
	lent := s.lent
	if !s.hasLender {
		lent = s.Store.Unused() / unusedShare
	}
	return s.Store.CompiledShare() + lent
}

// Has implements [program.Owner].
func (s *Scripts) Has(stored *script.Script) bool {
	return s.programs().Script(stored.SHA) == stored || s.read.Get(s.programs(), stored.SHA) == stored
}
