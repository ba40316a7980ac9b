package follow

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/upstream"
)

func TestEachRoomIsTriedOnce(t *testing.T) {
	var s shortage
	st := upstream.State{Phase: upstream.Stopped, Problem: upstream.NoMemory}
	resumes := func(room int64) bool { return s.mayHavePassed(&st, func() int64 { return room }) }
	require.True(t, resumes(800))
	s.stopped(600) // heavy data has lowered the room
	require.False(t, resumes(800), "the room has only returned")
	require.True(t, resumes(900))

	st.Phase = upstream.Streaming
	require.False(t, resumes(900))
	st.Phase = upstream.Stopped
	s.stopped(500) // a member has restarted with less
	require.False(t, resumes(500))
	require.True(t, resumes(900))
}
