package datadir

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/record"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/paxos"
)

func TestToolSpillsAStateWithoutTheSetting(t *testing.T) {
	const values, size = 64, 1 << 20
	w := NewWorkspace(t.TempDir())
	w.config.Overflow = 4 << 20
	replayed := w.NewMachine(paxos.ServicePlain, 1).(Store)
	replayed.RaiseLevel(release.Current)
	for i := range values {
		replayed.Begin(uint64(i+1), 1)
		set := kv.Command{User: kv.Member, Args: [][]byte{[]byte("SET"), fmt.Append(nil, i), []byte(strings.Repeat("v", size))}}
		require.Equal(t, "+OK\r\n", string(replayed.Apply(nil, set.Append(nil))))
		require.NoError(t, Relieve(replayed))
	}
	next, stop := pull(replayed.Image().Records)
	defer stop()
	loaded, err := w.restore(next)
	require.NoError(t, err)

	for _, s := range []Store{replayed, loaded} {
		stats := s.Values().Stats()
		require.False(t, stats.On)
		require.Greater(t, stats.ColdBytes, int64(values*size/2))
		require.Zero(t, s.Values().Spared(), "the limit of the log counts all values")
	}
	require.Equal(t, record.Digest(replayed.Image().Records), record.Digest(loaded.Image().Records))

	var g Genesis
	require.NoError(t, g.KeepValueFiles(loaded))
	require.Nil(t, g.spilled, "a member without the setting gets whole values")
}
