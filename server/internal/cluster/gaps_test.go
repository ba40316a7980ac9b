package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/shard"
)

func TestAnArrivingBatchLeavesFewRowsInTheSlotMap(t *testing.T) {
	const source, receiver, batch, foreign = 1, 2, 8000, 5001
	c := new(shard.Config)
	for id := range c.Owner {
		c.Owner[id] = source
		if id < batch && id%3 == 0 {
			c.Owner[id] = receiver
		}
	}
	c.Owner[foreign] = 3
	before := c.Owner
	closed := closeGaps(c, receiver, func(id shard.ID) bool { return c.Owner[id] == source })
	rows := 0
	for range closed.Rows() {
		rows++
	}
	require.Less(t, rows, 2*keptGaps+10)
	require.Equal(t, []shard.GroupID{source, receiver, 3, source}, []shard.GroupID{closed.Owner[1], closed.Owner[4000], closed.Owner[foreign], closed.Owner[batch]})
	require.Equal(t, before, c.Owner)
	require.Same(t, c, closeGaps(c, receiver, func(shard.ID) bool { return false }))
}
