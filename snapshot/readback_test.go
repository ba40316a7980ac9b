package snapshot

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/sys/vfs"
)

const followedRecords = 200

// followed returns a file of more than two steps of a tail. Each record begins with its number.
func followed(t *testing.T) (Info, []byte) {
	t.Helper()
	d, record := vfs.NewMem(), make([]byte, 100<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(record)
	info, err := Create(d, memDir, Header{Slot: 9, Level: uint16(release.Current)}, func(add func([]byte) error) (err error) {
		for n := range followedRecords {
			for i := range record {
				record[i] += record[i/2] | 1
			}
			binary.LittleEndian.PutUint32(record, uint32(n))
			err = errors.Join(err, add(record))
		}
		return err
	})
	require.NoError(t, err)
	require.Greater(t, info.Size, int64(2*tailStep))
	return info, bytes.Clone(bytesOf(t, d, info))
}

// feed writes a file from the offset of a transfer up to another one.
func feed(in *Incoming, file []byte, end int) error {
	for at := int(in.Offset()); at < end; at = int(in.Offset()) {
		if err := in.Write(int64(at), file[at:min(at+1<<20, end)]); err != nil {
			return err
		}
	}
	return nil
}

func receiveAll(fsys vfs.FS, info Info, file []byte, load func(*Reader)) (Info, error) {
	in, err := Receive(fsys, memDir, info.Header.Slot, info.Digest, info.Size)
	if err != nil {
		return Info{}, err
	}
	defer in.Close()
	in.LoadWith(load)
	if err := feed(in, file, len(file)); err != nil {
		return Info{}, err
	}
	return in.Finish()
}

func TestReadBackFollowsTheWrites(t *testing.T) {
	info, file := followed(t)

	t.Run("it loads synced bytes before the end, and an interruption loses none", func(t *testing.T) {
		var syncs atomic.Int32
		fsys := vfs.Hook(func(op *vfs.Op) error {
			if op.Kind == vfs.OpSync {
				syncs.Add(1)
			}
			return nil
		}).FS(vfs.NewMem())
		in, err := Receive(fsys, memDir, 9, info.Digest, info.Size)
		require.NoError(t, err)
		begun, records := make(chan int32), 0
		var ended error
		in.LoadWith(func(r *Reader) {
			begun <- syncs.Load()
			for _, ended = r.Next(); ended == nil; _, ended = r.Next() {
				records++
			}
		})
		require.NoError(t, feed(in, file, tailStep+1<<20))
		require.EqualValues(t, 1, <-begun)
		require.NoError(t, in.Close())
		require.ErrorIs(t, ended, ErrClosed)
		require.LessOrEqual(t, records, tailStep/(100<<10), "the rest was not synced")

		const keeps = 5
		var seen [][]byte
		got, err := receiveAll(fsys, info, append(make([]byte, tailStep), file[tailStep:]...), func(r *Reader) {
			r.Keep(keeps)
			for ended = nil; ended == nil; {
				var record []byte
				record, ended = r.Next()
				seen = append(seen, record)
				if old := len(seen) - 1 - keeps; old >= 0 && binary.LittleEndian.Uint32(seen[old]) != uint32(old) {
					return
				}
			}
		})
		require.NoError(t, err)
		require.Equal(t, io.EOF, ended)
		require.Len(t, seen, followedRecords+1)
		require.Equal(t, info, got)
	})

	t.Run("it finds damage, however much the load reads", func(t *testing.T) {
		for at, load := range map[int]func(*Reader){
			20:            nil,
			tailStep:      func(*Reader) {},
			2 * tailStep:  func(r *Reader) { _, _ = r.Next() },
			len(file) - 9: nil,
		} {
			d, wrong := vfs.NewMem(), bytes.Clone(file)
			wrong[at]++
			_, err := receiveAll(d, info, wrong, load)
			require.ErrorAs(t, err, new(*CorruptionError), "offset %d", at)
			requireNoFile(t, d)
		}
		d, other := vfs.NewMem(), info
		other.Digest[0]++
		_, err := receiveAll(d, other, file, nil)
		require.ErrorContains(t, err, "was announced")
		requireNoFile(t, d)
	})

	t.Run("one failed fsync discards the file", func(t *testing.T) {
		var failed atomic.Bool
		fsys := vfs.Hook(func(op *vfs.Op) error {
			if op.Kind != vfs.OpSync || failed.Load() {
				return nil
			}
			failed.Store(true)
			return syscall.EIO
		}).FS(vfs.NewMem())
		_, err := receiveAll(fsys, info, file, nil)
		require.ErrorIs(t, err, syscall.EIO)
		requireNoFile(t, fsys)
	})
}

func requireNoFile(t *testing.T, fsys vfs.FS) {
	t.Helper()
	entries, err := fsys.ReadDir(memDir)
	require.NoError(t, err)
	require.Empty(t, entries)
}
