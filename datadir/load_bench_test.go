package datadir

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/paxos"
	"diskv/snapshot"
)

// BenchmarkLoadSnapshot loads 1,000,000 keys of 16 bytes with values of 100 bytes.
func BenchmarkLoadSnapshot(b *testing.B) {
	const keys = 1_000_000
	store := kv.New()
	store.Begin(1, 1)
	var reply []byte
	for i := range keys {
		p, refusal := kv.Prepare([][]byte{[]byte("SET"), fmt.Appendf(nil, "key:%012d", i), fmt.Appendf(nil, "%0100d", i*7919)})
		require.Nil(b, refusal)
		reply = store.Apply(reply[:0], p.Command.Append(nil))
	}
	info, err := snapshot.Create(vfs.OS, b.TempDir(), snapshot.Header{Cluster: 1, Group: 1, Slot: 1}, store.Image().Records)
	require.NoError(b, err)
	store = nil
	for b.Loop() {
		loaded, err := NewWorkspace("").readSnapshot(vfs.OS, paxos.ServicePlain, 1, info.Path, func([]byte) {})
		require.NoError(b, err)
		require.Equal(b, keys, loaded.Machine.(Store).Keys())
	}
}
