package shortage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
)

// run is a script whose changes the test makes by hand.
type run struct {
	Script

	space *keyspace.Space
}

// begin completes the facts from the memory, and opens an account.
func begin(m Memory, f ScriptFacts) *run {
	r := &run{space: newSpace()}
	f.Level = m.Level
	f.Now = now
	f.Full = m.FullForClients(0)
	f.Overfull = m.Overfull()
	f.Space = r.space
	f.Budget = r.space.Budget
	f.Memory = &m
	r.Begin(f)
	return r
}

func (r *run) call(t *testing.T, line string) (refusal string) {
	t.Helper()
	a, args := admit(t, line)
	refusal = r.Check(&r.space.DBs[0], a, args)
	if refusal == "" {
		r.Record(a)
	}
	return refusal
}

func TestTheStartOfAScriptThatWrites(t *testing.T) {
	full := memoryOf(limit + 1)
	require.Equal(t, verdict.ReadOnlyScript, begin(full, ScriptFacts{ReadOnly: true, FewReplicas: true}).CheckStart())
	require.Equal(t, verdict.NoReplicas, begin(full, ScriptFacts{FewReplicas: true}).CheckStart())
	require.Equal(t, oom, begin(full, ScriptFacts{}).CheckStart())
	require.Empty(t, begin(full, ScriptFacts{AllowsOOM: true, LowDisk: true}).CheckStart())
}

func TestAScriptChecksTheReplicasBeforeTheMemory(t *testing.T) {
	require.Equal(t, verdict.NoReplicas, begin(memoryOf(limit+1), ScriptFacts{FewReplicas: true}).call(t, "SET k v"))
}

func TestAScriptThatHasWrittenGoesOn(t *testing.T) {
	r := begin(memoryOf(limit+1), ScriptFacts{})
	require.Equal(t, oom, r.call(t, "SET k v"))
	require.Empty(t, r.call(t, "DEL absent"))
	require.Empty(t, r.call(t, "SET k v"))
}

func TestOnlyAChangeOpensTheDrainReserve(t *testing.T) {
	for refusal, r := range map[string]*run{oom: begin(drawn(0), ScriptFacts{}), verdict.LowDisk: begin(memoryOf(0), ScriptFacts{LowDisk: true})} {
		require.Empty(t, r.call(t, "DEL absent"))
		require.Empty(t, r.call(t, "SET lock 1 PX 9"))
		require.Equal(t, refusal, r.call(t, "SET k v"))
		r.RecordChange()
		require.Empty(t, r.call(t, "SET k v"))
	}
}

func TestTheEndOfAScript(t *testing.T) {
	for name, tc := range map[string]struct {
		lock, added, argument int // bytes; the lock had 5
		refused               bool
	}{
		"a key is smaller":    {lock: 1, added: 1000},
		"no key is smaller":   {lock: 5, added: 1000, refused: true},
		"too much":            {lock: 1, added: 2 * workerGrowth, refused: true},
		"the result of a job": {lock: 1, added: 2 * workerGrowth, argument: workerGrowth},
	} {
		args := [][]byte{make([]byte, tc.argument)}
		for refusal, r := range map[string]*run{
			oom:             begin(drawn(0), ScriptFacts{Args: args}),
			verdict.LowDisk: begin(memoryOf(0), ScriptFacts{Args: args, LowDisk: true}),
		} {
			require.Empty(t, r.call(t, "GETEX lock"))
			put(r.space, "lock", tc.lock)
			r.RecordChange()
			require.Empty(t, r.call(t, "SET k v"))
			put(r.space, "k", tc.added)
			if !tc.refused {
				refusal = ""
			}
			require.Equal(t, refusal, r.CheckEnd([]byte("+OK\r\n")), name)
		}
	}
}

func TestAScriptPassesOnTheRefusalOfALowDisk(t *testing.T) {
	for _, level := range []release.Level{release.Fifth, release.Current} {
		r := begin(Memory{Level: level}, ScriptFacts{LowDisk: true})
		require.Equal(t, verdict.LowDisk, r.CheckEnd([]byte("-ERR "+verdict.LowDisk+" script: f\r\n")))
		require.Empty(t, r.CheckEnd([]byte("+"+verdict.LowDisk+"\r\n")))
	}
}
