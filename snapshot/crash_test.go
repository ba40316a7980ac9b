package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/tests/support/size"
)

const memDir = "/"

// noise returns n incompressible bytes.
func noise(seed uint64, n int) []byte {
	var key [32]byte
	key[0] = byte(seed)
	b := make([]byte, n)
	_, _ = rand.NewChaCha8(key).Read(b) // never fails
	return b
}

// createOf writes a snapshot of the given records at slot.
func createOf(d vfs.FS, slot uint64, records ...[]byte) (Info, error) {
	return Create(d, memDir, Header{Cluster: 1, Group: 2, Slot: slot}, func(add func([]byte) error) error {
		for _, r := range records {
			if err := add(r); err != nil {
				return err
			}
		}
		return nil
	})
}

// contents reads all records of the newest snapshot.
func contents(d vfs.FS) (uint64, [][]byte, error) {
	info, ok, err := Newest(d, memDir)
	if err != nil || !ok {
		return 0, nil, err
	}
	r, err := Open(d, info.Path)
	if err != nil {
		return 0, nil, err
	}
	defer r.Close()
	var records [][]byte
	for {
		record, err := r.Next()
		if errors.Is(err, io.EOF) {
			return info.Header.Slot, records, nil
		}
		if err != nil {
			return 0, nil, err
		}
		records = append(records, append([]byte{}, record...))
	}
}

// requireSame compares megabytes quickly. require.Equal would compare byte by byte.
func requireSame(t *testing.T, want, got [][]byte, at string) {
	t.Helper()
	require.True(t, slices.EqualFunc(want, got, bytes.Equal), at)
}

// powerCuts calls check with the disks that a power cut may leave at each position from
// begin on. done tells whether the recording had ended.
func powerCuts(d *vfs.Mem, begin int, check func(at string, done bool, left *vfs.Mem)) {
	rng := rand.New(rand.NewPCG(1, 2))
	for at, disk := range vfs.Replay(d.Recording()) {
		if at < begin || !size.Full() && at < d.Position()-4 {
			continue
		}
		for _, v := range disk.Variants(rng, 1) {
			check(fmt.Sprintf("power cut after operation %d, %v", at, v), at == d.Position(), disk.CrashClone(v))
		}
	}
}

func filesOf(tb testing.TB, d vfs.FS) []fs.DirEntry {
	tb.Helper()
	entries, err := d.ReadDir(memDir)
	require.NoError(tb, err)
	return entries
}

func bytesOf(tb testing.TB, d vfs.FS, info Info) []byte {
	tb.Helper()
	b, err := vfs.ReadFile(d, info.Path)
	require.NoError(tb, err)
	return b
}

var errInjected = errors.New("injected fault")

// failing fails operation number n of the given kinds, counted from 1.
func failing(d vfs.FS, kinds vfs.Kind, n int) vfs.FS {
	return vfs.Hook(func(op *vfs.Op) error {
		if op.Kind&kinds != 0 {
			if n--; n == 0 {
				return errInjected
			}
		}
		return nil
	}).FS(d)
}

func TestCreateIsAtomicAtEachStep(t *testing.T) {
	old := [][]byte{[]byte("old"), noise(1, 1000)}
	young := [][]byte{[]byte("young"), noise(2, 3*maxBlock), {}, []byte("end")}
	for name, slot := range map[string]uint64{"newer slot": 20, "same slot": 10} {
		t.Run(name, func(t *testing.T) {
			d := vfs.NewRecorder()
			_, err := createOf(d, 10, old...)
			require.NoError(t, err)
			begin := d.Position()
			_, err = createOf(d, slot, young...)
			require.NoError(t, err)
			powerCuts(d, begin, func(at string, done bool, left *vfs.Mem) {
				got, records, err := contents(left)
				require.NoError(t, err, at)
				if done || len(records) == len(young) {
					require.Equal(t, slot, got, at)
					requireSame(t, young, records, at)
				} else {
					require.EqualValues(t, 10, got, at)
					requireSame(t, old, records, at)
				}
				require.NoError(t, Clean(left, memDir, got), at)
				require.Len(t, filesOf(t, left), 1, at)
				_, err = createOf(left, 30, old...)
				require.NoError(t, err, at)
			})
		})
	}
}

func TestFailedCreateChangesNothing(t *testing.T) {
	old := [][]byte{[]byte("old")}
	d := vfs.NewMem()
	_, err := createOf(d, 10, old...)
	require.NoError(t, err)
	_, err = createOf(failing(d, vfs.OpFlush, 1), 20, noise(2, vfs.FlushStep+1))
	for step := 1; err != nil || step < 10; step++ {
		require.ErrorIs(t, err, errInjected)
		require.Len(t, filesOf(t, d), 1, "step %d", step)
		slot, records, readErr := contents(d)
		require.NoError(t, readErr)
		require.EqualValues(t, 10, slot)
		require.Equal(t, old, records)
		_, err = createOf(failing(d, vfs.OpAny&^vfs.OpSyncDir, step), 20, noise(3, 300<<10))
	}
}

func TestTransferSurvivesACrashAtEachStep(t *testing.T) {
	src := vfs.NewMem()
	records := [][]byte{[]byte("first"), noise(4, 900<<10), []byte("last")}
	info, err := createOf(src, 20, records...)
	require.NoError(t, err)
	file := bytesOf(t, src, info)
	const chunk = 100_000

	transfer := func(d vfs.FS) (int64, error) {
		in, err := Receive(d, memDir, 20, info.Digest, info.Size)
		if err != nil {
			return 0, err
		}
		begin := in.Offset()
		for in.Offset() < info.Size {
			off := in.Offset()
			if err := in.Write(off, file[off:min(off+chunk, info.Size)]); err != nil {
				return begin, err
			}
		}
		_, err = in.Finish()
		return begin, err
	}
	whole := vfs.NewRecorder()
	_, err = transfer(whole)
	require.NoError(t, err)

	resumed := false
	powerCuts(whole, 0, func(at string, done bool, left *vfs.Mem) {
		_, got, readErr := contents(left)
		require.NoError(t, readErr, at)
		if done {
			requireSame(t, records, got, at)
		}
		begin, again := transfer(left)
		require.NoError(t, again, at)
		resumed = resumed || begin > 0
		_, got, readErr = contents(left)
		require.NoError(t, readErr, at)
		requireSame(t, records, got, at)
		require.Len(t, filesOf(t, left), 1, at)
	})
	require.True(t, resumed, "no crash left anything to resume")
}

func TestFailedFlushOfATransferLeavesNothingToRelyOn(t *testing.T) {
	src := vfs.NewMem()
	info, err := createOf(src, 20, noise(5, 2000))
	require.NoError(t, err)
	d := vfs.NewMem()
	in, err := Receive(failing(d, vfs.OpSync, 1), memDir, 20, info.Digest, info.Size)
	require.NoError(t, err)
	require.NoError(t, in.Write(0, bytesOf(t, src, info)))
	_, err = in.Finish()
	require.ErrorIs(t, err, errInjected)
	require.Empty(t, filesOf(t, d))
	require.NoError(t, in.Close())
}

func TestReadBackCatchesADiskThatChangesBytes(t *testing.T) {
	d := vfs.NewMem()
	flip := vfs.Hook(func(op *vfs.Op) error {
		if i := 100 - op.Off; i >= 0 && i < int64(len(op.Data)) {
			op.Data = bytes.Clone(op.Data)
			op.Data[i] ^= 4
		}
		return nil
	})
	path := tempPath(memDir, 7)
	_, err := Create(flip.FS(d), memDir, Header{Slot: 7}, func(add func([]byte) error) error {
		return add(noise(6, 100))
	})
	var damaged *CorruptionError
	require.ErrorAs(t, err, &damaged)
	require.Equal(t, path, filepath.Clean(damaged.File))
	require.Empty(t, filesOf(t, d), "a damaged file got a name")
}
