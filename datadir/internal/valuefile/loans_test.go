package valuefile

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
)

func readable(f cold.File) bool {
	_, err := f.ReadAt(make([]byte, len(value)), headerBytes)
	return err == nil
}

func TestARemovedFileIsClosedWithItsLastLoan(t *testing.T) {
	d, _ := newDisk(t)
	d.Lend() // it has never seen the files
	lent, unread := write(t, d), write(t, d)
	unread.Release()
	d.Settle()
	require.False(t, readable(unread))

	end := d.Lend()
	lent.Release()
	d.Settle()
	d.Lend()
	require.Zero(t, sweep(t, d))
	require.False(t, d.CloseUnread())
	requireReadable(t, lent)

	end()
	require.True(t, d.CloseUnread())
	require.False(t, readable(lent))
	require.Empty(t, d.loans.open)
}

func TestFilesBeyondTheLimitKeepNoDescriptor(t *testing.T) {
	d, mem := newDisk(t)
	d.MaxOpen = 1
	first, second, third := write(t, d), write(t, d), write(t, d)
	require.False(t, second.(*use).isOpen())
	rot(t, second)
	require.NoError(t, second.Patch(value, headerBytes))
	requireReadable(t, second)
	requireDurable(t, mem, second)

	require.NoError(t, mem.Remove(Path("d", third.Info().ID)))
	require.NoError(t, d.Check(true), "no repair from memory could bring it back")
	require.True(t, third.Damaged())

	first.Release()
	d.Settle()
	require.True(t, write(t, d).(*use).isOpen())
}

func TestAFileWithoutADescriptorKeepsItsNameForAView(t *testing.T) {
	d, _ := newDisk(t)
	d.MaxOpen = 1
	write(t, d)
	f := write(t, d)
	d.Lend() // the view never ends it
	f.Release()
	d.Settle()
	require.Equal(t, 2, sweep(t, d))
	requireReadable(t, f)

	runtime.GC()
	require.True(t, d.CloseUnread())
	require.Equal(t, 1, sweep(t, d))
}

func TestVainCollectionsGetRarer(t *testing.T) {
	var l loans
	var due []int
	for files := 1; files <= 10; files++ {
		l.retired = append(l.retired, retired{info: cold.FileInfo{Size: collectBytes}})
		if l.collectionDue() {
			due = append(due, files)
		}
	}
	require.Equal(t, []int{1, 2, 4, 8}, due)
	l.retired = l.retired[:1]
	require.True(t, l.collectionDue())
}
