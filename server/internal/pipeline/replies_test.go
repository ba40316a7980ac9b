package pipeline

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/replica"
	"diskv/server/internal/session"
)

// A new leader does not know the slots of writes that it forwarded to the previous
// leader.
func TestWaitCoversForwardedWrites(t *testing.T) {
	s := replica.Status{Last: 9}
	require.EqualValues(t, 1, (&Replies{session: new(session.Session)}).Written(&s))
	require.EqualValues(t, 9, (&Replies{session: &session.Session{Relay: true}}).Written(&s))
	require.EqualValues(t, 5, (&Replies{wrote: 5}).Written(&s))
	require.EqualValues(t, 9, (&Replies{wrote: 5, wroteAway: true}).Written(&s))
}
