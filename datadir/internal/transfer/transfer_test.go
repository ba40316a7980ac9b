package transfer

import (
	"bytes"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/golden"
	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
	"diskv/snapshot"
)

var goldenManifest = golden.Hex(`
	6469736b76747266 0100 0000 01000000               // magic, version, reserved, files
	0900000000000000 0001000000000000                 // slot, size of the snapshot
	01020000000000000000000000000000 2e00000000000000 // id, size
	dc74da4c`)

func TestGoldenManifest(t *testing.T) {
	m := Manifest{Slot: 9, SnapshotBytes: 256, Files: []cold.FileInfo{{ID: cold.FileID{1, 2}, Size: 46}}}
	require.Equal(t, goldenManifest, m.encode())
	decoded, err := decodeManifest(goldenManifest)
	require.NoError(t, err)
	require.Equal(t, m, decoded)
}

func FuzzManifest(f *testing.F) {
	f.Add(goldenManifest)
	f.Fuzz(func(t *testing.T, b []byte) {
		short := incomplete(b)
		if m, err := decodeManifest(b); err == nil {
			require.Equal(t, b, m.encode())
			require.False(t, short)
		}
	})
}

const (
	chunkBytes = 100 // less than a manifest
	valueBytes = 500
)

// sender has a snapshot with value files.
type sender struct {
	Manifest
	disk  *valuefile.Disk
	offer Offer
	open  []cold.File
	chunk int
}

func diskOn(t *testing.T, fsys vfs.FS) *valuefile.Disk {
	t.Helper()
	require.NoError(t, vfs.MkdirAll(fsys, "d"))
	return valuefile.NewDisk(valuefile.Folder{FS: fsys, Dir: "d"})
}

func newSender(t *testing.T, files int) *sender {
	t.Helper()
	return newSenderOf(t, files, valueBytes, chunkBytes)
}

func newSenderOf(t *testing.T, files, valueBytes, chunk int) *sender {
	t.Helper()
	s := &sender{disk: diskOn(t, vfs.NewMem()), chunk: chunk}
	for range files {
		w, err := s.disk.Create()
		require.NoError(t, err)
		_, err = w.Append(bytes.Repeat([]byte("v"), valueBytes))
		require.NoError(t, err)
		f, err := w.Finish()
		require.NoError(t, err)
		s.open = append(s.open, f)
		s.Files = append(s.Files, f.Info())
	}
	s.save(t, 7)
	return s
}

func (s *sender) save(t *testing.T, slot uint64) {
	t.Helper()
	info, err := snapshot.Create(s.disk.FS, "d", snapshot.Header{Slot: slot}, func(add func([]byte) error) error { return add([]byte("keys")) })
	require.NoError(t, err)
	s.Slot = slot
	s.SnapshotBytes = info.Size
	s.offer = Offer{slot, info.Digest, s.Size()}
}

// send runs a whole transfer, and returns the bytes that it has taken. onTheWay may be nil.
func (s *sender) send(to *valuefile.Disk, onTheWay func(offset int64, chunk []byte)) (sent int64, _ error) {
	in, err := Receive(to, s.offer, func() error {
		return to.Sweep(func() ([]cold.FileInfo, error) { return Awaited(to.Folder), nil })
	})
	if err != nil {
		return 0, err
	}
	defer in.Close()
	for in.Offset() < s.offer.Size {
		chunk, err := s.ReadChunk(nil, s.disk, in.Offset(), s.chunk)
		if err != nil {
			return sent, err
		}
		if onTheWay != nil {
			onTheWay(in.Offset(), chunk)
		}
		sent += int64(len(chunk))
		if err := in.Write(in.Offset(), chunk); err != nil {
			return sent, err
		}
	}
	_, err = in.Finish()
	return sent, err
}

// soundFiles counts the files that have arrived.
func (s *sender) soundFiles(fsys vfs.FS) (n int64) {
	for _, f := range s.Files {
		if valuefile.Verify(fsys, "d", f) == nil {
			n++
		}
	}
	return n
}

func hasSnapshot(fsys vfs.FS) bool {
	slots, _ := snapshot.List(fsys, "d")
	return len(slots) > 0
}

func TestSnapshotWithoutFilesTravelsAsItIs(t *testing.T) {
	s := newSender(t, 0)
	var stream []byte
	_, err := s.send(diskOn(t, vfs.NewMem()), func(_ int64, chunk []byte) { stream = append(stream, chunk...) })
	require.NoError(t, err)
	file, _ := vfs.ReadFile(s.disk.FS, snapshot.Path("d", s.Slot))
	require.Equal(t, file, stream)
}

func TestPowerCutLeavesNoSnapshotWithoutItsFiles(t *testing.T) {
	s, recorder, rng := newSender(t, 3), vfs.NewRecorder(), rand.New(rand.NewPCG(1, 1))
	_, err := s.send(diskOn(t, recorder), nil)
	require.NoError(t, err)
	for at, disk := range vfs.Replay(recorder.Recording()) {
		for _, v := range disk.Variants(rng, 3) {
			left := disk.CrashClone(v)
			had := s.soundFiles(left)
			require.True(t, had == 3 || !hasSnapshot(left), "operation %d, %v", at, v)
			sent, err := s.send(diskOn(t, left), nil)
			require.NoError(t, err)
			require.LessOrEqual(t, sent, s.Size()-had*(valueBytes-chunkBytes), "the transfer resumes")
			require.EqualValues(t, 3, s.soundFiles(left))
		}
	}
}

func TestLaterSnapshotReusesOnlySoundFiles(t *testing.T) {
	s, to := newSender(t, 3), diskOn(t, vfs.NewMem())
	_, err := s.send(to, nil)
	require.NoError(t, err)
	f, err := to.Open(s.Files[1])
	require.NoError(t, err)
	require.NoError(t, f.Patch([]byte("x"), 50))
	require.NoError(t, to.Scrub(to.FS))
	s.save(t, 8)
	sent, err := s.send(to, nil)
	require.NoError(t, err)
	require.Equal(t, s.Size()-2*(f.Info().Size-chunkBytes), sent)
	require.NoError(t, to.Scrub(to.FS))
	require.False(t, f.Damaged())

	require.NoError(t, Forget(to.Folder, 7))
	require.Len(t, Awaited(to.Folder), 3)
	require.NoError(t, Forget(to.Folder, 8))
	require.Empty(t, Awaited(to.Folder))
}

func TestReceiverRefusesEachWrongChunk(t *testing.T) {
	s := newSender(t, 3)
	for wrong := int64(0); wrong < s.Size(); wrong += 37 {
		to := diskOn(t, vfs.NewMem())
		_, err := s.send(to, func(offset int64, chunk []byte) {
			if at := wrong - offset; 0 <= at && at < int64(len(chunk)) {
				chunk[at]++
			}
		})
		require.Error(t, err, "offset %d", wrong)
		require.False(t, hasSnapshot(to.FS))
		_, err = s.send(to, nil)
		require.NoError(t, err)
	}
}

func TestLargeFilesAreVerifiedBesideTheNextOne(t *testing.T) {
	s := newSenderOf(t, 3, overlapBytes, overlapBytes/2)
	for file := range int64(3) {
		to, wrong := diskOn(t, vfs.NewMem()), manifestBytes(3)+file*s.Files[0].Size
		_, err := s.send(to, func(offset int64, chunk []byte) {
			if offset == wrong {
				chunk[1000]++
			}
		})
		require.ErrorAs(t, err, new(*valuefile.CorruptionError))
		require.False(t, hasSnapshot(to.FS))
		require.Equal(t, file, s.soundFiles(to.FS))
		_, err = s.send(to, nil)
		require.NoError(t, err)
		require.EqualValues(t, 3, s.soundFiles(to.FS))
	}
}

func TestSenderFindsItsDamage(t *testing.T) {
	s := newSender(t, 2)
	require.NoError(t, s.open[1].Patch([]byte("x"), 400))
	_, err := s.send(diskOn(t, vfs.NewMem()), nil)
	require.Error(t, err)
	require.True(t, s.open[1].Damaged())
}

func TestReceiverWithoutSpaceRefusesAtOnce(t *testing.T) {
	s, mem := newSender(t, 3), vfs.NewMem()
	mem.SetFree(2 * valueBytes)
	sent, err := s.send(diskOn(t, mem), nil)
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.Equal(t, manifestBytes(3), sent)
}
