package shortage

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/generic"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/request"
	"diskv/kv/internal/types"
	"diskv/kv/internal/work"
	"diskv/shard"
)

const (
	now   = 1000 // ms
	limit = 100 << 20
	oom   = command.OutOfMemory
	// overfull is the size at which a state has used up the reserve for growth.
	overfull = limit + limit/growthShare + 1
)

var table = func() *request.Table {
	exec := command.New(command.Entry{Name: "diskv.exec", Arity: -3})
	command.MarkTransaction(exec, func([][]byte) [][]byte { return nil })
	load := command.New(command.Entry{Name: "load", Arity: 3, Flags: command.Write | command.NoData | command.DenyOOM | command.StoredPrograms})
	own := []*command.Spec{
		exec,
		command.New(command.Entry{Name: "script", Arity: -2, Subcommands: []*command.Spec{load}}),
		command.New(command.Entry{Name: "function", Arity: -2, Subcommands: []*command.Spec{load}}),
	}
	return request.NewTable(slices.Concat(generic.Commands, types.Commands(), own)...)
}()

// admit admits a command, or a transaction if the line has semicolons.
func admit(t *testing.T, line string) (*request.Admission, [][]byte) {
	t.Helper()
	args := bytes.Fields([]byte(line))
	if strings.Contains(line, ";") {
		var parts [][][]byte
		for part := range strings.SplitSeq(line, ";") {
			parts = append(parts, bytes.Fields([]byte(part)))
		}
		args = request.TransactionArgs(nil, nil, parts)
	}
	var a request.Admission
	require.Empty(t, a.Admit(table, args, nil), line)
	return &a, args
}

// newSpace returns keys with one string, which is named lock and has a deadline.
func newSpace() *keyspace.Space {
	space := keyspace.NewSpace()
	space.Budget = new(work.Of(1 << 40))
	put(&space, "lock", 5)
	space.ForgetChanges()
	return &space
}

func put(space *keyspace.Space, key string, size int) {
	space.Put(&space.DBs[0], shard.Of([]byte(key)), keyspace.NewItem(keyspace.TypeString, []byte(key), make([]byte, size), 2*now))
}

func memoryOf(used int64) Memory {
	return Memory{Level: release.Current, Used: used, Limit: limit, BatchLimit: limit}
}

// drawn returns the memory of a state that has grown by some bytes since it became overfull.
func drawn(size int64) Memory {
	m := memoryOf(overfull)
	m.Drain.Follow(&m)
	m.Used += size
	return m
}

// check checks a command with the facts that follow from the memory and from the marks of cmd.
func check(t *testing.T, m Memory, readOnly bool, cmd request.Command, line string) Verdict {
	t.Helper()
	a, args := admit(t, line)
	cmd.Args = args
	f := Facts{ReadOnly: readOnly, LowDisk: cmd.LowDisk, FewReplicas: cmd.FewReplicas, Full: m.FullForClients(0), Draining: m.Drain.InUse()}
	v := Check(f, &State{Memory: m, Now: now, DB: &newSpace().DBs[0], Programs: Programs{Set: program.NewSet()}}, &cmd, a)
	if f.None() {
		require.Zero(t, v, line)
	}
	return v
}

func TestTheOrderOfRefusals(t *testing.T) {
	const set, transaction = "SET k v", "GET k; SET k v"
	full, free := memoryOf(limit+1), memoryOf(limit)
	both := request.Command{LowDisk: true, FewReplicas: true}
	few := request.Command{FewReplicas: true}

	require.Equal(t, Verdict{Refusal: verdict.ReadOnly, LacksDisk: true}, check(t, full, true, both, set))
	require.Equal(t, verdict.LowDisk, check(t, full, false, both, set).Refusal)
	require.Equal(t, oom, check(t, full, false, few, set).Refusal)
	require.Equal(t, verdict.NoReplicas, check(t, free, false, few, set).Refusal)
	require.Zero(t, check(t, free, false, request.Command{}, set))
	require.Zero(t, check(t, full, true, both, "GET k"))

	require.Equal(t, verdict.Discarded+verdict.ReadOnly, check(t, full, true, both, transaction).Refusal)
	require.Equal(t, oom, check(t, full, false, few, transaction).Refusal)
	require.Equal(t, verdict.Discarded+verdict.NoReplicas, check(t, free, false, few, transaction).Refusal)
}

func TestWhatAShortageSpares(t *testing.T) {
	for line, spared := range map[string]bool{
		"DEL k":                     true,
		"RPOPLPUSH a b":             true,
		"RPOPLPUSH a b; DEL k":      true,
		"RPOPLPUSH a b; RPUSH a x":  false,
		"SET lock 12345 px 9":       true,
		"SETEX lock 9 1":            true,
		"SET lock 123456 PX 9":      false,
		"SET lock 1 PX 9 NX":        false,
		"SET lock 1":                false,
		"SET absent 1 PX 9":         false,
		"SCRIPT LOAD return":        true,
		"FUNCTION LOAD return":      false,
		`LPUSH queue:a {"jid":"1"}`: false,

		`ZADD retry 1 {"retry_count":0}`: true,
	} {
		require.Equal(t, !spared, check(t, memoryOf(limit+1), false, request.Command{}, line).Refuses(), line)
		require.Equal(t, !spared, check(t, memoryOf(0), false, request.Command{LowDisk: true}, line).Refuses(), line)
	}
}

func TestABlockedClientAndARefundPassTheLimit(t *testing.T) {
	for _, cmd := range []request.Command{{Waiting: true}, {Purpose: request.ForRefund}} {
		require.Zero(t, check(t, drawn(limit), false, cmd, "RPUSH a x"))
	}
}

func TestTheRefusalOfACreationIsDeferred(t *testing.T) {
	const line = "XGROUP CREATE events workers 0"
	m := memoryOf(limit + 1)
	require.Equal(t, Verdict{Deferred: oom}, check(t, m, false, request.Command{}, line))
	m.Level = release.Fifth
	require.Equal(t, Verdict{Refusal: oom}, check(t, m, false, request.Command{}, line))
}

func TestWorkersStopTakingJobsBeforeTheyCannotStoreThem(t *testing.T) {
	const pop, move, push = "BRPOP queue:a 0", "RPOPLPUSH a b", `ZADD retry 1 {"retry_count":0}`
	for size, refused := range map[int64][]string{
		0:                       nil,
		drainReserveBytes + 1:   {pop, move},
		2*drainReserveBytes + 1: {pop, move, push},
	} {
		for _, line := range []string{pop, move, push, "BRPOP other 0"} {
			require.Equal(t, slices.Contains(refused, line), check(t, drawn(size), false, request.Command{}, line).Refuses(), "%d: %s", size, line)
		}
	}
}
