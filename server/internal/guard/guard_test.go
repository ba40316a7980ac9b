package guard

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
)

// fakeFiles take ten seconds to scrub at the highest rate.
type fakeFiles struct {
	scrubErr error
	touched  atomic.Bool
}

func (f *fakeFiles) Check(bool) (bool, error) { return f.touched.Swap(false), nil }
func (*fakeFiles) Bytes() int64               { return 10 * scrubRate }
func (*fakeFiles) Values() (int64, error)     { return 0, nil }
func (*fakeFiles) Foreign() []string          { return nil }

func (f *fakeFiles) Scrub(read func(int) error) error {
	for range f.Bytes() / scrubStep {
		if err := read(scrubStep); err != nil {
			return err
		}
	}
	return f.scrubErr
}

// start runs a guard, whose repairs take a second.
func start(t *testing.T, files Files) (g *Guard) {
	t.Helper()
	g = New(slog.New(slog.DiscardHandler), func() bool { return true }, func(*datadir.Damage) {
		time.AfterFunc(time.Second, func() { g.Watch(new(fakeFiles)) })
	})
	g.Watch(files)
	go g.Run(t.Context(), func() <-chan time.Time { return time.After(time.Minute) })
	return g
}

// scrub returns the time until a requested scrub has ended.
func scrub(t *testing.T, g *Guard) (time.Duration, error) {
	t.Helper()
	begun := time.Now()
	number, err := g.Scrub()
	require.NoError(t, err)
	for {
		time.Sleep(time.Second)
		synctest.Wait()
		if ended, err := new(g.Status()).Scrubbed(number); ended {
			return time.Since(begun), err
		}
	}
}

func TestScrubRunsAtLeastDaily(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(t, new(fakeFiles))
		for range 3 {
			time.Sleep(24 * time.Hour)
			require.Less(t, time.Since(g.Status().ScrubbedAt), 13*time.Hour)
		}
	})
}

func TestRequestedScrubBeginsAfterTheRunningOneAtABoundedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(t, new(fakeFiles))
		_, _ = g.Scrub()
		time.Sleep(5 * time.Second)
		require.InEpsilon(t, 5*scrubRate, g.Status().ScrubDone, 0.01)
		took, err := scrub(t, g)
		require.NoError(t, err)
		require.Equal(t, 15*time.Second, took)
	})
}

func TestScrubBeginsAgainAfterARepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(t, &fakeFiles{scrubErr: &datadir.Damage{File: "f", Reason: "a wrong checksum"}})
		took, err := scrub(t, g)
		require.NoError(t, err)
		require.Equal(t, 21*time.Second, took)
		require.Equal(t, "f: a wrong checksum", g.Status().Finding)
	})
}

func TestScrubWithoutAResultIsNeitherDamageNorAPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(t, &fakeFiles{scrubErr: syscall.EMFILE})
		before := g.Status().ScrubbedAt
		_, err := scrub(t, g)
		require.ErrorContains(t, err, "too many open files")
		require.Zero(t, g.Status().Findings)
		require.Equal(t, before, g.Status().ScrubbedAt)
	})
}

func TestStopWaitsForTheScrubOfATouchedSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := &fakeFiles{scrubErr: &datadir.Damage{}}
		g := start(t, files)
		files.touched.Store(true)
		require.NoError(t, g.Secure(t.Context()))
		require.EqualValues(t, 1, g.Status().Repairs)
	})
}

func TestOnlyALaterScrubAnswersARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(t, new(fakeFiles))
		g.Verify(1)
		time.Sleep(time.Second)
		g.Verify(2)
		for want := range uint64(3) {
			request, values := g.Verified()
			require.Equal(t, want, request)
			require.Equal(t, want > 0, values)
			time.Sleep(10 * time.Second)
		}
	})
}

func TestAFailedScrubVerifiesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(t, &fakeFiles{scrubErr: errors.New("too many open files")})
		g.Verify(1)
		time.Sleep(time.Minute)
		request, _ := g.Verified()
		require.Zero(t, request)
	})
}
