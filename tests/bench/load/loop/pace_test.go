package loop

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPaceKeepsItsRateAndCountsStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, begun := newPace(Options{Rate: 8000, Clients: 4, Pipeline: 2}, 0), time.Now()
		for range 2000 {
			require.Zero(t, time.Since(p.await(t.Context())))
		}
		require.InEpsilon(t, 2, time.Since(begun).Seconds(), 0.1)
		time.Sleep(time.Second)
		for range 100 {
			require.Greater(t, time.Since(p.await(t.Context())), time.Second/2)
		}
	})
}
