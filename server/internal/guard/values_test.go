package guard

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// filesWithValues have value files.
type filesWithValues struct {
	fakeFiles
	damaged atomic.Bool
}

func (f *filesWithValues) Values() (int64, error) {
	if f.damaged.Load() {
		return 1, errors.New("rot")
	}
	return 1, nil
}

func TestScrubIsSoundOnlyAfterTheRepairOfValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := new(filesWithValues)
		files.damaged.Store(true)
		g := start(t, files)
		_, err := scrub(t, g)
		require.ErrorContains(t, err, "rot; it is not repaired yet")
		require.False(t, new(g.Status()).Damaged(), "the member keeps its vote")
		require.NoError(t, g.Secure(t.Context()))

		files.damaged.Store(false)
		time.Sleep(2 * time.Minute)
		s := g.Status()
		require.Empty(t, s.ValueDamage+s.ScrubError)
		require.EqualValues(t, 1, s.Repairs)
	})
}

func TestValuesAreScrubbedSoonAfterAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(t, new(filesWithValues))
		time.Sleep(valuesScrubDelay + time.Minute)
		require.EqualValues(t, 1, g.Status().Scrubs)
	})
}

// The repair may need a copy, for which this member must first verify its log for another one.
func TestAVerificationDoesNotWaitForTheRepairOfValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := new(filesWithValues)
		g := start(t, files)
		g.Verify(1)
		time.Sleep(9 * time.Second)
		files.damaged.Store(true)
		g.Verify(2)
		time.Sleep(12 * time.Second)
		request, values := g.Verified()
		require.EqualValues(t, 2, request)
		require.False(t, values)
	})
}
