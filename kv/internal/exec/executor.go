package exec

import (
	"math/rand/v2"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/state/audience"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

// Way says how a command runs.
type Way struct {
	Mode command.Mode
	// Now is the time at which keys expire for the command, in ms. Only outside the log may it be later than log time.
	Now int64
	// NowIsBound means that Now is only an upper bound.
	NowIsBound bool
	// Allowance replaces the budget of the group, and its pauses, unless it is zero.
	Allowance Allowance

	// The rest is for dry runs.

	// AtReplica keeps new scripts to this member, as EVAL_RO does.
	AtReplica bool
	// MayRefuse lets a trial give the refusal of full memory.
	MayRefuse bool
	// LogsMisses sends a DEL that finds no key to the log.
	LogsMisses bool
}

// Allowance is a short budget: some work, and bytes of working memory.
type Allowance struct{ Work, Memory int }

// Limits reports whether the allowance replaces the budget of the group.
func (a *Allowance) Limits() bool { return a.Memory != 0 }

// Begin makes b the budget of the allowance.
func (a *Allowance) Begin(b *work.Budget) {
	b.Reset(a.Work)
	b.LimitMemory(a.Memory)
}

// Request is an admitted command with the terms of one execution.
type Request struct {
	request.Admission
	Limits

	// Refusal is the error that the log would give at present. Only a dry run takes a request that has one.
	Refusal string
	// Searched means that the only key of a query has been looked up. Found is its item, or zero.
	Searched bool
	Found    keyspace.Item
}

// keepsPlan reports whether a request can change nothing but keys.
func (r *Request) keepsPlan() bool { return r.Keyed && r.Transaction == nil && !r.Spec.RunsScript() }

// Result is the end of an execution.
type Result uint8

// The results.
const (
	// Done means that the command has run to its end. Its reply may be an error.
	Done Result = iota
	// Overdrawn means that a limit, a guard or a dry run has ended it. The caller must undo its changes.
	Overdrawn
	// Dropped means that a pause has ended it for good. The state is useless.
	Dropped
)

// Outcome describes an execution.
type Outcome struct {
	Result Result
	// Reply is the argument dst with the reply appended.
	Reply []byte
	// MustRetry means that the reply to a query depends on a key that is about to expire, or belongs to a blocked client.
	MustRetry bool
	// Effect is what a dry run has found.
	Effect Effect
	// NeedsLog means that only the log can tell the reply to a dry run.
	NeedsLog bool
}

// Host is the part of a store that an executor cannot reach through a call.
type Host interface {
	// Replan renews the plan after a command that may have changed one of its facts.
	Replan()
	// Unchanged reports whether no watched key has changed.
	Unchanged(c *command.Call, watched []request.WatchedKey) bool
	// Reap removes up to n expired keys.
	Reap(n int)
	// SetInTransaction precedes and follows the commands of a transaction.
	SetInTransaction(in bool)
	// WantsReads reports whether [command.Env.Read] must hear of the present command.
	WantsReads() bool
	// CountAccess counts an access that a dry run has held back. now is in ms.
	CountAccess(db uint8, it keyspace.Item, now int64)
}

// Executor runs one command at a time. It reuses its memory, so a command allocates only the data that it stores.
type Executor struct {
	Plan Plan

	// Of the present command. Between two commands the budget is zero, and never pauses.
	Call      command.Call
	Budget    work.Budget
	Lookups   command.Lookups
	Held      Held
	Publisher Publisher
	Counting  Counting

	Pausing  Pausing
	Overruns Overruns
	// DrawnInBatch counts the sources of random numbers for the logged commands of the present batch.
	DrawnInBatch uint64

	host    Host
	way     Way
	command *request.Command
	request *Request
	dry     dryRun
	draws   draws
}

// Connect gives an executor its host, before its first command.
func (e *Executor) Connect(host Host) { e.host = host }

// Owner is the environment of a call that an executor runs. A call on a view has another one.
type Owner interface{ Executor() *Executor }

// Of returns the executor that runs a call.
func Of(c *command.Call) *Executor { return c.Env.(Owner).Executor() }

// Way returns the way of the present command.
func (e *Executor) Way() *Way { return &e.way }

// Running returns the present command, or nil between two commands.
func (e *Executor) Running() (*request.Command, *Request) { return e.command, e.request }

// Execute runs a command or a transaction, and appends its reply to dst. [Executor.End] must follow.
func (e *Executor) Execute(way *Way, dst []byte, cmd *request.Command, req *Request) (out Outcome) {
	e.way = *way
	e.command, e.request = cmd, req
	e.draws.stamp = cmd.Counts
	c := e.newCall(dst)
	e.beginBudget()
	for _, prepare := range e.Plan.Preparations {
		prepare(c)
	}

	prices := c.Prices()
	c.Spend(prices.Command + prices.Arg*len(c.Args))
	switch denial := e.denial(); {
	case denial != "":
		c.Fail(denial)
	case way.Mode.IsDry():
		out.Effect = e.runDry()
	default:
		e.run()
	}

	if !req.keepsPlan() {
		e.host.Replan()
	}
	for _, guard := range e.Plan.Guards {
		guard(c, req, c.Out[len(dst):])
	}
	if e.Publisher.counter != nil {
		e.endCounting()
	}
	if e.Budget.Overdrawn() {
		e.concludeOverdrawn(&out, len(dst))
	}
	out.MustRetry = c.MustRetry
	out.Reply = c.Out
	return out
}

// newCall returns the call of the present command.
func (e *Executor) newCall(dst []byte) *command.Call {
	c, cmd, req := &e.Call, e.command, e.request
	*c = e.Plan.Call
	c.Mode = e.way.Mode
	c.Logged = e.way.Mode == command.InLog
	c.Now, c.NowIsBound = e.way.Now, e.way.NowIsBound
	c.Out = dst
	c.DB = &c.DBs[cmd.DB]
	c.Args = cmd.Args
	c.Shard, c.Crossed = req.Shard, req.Crossed
	c.Found, c.Searched = req.Found, req.Searched
	c.Databases = cmd.DatabaseCount()
	c.MaxValue = cmd.ValueLimit()
	c.NoTouch = cmd.NoTouch
	c.Waiting = cmd.Waiting
	c.FewReplicas, c.LowDisk = cmd.FewReplicas, cmd.LowDisk
	c.FromSource, c.FromValkey = cmd.FromSource, cmd.FromValkey
	c.DeepPaths = cmd.DeepPaths
	c.User = cmd.UserAmong(e.Plan.Users)
	c.Restricted = cmd.Restricts(c.User)
	e.Lookups = command.Lookups{}
	return c
}

// denial returns the error for a user who may not run the present command, or "".
func (e *Executor) denial() string {
	if !e.Call.Restricted && e.command.Purpose == 0 {
		return ""
	}
	return e.checkRights()
}

// checkRights is the rest of denial. A transaction checks the rights for its commands when it runs them.
func (e *Executor) checkRights() string {
	c := &e.Call
	d := e.command.Purpose.CheckIn(c.DB, c.User, e.request.Key, c.Budget)
	if d.Reason == acl.Allowed && e.request.Transaction == nil {
		d = c.Deny(e.request.Spec, c.Args)
	}
	if d.Reason == acl.Allowed {
		return ""
	}
	return d.Reply()
}

// run runs the present command, which its user may run.
func (e *Executor) run() {
	if t := e.request.Transaction; t != nil {
		e.transact(t)
	} else {
		e.Call.Run(e.request.Spec)
	}
}

// concludeOverdrawn completes the outcome of a command with an overdrawn budget, and replaces its reply from start on.
func (e *Executor) concludeOverdrawn(out *Outcome, start int) {
	c, b := &e.Call, &e.Budget
	c.Out = resp.AppendError(c.Out[:start], e.overdraft())
	if b.Dropped() {
		out.Result = Dropped
		e.Pausing.Ruined = true
		return
	}
	out.Result = Overdrawn
	out.NeedsLog = LacksReply(b) && !lacksValue(b)
	startsAgain := e.way.Allowance.Limits() || e.way.Mode.IsDry() || e.request.Read.Applies
	e.Overruns.record(e.request.Spec.Name, e.overdraft(), c.Logged, startsAgain)
}

// End follows the commit or the rollback of a command, which may still pause. It returns the work of the command.
func (e *Executor) End() (used int) {
	used = e.usedWork()
	e.Budget = work.Budget{}
	e.command, e.request = nil, nil
	e.draws.stamp, e.draws.seeded = nil, 0
	return used
}

// Plan has what all commands of a batch have in common. The store renews it when a batch begins, and when one of its facts changes.
type Plan struct {
	// Call has the fields of a call that do not depend on its command.
	Call  command.Call
	Users *acl.Users
	// TimeLimit is command-time-limit as work. WorkingMemory is in bytes; 0: no bound.
	TimeLimit, WorkingMemory int

	// Preparations precede each command.
	Preparations []func(*command.Call)
	// Guards follow it in their order, and the first refusal counts.
	Guards []Guard
}

// Guard sees a command that has run, and its reply. It refuses the command by abandoning its budget. All members must decide
// alike, so a guard depends only on the log and on the replicated state.
type Guard func(c *command.Call, req *Request, reply []byte)

// draws counts the sources of random numbers that commands have taken.
type draws struct {
	stamp     audience.Stamp // of the present command, which may have a seed
	seeded    uint64         // from that seed
	ofQueries uint64
}

// NextSource returns a new source of random numbers for the present command. In the log it follows from the log alone.
func (e *Executor) NextSource(c *command.Call) rand.PCG {
	drawn := &e.draws.ofQueries
	if c.Logged {
		if seed, seeded := e.draws.stamp.Seed(); seeded {
			e.draws.seeded++
			return *rand.NewPCG(seed, e.draws.seeded)
		}
		drawn = &e.DrawnInBatch
	}
	*drawn++
	return *rand.NewPCG(uint64(c.Now)^c.Space.Slot<<32, *drawn)
}

// NextSeed returns a seed for a read on a view.
func (e *Executor) NextSeed() uint64 {
	e.draws.ofQueries++
	return e.draws.ofQueries
}
