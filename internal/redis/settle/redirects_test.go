package settle_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/settle"
)

func TestARedirectHoldsForItsSlotUntilThePipelineEnds(t *testing.T) {
	var r settle.Redirects
	r.Note(7, []byte("-WRONGTYPE as in Redis\r\n"), 0)
	require.True(t, r.IsEmpty())

	r.Note(7, []byte("-MOVED 7 a:1\r\n"), time.Hour)
	require.Equal(t, "MOVED 7 a:1", r.Refusal(7))
	require.Empty(t, r.Refusal(8))
	r.End()
	require.Empty(t, r.Refusal(7))
	require.True(t, r.IsEmpty())
}

func TestARedirectDoesNotRenewItselfOnABusyConnection(t *testing.T) {
	var r settle.Redirects
	moved := []byte("-MOVED 7 a:1\r\n")
	r.Note(7, moved, 0)
	r.CaughtUp(time.Second)
	require.NotEmpty(t, r.Refusal(7))
	r.Note(7, moved, time.Second)
	r.CaughtUp(2 * time.Second)
	require.Empty(t, r.Refusal(7))

	r.Note(7, []byte("-MOVED 7 b:2\r\n"), 2*time.Second)
	require.Equal(t, "MOVED 7 b:2", r.Refusal(7))
}
