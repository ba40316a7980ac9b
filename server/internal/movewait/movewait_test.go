package movewait

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/verdict"
)

func TestOnlyRecentLongWaitsCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Budget
		leftAfter := func(wait time.Duration) time.Duration {
			begun := time.Now()
			time.Sleep(wait)
			b.Spend(begun)
			return b.Left(time.Now())
		}
		for range 20 {
			require.Equal(t, verdict.MoveWait, leftAfter(Short-time.Millisecond))
		}
		require.Equal(t, 5*time.Second, leftAfter(3*time.Second))
		require.Equal(t, 2*time.Second, leftAfter(3*time.Second))
		require.Equal(t, Short, leftAfter(2*time.Second))
		time.Sleep(verdict.MoveWait + time.Millisecond)
		require.Equal(t, 5*time.Second, leftAfter(3*time.Second))
		b.Reset()
		require.Equal(t, verdict.MoveWait, b.Left(time.Now()))
	})
}
