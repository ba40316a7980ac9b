package route

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCommandsAskTheGiverAtOnceOnlyDuringALongMove(t *testing.T) {
	var m longMove
	begun := time.Unix(1e9, 0)
	require.Equal(t, askGiverAfter, m.firstDelay(begun))
	m.confirm(begun)
	require.Zero(t, m.firstDelay(begun.Add(shardWait/2)))
	require.Equal(t, askGiverAfter, m.firstDelay(begun.Add(shardWait)), "the move has ended")
}
