package kv

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestANearlyFullGroupFitsIntoOneOfItsSize(t *testing.T) {
	for _, limit := range []int64{192 << 20, 1 << 30, 1 << 40} {
		spare := NewSharded(1).ShardIntake(limit).Spare.Whole
		require.Greater(t, spare, limit/100*97)
		require.Less(t, spare, limit/100*99, "the clients keep a share")
	}
}

func TestARaiseByTheMissingMemoryIsEnough(t *testing.T) {
	empty := NewSharded(1)
	for limit := int64(1 << 20); limit < 1<<40; limit *= 2 {
		lacking := limit / 3
		raised := empty.ShardIntake(limit + LimitForShards(lacking))
		require.GreaterOrEqual(t, raised.Spare.Whole, empty.ShardIntake(limit).Spare.Whole+lacking)
	}
}
