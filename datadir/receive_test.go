package datadir

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/replica"
	"diskv/snapshot"
)

func TestReceivedSnapshotIsReadOnceIfTheMemoryAllows(t *testing.T) {
	const keys, limit = 1200, 256 << 20
	store, noise := kv.New(), rand.NewChaCha8([32]byte{})
	store.Begin(1, 1)
	for i := range keys {
		value := make([]byte, 8<<10)
		_, _ = noise.Read(value)
		p, refusal := kv.Prepare([][]byte{[]byte("SET"), fmt.Append(nil, i), value})
		require.Nil(t, refusal)
		store.Apply(nil, p.Command.Append(nil))
	}
	sender := vfs.NewMem()
	info, err := snapshot.Create(sender, ".", snapshot.Header{Group: 1, Slot: 1, Level: uint16(release.Current)}, store.Image().Records)
	require.NoError(t, err)
	file, err := vfs.ReadFile(sender, info.Path)
	require.NoError(t, err)

	var rereads atomic.Int32
	begin := func(t *testing.T) *Dir {
		t.Helper()
		rereads.Store(0)
		fsys := vfs.Hook(func(op *vfs.Op) error {
			if op.Kind == vfs.OpRead && strings.HasSuffix(op.Path, ".snap") {
				rereads.Add(1)
			}
			return nil
		}).FS(vfs.NewMem())
		d := newDir(Options{Path: "data", FS: fsys, Group: 1, DataLimit: limit})
		require.NoError(t, vfs.MkdirAll(fsys, d.snapshotPath()))
		return d
	}
	send := func(t *testing.T, d *Dir, end int64) (verified *replica.SnapshotHeader) {
		t.Helper()
		task := replica.SnapshotWriteTask{Snapshot: replica.SnapshotInfo{Slot: 1, Digest: info.Digest, Size: info.Size}}
		for task.Offset < end {
			task.Offset, verified, err = d.ReceiveSnapshot(&task)
			require.NoError(t, err)
			task.Data = file[task.Offset:min(task.Offset+1<<20, end)]
		}
		return verified
	}

	for present, once := range map[int64]bool{0: true, limit / 4: true, limit/2 - info.Size: false, limit: false} {
		d := begin(t)
		d.NoteMemory(present)
		require.NotNil(t, send(t, d, info.Size))
		loaded, err := d.LoadSnapshot(1)
		require.NoError(t, err)
		require.Equal(t, store.Digest(), loaded.Machine.(Store).Digest())
		require.Equal(t, once, rereads.Load() == 0, "beside %d bytes", present)
	}

	synctest.Test(t, func(t *testing.T) { // it fails if a goroutine stays
		d := begin(t)
		require.Nil(t, send(t, d, info.Size-1))
		d.receiving.sweepDue.Store(true)
		d.receiving.mu.Lock()
		require.NoError(t, d.FreeUnread(), "it does not wait for a chunk")
		d.receiving.mu.Unlock()
		require.True(t, d.receiving.sweepDue.Load())
		require.NoError(t, d.FreeUnread())
		require.False(t, d.receiving.sweepDue.Load())
		d.StopReceiving()
		require.Nil(t, d.receiving.file)

		require.NotNil(t, send(t, d, info.Size))
		require.NotNil(t, d.received.Load())
		d.SkipLoad()
		require.Nil(t, d.received.Load())
	})
}
