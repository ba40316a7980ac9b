package drive

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

const testSize = 64 * SectorSize

func content(t *testing.T, d *Drive) []byte {
	t.Helper()
	p := make([]byte, d.Size())
	require.NoError(t, d.Read(p, 0))
	return p
}

func fill(t *testing.T, d *Drive, letter byte, firstSector, sectors int) {
	t.Helper()
	require.NoError(t, d.Write(bytes.Repeat([]byte{letter}, sectors*SectorSize), int64(firstSector*SectorSize)))
}

func reboot(d *Drive, loss Loss, seed uint64) {
	d.Cut(loss, seed)
	d.Resume()
	d.PowerOn()
}

func TestReadsSeeWritesAndACutReturnsToTheLastFlush(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	d := New(testSize)
	visible := content(t, d)
	require.NotContains(t, visible, byte(0), "a new drive has old data")
	durable := slices.Clone(visible)
	for step := range 2000 {
		switch random.IntN(10) {
		case 0:
			d.Flush()
			copy(durable, visible)
		case 1:
			reboot(d, All, 0)
			copy(visible, durable)
		default:
			offset := random.IntN(testSize)
			p := bytes.Repeat([]byte{byte(random.IntN(4))}, random.IntN(testSize-offset+1))
			require.NoError(t, d.Write(p, int64(offset)))
			copy(visible[offset:], p)
			clear(p) // the drive has a copy
		}
		require.True(t, bytes.Equal(visible, content(t, d)), "step %d", step)
	}
}

// afterCut returns a letter for each of four sectors. They were flushed as "----", and then written as "aa" and "bb".
func afterCut(t *testing.T, loss Loss, seed uint64) (letters string) {
	t.Helper()
	d := New(4 * SectorSize)
	fill(t, d, '-', 0, 4)
	d.Flush()
	fill(t, d, 'a', 0, 2)
	fill(t, d, 'b', 2, 2)
	require.Equal(t, 2, d.Cut(loss, seed))
	d.Resume()
	fill(t, d, 'x', 0, 4) // the kernel unmounts
	d.Flush()
	d.PowerOn()
	for sector := range slices.Chunk(content(t, d), SectorSize) {
		require.Equal(t, SectorSize, bytes.Count(sector, sector[:1]), "a sector is torn")
		letters += string(sector[:1])
	}
	return letters
}

func TestEachLossLeavesItsStates(t *testing.T) {
	want := map[Loss][]string{
		All:        {"----"},
		Nothing:    {"aabb"},
		Newest:     {"----", "a---", "aa--", "aab-", "aabb"},
		SomeWrites: {"----", "aa--", "--bb", "aabb"},
		SomeSectors: {
			"----", "---b", "--b-", "--bb", "-a--", "-a-b", "-ab-", "-abb",
			"a---", "a--b", "a-b-", "a-bb", "aa--", "aa-b", "aab-", "aabb",
		},
	}
	for _, loss := range Losses {
		var states []string
		for seed := range uint64(500) {
			state := afterCut(t, loss, seed)
			require.Equal(t, state, afterCut(t, loss, seed), "the seed decides")
			states = append(states, state)
		}
		slices.Sort(states)
		require.ElementsMatch(t, want[loss], slices.Compact(states), loss)
	}
}

func TestAHungFlushMakesNothingDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := New(testSize)
		tripped := d.HangAfter(3)
		fill(t, d, 'a', 0, 1)
		d.Flush()
		fill(t, d, 'b', 0, 1)
		select {
		case <-tripped:
			t.Fatal("the drive hangs too early")
		default:
		}
		flushed := false
		go func() {
			d.Flush()
			flushed = true
		}()
		<-tripped
		synctest.Wait()
		require.False(t, flushed)
		require.EqualValues(t, 'b', content(t, d)[0], "reads go on")

		d.Cut(All, 0)
		d.Resume()
		synctest.Wait()
		require.True(t, flushed)
		d.PowerOn()
		require.EqualValues(t, 'a', content(t, d)[0])
	})
}

func TestNoFlushEndsAfterACut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := New(testSize)
		d.Cut(Nothing, 0)
		flushed := false
		go func() {
			d.Flush()
			flushed = true
		}()
		synctest.Wait()
		require.False(t, flushed)
		d.Resume()
	})
}

func TestABadSectorStaysUntilItIsWritten(t *testing.T) {
	d := New(testSize)
	const bad = 9 * SectorSize
	require.NoError(t, d.Write([]byte("needle"), bad+100))
	d.Flush()
	require.Zero(t, d.Spoil([]byte("thread")))
	require.Equal(t, 1, d.Spoil([]byte("needle")))
	reboot(d, All, 0)

	sector := make([]byte, SectorSize)
	require.NoError(t, d.Read(sector, bad-SectorSize))
	require.NoError(t, d.Read(sector, bad+SectorSize))
	require.ErrorIs(t, d.Read(sector, bad-1), ErrBadSector)
	require.NoError(t, d.Write(sector[1:], bad))
	require.ErrorIs(t, d.Read(sector, bad), ErrBadSector)
	fill(t, d, 'a', 9, 1)
	require.NoError(t, d.Read(sector, bad))

	require.Equal(t, 1, d.Spoil([]byte("aaaa")))
	require.Equal(t, 2, d.Repair())
	require.NoError(t, d.Read(sector, bad))
}

func TestRequestsOutsideTheDriveFail(t *testing.T) {
	d := New(testSize)
	for _, offset := range []int64{-1, testSize - 1, testSize} {
		require.ErrorIs(t, d.Read(make([]byte, 2), offset), ErrOutOfRange)
		require.ErrorIs(t, d.Write(make([]byte, 2), offset), ErrOutOfRange)
	}
}
