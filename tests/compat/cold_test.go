package compat

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// storage is a build of diskvd, which decides where the values of a test are.
type storage struct {
	binary string
	cold   bool
}

// hotAndCold runs a test with the ordinary program, and with one that keeps every value cold. A job queue's values are short
// and change all the time, so the ordinary program would hardly move one to the disk.
func hotAndCold(t *testing.T, test func(*testing.T, storage)) {
	t.Helper()
	t.Run("hot", func(t *testing.T) { test(t, storage{}) })
	t.Run("cold", func(t *testing.T) {
		binary, err := process.ColdBinary()
		require.NoError(t, err)
		test(t, storage{binary: binary, cold: true})
	})
}

func (s storage) startGroup(t *testing.T, args ...string) *process.Group {
	t.Helper()
	return process.StartGroup(t, process.Options{Size: 3, Binary: s.binary, Args: args})
}

// prove requires that members with cold values have waited for them.
func (s storage) prove(t *testing.T, members ...*process.Member) {
	t.Helper()
	const leastReads = 50
	if !s.cold {
		return
	}
	for _, m := range members {
		require.GreaterOrEqual(t, awaitedReads(t, m), leastReads, "the cold reads of %s", m.Name)
	}
}

var awaitedReadsMetric = regexp.MustCompile(`(?m)^diskv_value_cold_read_seconds_count\S* (\d+)$`)

// awaitedReads returns the number of values that a member's workers have read for commands since its start.
func awaitedReads(t *testing.T, m *process.Member) int {
	t.Helper()
	metrics, err := m.Get("/metrics")
	require.NoError(t, err)
	found := awaitedReadsMetric.FindStringSubmatch(metrics)
	require.NotNil(t, found)
	n, err := strconv.Atoi(found[1])
	require.NoError(t, err)
	return n
}

// Jobs wait in value files while all members restart. Workers then come to a follower, and run each job once.
func TestJobQueuesWorkOffAColdBacklog(t *testing.T) {
	const jobs = 500
	for library, programs := range map[string]struct {
		interpreter, script string
		work                func(t *testing.T, addr, gates string)
		leastReads          int // the list of Sidekiq has all its jobs, but BullMQ has a hash for each
	}{
		"sidekiq": {"ruby", "ruby/backlog.rb", worker("sidekiq", "-r", "./ruby/backlog.rb"), 1},
		"bullmq":  {"node", "node/backlog.mjs", worker("node", "node/backlog.mjs"), jobs},
	} {
		t.Run(library, func(t *testing.T) {
			g := process.StartGroup(t, process.Options{Size: 3, Args: []string{steady}})
			require.NoError(t, g.Configure(patiently(t), "values-on-disk", "yes"))
			_, err := runScript(t.Context(), programs.interpreter, programs.script, g.Members[0].Addr, strconv.Itoa(jobs))
			require.NoError(t, err)
			restartCold(t, g)

			leader, err := g.Leader(patiently(t))
			require.NoError(t, err)
			follower := g.Members[(leader.Index+1)%len(g.Members)]
			programs.work(t, follower.Addr, "")
			db, ctx := plainClient(t, follower.Addr), patiently(t)
			require.Eventually(t, func() bool { return db.LLen(ctx, "done").Val() >= jobs }, patience, 10*time.Millisecond, "all jobs run")
			done, err := db.LRange(ctx, "done", 0, -1).Result()
			require.NoError(t, err)
			require.ElementsMatch(t, keysOf("", jobs), done)

			require.NoError(t, g.Ready(ctx))
			for _, m := range []*process.Member{leader, follower} {
				require.GreaterOrEqual(t, awaitedReads(t, m), programs.leastReads, "the cold reads of %s", m.Name)
			}
		})
	}
}

// restartCold adds enough data for value files, and restarts all members. Each then has all its values only in files.
func restartCold(t *testing.T, g *process.Group) {
	t.Helper()
	const pages, pageBytes = 40, 1_000_000
	db := plainClient(t, g.Members[0].Addr)
	for page := 0; page < pages; page += 2 { // a single last page would not be worth a file
		pair := db.TxPipeline()
		pair.SetRange(t.Context(), fmt.Sprint("page:", page), pageBytes, "end")
		pair.SetRange(t.Context(), fmt.Sprint("page:", page+1), pageBytes, "end")
		_, err := pair.Exec(patiently(t))
		require.NoError(t, err)
	}
	for range 2 { // the first SAVE may accept a snapshot whose spill began before the last write
		require.NoError(t, db.LPushX(patiently(t), "absent", "a").Err()) // a slot has only one snapshot
		require.NoError(t, g.Converged(patiently(t)))
		for _, m := range g.Members {
			require.NoError(t, plainClient(t, m.Addr).Save(patiently(t)).Err())
		}
	}
	require.NoError(t, g.Stop(patiently(t)))
	require.NoError(t, g.Start())
	require.NoError(t, g.Ready(patiently(t)))
	for _, m := range g.Members {
		info, err := m.Info()
		require.NoError(t, err)
		require.Equal(t, "0", info["values_unspilled_bytes"], m.Name)
		require.Equal(t, "0", info["values_cached_bytes"], m.Name)
	}
}
