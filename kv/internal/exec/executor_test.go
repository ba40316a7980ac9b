package exec

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
)

var oneKey = command.OneKey("RW access update")

// toys has a few commands that need nothing but keys.
var toys = request.NewTable(command.Group("string", []command.Entry{
	{Name: "set", Arity: 3, Flags: command.Write, Keys: oneKey, Syntax: "@key value", Run: func(c *command.Call) {
		c.Store(c.Args[1], c.Args[2], 0)
		c.OK()
	}},
	{Name: "del", Arity: 2, Flags: command.Write, Keys: oneKey, Idle: command.InAnyForm, Syntax: "@key", Run: func(c *command.Call) {
		Of(c).Held.Do(0, func() { c.Env.(*rig).effects++ })
		c.Yes(c.Remove(c.Args[1]))
	}},
	{Name: "spin", Arity: 1, Flags: command.ReadOnly, Run: func(c *command.Call) {
		c.Spend(1 << 20)
		c.OK()
	}},
})...)

// rig is the host of an executor, and the environment of its calls.
type rig struct {
	Host
	command.Env
	e       Executor
	space   keyspace.Space
	replans int
	effects int
}

func newRig() *rig {
	r := &rig{space: keyspace.NewSpace()}
	r.space.Budget = &r.e.Budget
	r.e.Connect(r)
	r.e.Plan = Plan{Users: acl.New(), TimeLimit: 1 << 30, Guards: []Guard{CheckLimits}}
	r.e.Plan.Call = command.Call{
		Env: r, Space: &r.space, DBs: &r.space.DBs, Settings: new(command.Settings), Level: release.Current,
		Budget: &r.e.Budget, Lookups: &r.e.Lookups,
	}
	return r
}

func (r *rig) Executor() *Executor          { return &r.e }
func (r *rig) Replan()                      { r.replans++ }
func (r *rig) Withholds(uint8, []byte) bool { return false }

// run executes a line, and ends it as a store would.
func (r *rig) run(t *testing.T, way Way, line string, req Request) Outcome {
	t.Helper()
	cmd := request.Command{Args: bytes.Fields([]byte(line))}
	require.Empty(t, req.Admit(toys, cmd.Args, nil))
	out := r.e.Execute(&way, nil, &cmd, &req)
	if out.Result == Done {
		r.space.ForgetChanges()
	} else {
		r.space.RollBack()
	}
	r.e.End()
	return out
}

var inLog = Way{Mode: command.InLog}

func TestTheFirstGuardThatRefusesGivesTheReply(t *testing.T) {
	r := newRig()
	for _, refusal := range []string{"ERR first", "ERR second"} {
		r.e.Plan.Guards = append(r.e.Plan.Guards, func(c *command.Call, _ *Request, _ []byte) {
			if c.Going() {
				c.Budget.Abandon(refusal)
			}
		})
	}
	out := r.run(t, inLog, "set k v", Request{})
	require.Equal(t, Overdrawn, out.Result)
	require.Equal(t, "-ERR first\r\n", string(out.Reply))
	require.Zero(t, r.space.Keys)
}

func TestOnlyACommandOnKeysKeepsThePlan(t *testing.T) {
	r := newRig()
	r.run(t, inLog, "set k v", Request{})
	require.Zero(t, r.replans)
	r.run(t, inLog, "spin", Request{})
	require.Equal(t, 1, r.replans)
}

func TestAnOverrunCountsOnlyIfNoOtherRunFollows(t *testing.T) {
	r := newRig()
	out := r.run(t, Way{Mode: command.FirstTry, Allowance: Allowance{Work: 1000, Memory: 1000}}, "spin", Request{})
	require.Equal(t, Overdrawn, out.Result)
	require.Empty(t, r.e.Overruns.Take())

	r.e.Plan.TimeLimit = 1000
	r.run(t, inLog, "spin", Request{})
	require.Len(t, r.e.Overruns.Take(), 1)
}

func TestOnlyTheFirstLogCountsAbandonedWork(t *testing.T) {
	workOf := func(level release.Level, mode command.Mode) int {
		r := newRig()
		r.e.Plan.Call.Level = level
		r.e.Plan.Guards = []Guard{func(c *command.Call, _ *Request, _ []byte) { c.Budget.Abandon("ERR abandoned") }}
		cmd, req := request.Command{Args: [][]byte{[]byte("spin")}}, Request{}
		require.Empty(t, req.Admit(toys, cmd.Args, nil))
		r.e.Execute(&Way{Mode: mode}, nil, &cmd, &req)
		return r.e.End()
	}
	require.GreaterOrEqual(t, workOf(release.First, command.InLog), work.MinBudget)
	require.Less(t, workOf(release.First, command.Query), work.MinBudget)
	require.Less(t, workOf(release.Current, command.InLog), work.MinBudget)
}

func TestALoggedReadWithALargeReplyIsAbandoned(t *testing.T) {
	out := newRig().run(t, inLog, "spin", Request{Limits: Limits{Read: ReadLimit{Applies: true, Reply: 1}}})
	require.Equal(t, "-"+verdict.LongRead+"\r\n", string(out.Reply))
}

func TestATrialStandsOnlyWithoutAChange(t *testing.T) {
	r := newRig()
	r.run(t, inLog, "set k v", Request{})
	trial := Way{Mode: command.Trial}

	r.e.Hold()
	out := r.run(t, trial, "del k", Request{})
	r.e.Drop()
	require.True(t, out.NeedsLog)
	require.Equal(t, Changes, out.Effect)
	require.Equal(t, 1, r.space.Keys)
	require.Zero(t, r.effects)

	r.e.Hold()
	out = r.run(t, trial, "del other", Request{})
	require.Equal(t, Outcome{Reply: []byte(":0\r\n"), Effect: Unchanged}, out)
	require.Zero(t, r.effects, "it waits for the release")
	r.e.Release()
	require.Equal(t, 1, r.effects)
}

func TestATrialLeavesRefusalsToTheLog(t *testing.T) {
	r, full := newRig(), Request{Refusal: command.OutOfMemory}
	require.True(t, r.run(t, Way{Mode: command.Trial}, "set k v", full).NeedsLog)

	out := r.run(t, Way{Mode: command.Trial, MayRefuse: true}, "set k v", full)
	require.False(t, out.NeedsLog)
	require.Equal(t, "-"+command.OutOfMemory+"\r\n", string(out.Reply))
}

func TestAProbeTellsTheEffectAndKeepsNothing(t *testing.T) {
	r := newRig()
	require.Equal(t, Changes, r.run(t, Way{Mode: command.Probe}, "set k v", Request{}).Effect)
	out := r.run(t, Way{Mode: command.Probe}, "del k", Request{})
	require.Equal(t, Unchanged, out.Effect)
	require.Equal(t, Overdrawn, out.Result)
	require.Zero(t, r.space.Keys)
}
