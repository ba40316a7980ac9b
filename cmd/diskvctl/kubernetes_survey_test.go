package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/kube"
	"diskv/cmd/internal/survivor"
	"diskv/datadir"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func prepare(h *kube.Handover, members int, accepted kube.Losses) error {
	_, err := h.Prepare(members, accepted)
	return err
}

func surveyOf(t *testing.T, dir string) kube.Content {
	t.Helper()
	content, err := (&kube.Handover{Dir: dir}).Survey()
	require.NoError(t, err)
	return content
}

// foundFrom starts a new group with the snapshot that a handover has prepared.
func foundFrom(t *testing.T, h *kube.Handover, members int) *inproc.Group {
	t.Helper()
	g := inproc.New(t, members)
	for i := range members {
		require.NoError(t, datadir.InstallGenesis(filepath.Join(h.Dir, "quarantine", "handover"), g.Options[i].Dir, i))
		g.Run(i)
	}
	g.AwaitReady()
	return g
}

func TestChartRecoversWritesThatOnlyAQuarantineHas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		g.AwaitEven()
		g.Stop(0)
		retried(t, "^OK", at(t, g.Addrs[1:]...), "set", "greeting", "hello")
		g.Stop(1)
		g.Stop(2)
		h := &kube.Handover{Dir: g.Options[1].Dir}
		require.NoError(t, os.Remove(filepath.Join(h.Dir, "wal", "MANIFEST")))
		g.Run(1) // as the kubelet would
		g.Stop(1)

		content := surveyOf(t, h.Dir)
		require.Empty(t, content.Unfit)
		require.Contains(t, content.Quarantined, "lost-")
		best, err := survivor.Choose([]survivor.Log{surveyOf(t, g.Options[0].Dir).Log, content.Log})
		require.NoError(t, err)
		require.Equal(t, 1, best.Index, "the sound log lacks the write")
		require.ErrorContains(t, prepare(h, 3, kube.Losses{}), "--accept-suspect")

		t.Log("the new group has all pods, although the old one had not finished growing")
		require.NoError(t, prepare(h, 5, kube.Losses{AcceptSuspect: true}))
		retried(t, "^hello", at(t, foundFrom(t, h, 5).Addrs...), "get", "greeting")
	})
}

func TestChartRecoversFromTheOnlyCopyOfAnInterruptedRecovery(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		require.Contains(t, g.Do(0, "SET", "greeting", "hello", "EX", "3600"), "OK")
		g.Stop(0)
		h := &kube.Handover{Dir: g.Options[0].Dir}
		old := surveyOf(t, h.Dir)
		require.NoError(t, prepare(h, 3, kube.Losses{}))
		require.NoError(t, h.Install(1))

		copied := surveyOf(t, h.Dir)
		require.True(t, copied.Restored)
		require.GreaterOrEqual(t, copied.Commit, old.Commit)
		require.NoError(t, prepare(h, 3, kube.Losses{}))
		require.NotEqual(t, copied.Cluster, surveyOf(t, h.Dir).Pending)
		next := foundFrom(t, h, 3)
		retried(t, "^hello", at(t, next.Addrs...), "get", "greeting")
		require.Regexp(t, `^3(5\d\d|600)$`, next.Do(next.Leader(), "EVAL", "return tostring(redis.call('TTL', KEYS[1]))", "1", "greeting"))
		require.NoError(t, h.Install(1))
	})
}

func TestChartCallsAnEmptyVolumeNoCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.New(t, 3)
		g.Run(0)
		g.Stop(0)
		require.Empty(t, surveyOf(t, g.Options[0].Dir).Cluster)
	})
}

func TestChartOverlooksNoDataWithoutAnIdentityOrALog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		retried(t, "^OK", at(t, g.Addrs...), "set", "greeting", "hello")
		g.AwaitEven()
		require.Contains(t, g.Do(1, "SAVE"), "OK")
		for i := range 3 {
			g.Stop(i)
		}
		for i, lost := range []string{"IDENTITY", "wal", ""} {
			dir, keepsData := g.Options[i].Dir, lost != ""
			require.NoError(t, os.RemoveAll(filepath.Join(dir, lost)))
			require.NoError(t, os.MkdirAll(dir, 0o700))
			require.Equal(t, keepsData, surveyOf(t, dir).Damaged, "without %q", lost)
			g.Run(i) // as the kubelet would
			g.Stop(i)
			require.Equal(t, keepsData, surveyOf(t, dir).Damaged, "after a start without %q", lost)
		}
	})
}

// flipMiddleBits damages each file that matches a pattern.
func flipMiddleBits(t *testing.T, pattern string) {
	t.Helper()
	files, _ := filepath.Glob(pattern)
	for _, file := range files {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		if len(data) > 0 {
			data[len(data)/2] ^= 1
			require.NoError(t, os.WriteFile(file, data, 0o600))
		}
	}
}

func TestChartTellsDamageFromASuspectLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, inproc.Spilling)
		g.FillCold()
		g.Do(0, "SET", "greeting", "hello")
		eventually(t, func(c *assert.CollectT) {
			assert.Positive(c, newChartJob(t, g).app().dataInMemory(t.Context()), "keys stay in memory")
		})
		g.Stop(0)
		h := &kube.Handover{Dir: g.Options[0].Dir}
		for pattern, want := range map[string]string{"snapshot/*.snap": "its snapshot is damaged", "wal/*/0*": "its log is damaged"} {
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, os.DirFS(h.Dir)))
			flipMiddleBits(t, filepath.Join(dir, pattern))
			require.Contains(t, surveyOf(t, dir).Unfit, want)
		}
		withoutSnapshot := t.TempDir()
		require.NoError(t, os.CopyFS(withoutSnapshot, os.DirFS(h.Dir)))
		require.NoError(t, os.RemoveAll(filepath.Join(withoutSnapshot, "snapshot")))
		require.True(t, surveyOf(t, withoutSnapshot).Damaged)

		for _, file := range g.ValueFiles(0) {
			require.NoError(t, os.Remove(file))
		}
		require.ErrorContains(t, prepare(h, 1, kube.Losses{AcceptSuspect: true}), "the survivor lacks values")
		lost, err := h.Prepare(1, kube.Losses{DropDamagedValues: true})
		require.NoError(t, err)
		require.NotEmpty(t, lost.Dropped)
		require.Contains(t, foundFrom(t, h, 1).Do(0, "GET", "greeting"), "hello")
	})
}
