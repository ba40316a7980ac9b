package scripting

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv/internal/audit"
	"diskv/kv/internal/command"
	"diskv/kv/internal/cursor"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/replication"
	"diskv/kv/internal/request"
	"diskv/kv/internal/sharding"
)

// toys has the commands of this package, and one write.
var toys = request.NewTable(Commands...).With(command.New(command.Entry{
	Name: "set", Arity: 3, Flags: command.Write, Keys: command.OneKey("RW access update"), Syntax: "@key value", Group: "string",
	Run: func(c *command.Call) {
		c.Store(c.Args[1], c.Args[2], 0)
		c.OK()
	},
}))

// rig has the parts that scripts need, and is the environment of their calls.
type rig struct {
	command.Env
	Store

	t        *testing.T
	scripts  Scripts
	executor exec.Executor
	space    keyspace.Space
	programs *program.Set
}

// stillPlan is the host of an executor whose plan never changes.
type stillPlan struct{ exec.Host }

func (stillPlan) Replan() {}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{t: t, space: keyspace.NewSpace(), programs: program.NewSet()}
	e, state := &r.executor, new(State)
	r.space.Budget = &e.Budget
	e.Connect(stillPlan{})
	e.Plan = exec.Plan{Users: acl.New(), TimeLimit: 1 << 30}
	e.Plan.Call = command.Call{
		Env: r, Space: &r.space, DBs: &r.space.DBs, Settings: &command.Settings{TimeLimit: 1000}, Level: release.Current,
		Budget: &e.Budget, Lookups: &e.Lookups,
	}
	r.scripts.Parts = Parts{
		Store: r, Commands: Callable(toys), Exec: e,
		Programs: &r.programs, Penalties: new(program.Penalties), State: state,
		Shards: new(sharding.State), Link: new(replication.Link), Scans: new(cursor.NewScans(&state.Cursors)), ClusterCheck: new(audit.ClusterCheck),
	}
	return r
}

func (r *rig) Scripts() *Scripts        { return &r.scripts }
func (r *rig) Executor() *exec.Executor { return &r.executor }
func (r *rig) Memory() int64            { return 0 }
func (r *rig) Full(int64) bool          { return false }
func (r *rig) Overfull() bool           { return false }
func (r *rig) Sharded() bool            { return false }
func (r *rig) WallOffset() int64        { return 0 }
func (r *rig) LogTime() int64           { return 0 }
func (r *rig) DataLimit() int64         { return 0 }
func (r *rig) Unused() int64            { return 0 }
func (r *rig) CompiledShare() int64     { return 1 << 20 }

// run executes a command, and ends it as a store would.
func (r *rig) run(mode command.Mode, words ...string) exec.Outcome {
	r.t.Helper()
	var cmd request.Command
	var req exec.Request
	for _, word := range words {
		cmd.Args = append(cmd.Args, []byte(word))
	}
	require.Empty(r.t, req.Admit(toys, cmd.Args, nil))
	out := r.executor.Execute(&exec.Way{Mode: mode}, nil, &cmd, &req)
	if out.Result == exec.Done {
		r.space.ForgetChanges()
	} else {
		r.space.RollBack()
	}
	r.executor.End()
	return out
}

func (r *rig) logged(words ...string) string {
	r.t.Helper()
	return string(r.run(command.InLog, words...).Reply)
}

func digest(source string) string {
	return script.Digest([]byte(source), func(int) bool { return true })
}

func TestOnlyTheLogStoresAScript(t *testing.T) {
	r, source := newRig(t), "return 7"
	require.Equal(t, ":7\r\n", string(r.run(command.Query, "EVAL_RO", source, "0").Reply))
	require.Equal(t, ":7\r\n", string(r.run(command.Query, "EVALSHA_RO", digest(source), "0").Reply), "this member knows it")
	require.Contains(t, r.logged("EVALSHA", digest(source), "0"), "NOSCRIPT", "the other members do not")

	require.Equal(t, ":7\r\n", r.logged("EVAL", source, "0"))
	require.Equal(t, ":7\r\n", r.logged("EVALSHA", strings.ToUpper(digest(source)), "0"))
}

func TestRefusalsOfCommandsInScripts(t *testing.T) {
	for _, test := range []struct{ command, call, refusal string }{
		{"EVAL", "'nothing'", errUnknownInScript},
		{"EVAL", "'multi'", errNotInScripts},
		{"EVAL", "'eval', 'return 1', 0", errNotInScripts},
		{"EVAL", "'set', 'k'", "Wrong number of args"},
		{"EVAL_RO", "'set', 'k', 'v'", "not allowed from read-only scripts"},
	} {
		require.Contains(t, newRig(t).logged(test.command, "return redis.pcall("+test.call+")", "0"), test.refusal, test.call)
	}
}

func TestATrialEndsAtAStepThatNeedsTheLog(t *testing.T) {
	for source, needsLog := range map[string]bool{
		"return redis.call('ping')":                       false,
		"pcall(redis.call, 'set', KEYS[1], 'v') return 1": true,
		"return redis.call('time')":                       true,
		"return math.random()":                            true,
	} {
		r := newRig(t)
		r.logged("SCRIPT", "LOAD", source)
		require.Equal(t, needsLog, r.run(command.Trial, "EVALSHA", digest(source), "1", "k").NeedsLog, source)
		require.Zero(t, r.space.Keys, source)
	}
}

func TestTimeAdvancesFromScriptToScript(t *testing.T) {
	const now = 2 * maxTimeLead
	s := &newRig(t).scripts
	require.EqualValues(t, now, s.nextTime(now, true))
	require.EqualValues(t, now+1, s.nextTime(now, false))
	require.EqualValues(t, now+1, s.nextTime(now, true), "a query leaves no trace in the state")
	require.EqualValues(t, now+1, s.State.Date(now))
	require.EqualValues(t, 5, s.nextTime(5, true), "it follows a large step back")
}

func TestARepeatedCallTakesItsRandomNumbersOnce(t *testing.T) {
	var r reruns
	call, source := bytes.Fields([]byte("EVALSHA sha 0")), *rand.NewPCG(1, 2)
	r.addUnused(call, source)
	_, found := r.takeUnused(call[:2])
	require.False(t, found, "they belong to one call")
	taken, _ := r.takeUnused(call)
	require.Equal(t, source, taken)
	_, found = r.takeUnused(call)
	require.False(t, found)
}

func TestMessagesAreBounded(t *testing.T) {
	r := newRig(t)
	r.logged("EVAL", "for i = 1, 100 do redis.log(redis.LOG_WARNING, 'again') end", "0")
	require.Len(t, r.scripts.TakeMessages(), maxMessages)
	require.Empty(t, r.scripts.TakeMessages())
}
