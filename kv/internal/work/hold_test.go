package work

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func limited(bytes int) *Budget {
	b := Of(1)
	b.LimitMemory(bytes)
	return &b
}

func TestAScopeFreesItsHoldsOnly(t *testing.T) {
	b := limited(100)
	b.Enter()
	b.Hold(10)
	b.Enter()
	b.Hold(50)
	b.Keep(5)
	b.Adopt(20)
	require.Equal(t, 35, b.Spare())
	b.Leave()
	require.Equal(t, 65, b.Spare())
	b.Leave()
	require.True(t, b.Hold(75))
	require.False(t, b.Hold(1))
	require.Equal(t, ErrMemory, b.Refusal)
}

func TestAScriptMakesRoomForItsCommand(t *testing.T) {
	b := limited(100)
	b.Enter()
	b.OnTight(func() { b.Free(60) })
	b.Hold(90)
	b.Enter()
	require.True(t, b.Hold(70))
	b.Leave()
	require.Equal(t, 70, b.Spare())
	b.Leave()
	b.Enter()
	require.False(t, b.Hold(101), "the script has ended")
}

func TestAWatcherSeesEveryIncrease(t *testing.T) {
	b, seen := limited(0), []int64{}
	b.OnHold(func(held int64) bool {
		seen = append(seen, held)
		return held < 10
	})
	require.True(t, b.Hold(6))
	b.Free(2)
	require.False(t, b.Hold(6))
	require.Equal(t, []int64{6, 10}, seen)
}
