package conn

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server/internal/mempool"
	"diskv/tests/support/seed"
)

// fixedDisk has some bytes beside the spool.
type fixedDisk struct {
	vfs.FS
	spool *spool
	free  int64
}

func (d *fixedDisk) FreeBytes(string) (int64, error) {
	return d.free - int64(len(d.spool.taken))*spoolBlock, nil
}

// newSpool returns a spool with space for some blocks.
func newSpool(t *testing.T, blocks int64) (*spool, *fixedDisk) {
	t.Helper()
	s := &spool{dir: t.TempDir(), minFree: func() int64 { return testMinFree }}
	disk := &fixedDisk{FS: vfs.OS, spool: s, free: testMinFree + spoolShare*blocks*spoolBlock}
	s.fs = disk
	return s, disk
}

func TestQueuesShareTheSpool(t *testing.T) {
	s, _ := newSpool(t, 8)
	r := rand.New(rand.NewPCG(seed.Of(t), 0))
	var queues [3]spoolQueue
	var want [3][]byte
	noise, got := make([]byte, 2*spoolBlock), make([]byte, spoolBlock)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for range 300 {
		i := r.IntN(len(queues))
		q := &queues[i]
		q.spool = s
		switch step := r.IntN(8); {
		case step < 3:
			b := noise[r.IntN(4)*spoolBlock/2+r.IntN(2)*r.IntN(100):] // often up to the end of a block
			err := q.push(b)
			if err == nil {
				want[i] = append(want[i], b...)
			} else {
				require.ErrorIs(t, err, errSpoolFull)
			}
		case step == 3:
			want[i] = want[i][:r.IntN(len(want[i])+1)]
			q.truncate(int64(len(want[i])))
		case len(want[i]) > 0:
			n, err := q.pop(got[:1+r.IntN(len(got))])
			require.NoError(t, err)
			require.Equal(t, want[i][:n], got[:n])
			want[i] = want[i][n:]
		}
		require.EqualValues(t, len(want[i]), q.size.Load())
		require.LessOrEqual(t, len(s.taken), 8)
	}
	for i := range queues {
		queues[i].truncate(0)
	}
	require.Nil(t, s.file)
	require.Zero(t, s.bytes.Load())
}

func TestTheSpoolHasNoNameAndLeavesALowDiskAlone(t *testing.T) {
	s, disk := newSpool(t, 2)
	q := spoolQueue{spool: s}
	require.NoError(t, q.push(make([]byte, spoolBlock)))
	entries, err := disk.ReadDir(s.dir)
	require.NoError(t, err)
	require.Empty(t, entries)
	disk.free = testMinFree
	require.ErrorIs(t, q.push([]byte("x")), errSpoolFull)
	q.truncate(0)
}

func TestABacklogKeepsItsOrderAndCountsDroppedCommands(t *testing.T) {
	l := backlog{memory: mempool.New(0, 0)}
	l.spooled.spool, _ = newSpool(t, 1)
	l.keep([]byte("a"))
	require.True(t, l.spool([]byte("b")))
	l.keep([]byte("c"))
	require.True(t, l.spool([]byte("d")))
	for _, b := range []byte("NG\r\n*1\r\n$1\r\nx\r\n*1") {
		l.drop([]byte{b})
	}
	require.Equal(t, 3, l.dropped)
	buf := make([]byte, 8)
	for _, want := range "abcd" {
		n, err := l.Read(buf)
		require.NoError(t, err)
		require.Equal(t, string(want), string(buf[:n]))
	}
	_, err := l.Read(buf)
	require.ErrorIs(t, err, errCut)
	require.Zero(t, l.size()+l.memory.Total())
}
