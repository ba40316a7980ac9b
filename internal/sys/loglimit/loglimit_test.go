package loglimit

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLogLinesAreLimitedAndCounted(t *testing.T) {
	now := time.Unix(1000, 0)
	l := New(nil)
	l.now = func() time.Time { return now }
	allowed := 0
	for range 100 {
		if _, ok := l.allow("a"); ok {
			allowed++
		}
	}
	require.Equal(t, logBurst, allowed)
	_, ok := l.allow("b")
	require.True(t, ok, "another kind of event")
	now = now.Add(logPause)
	suppressed, ok := l.allow("a")
	require.True(t, ok)
	require.Equal(t, 100-logBurst, suppressed)
	_, ok = l.allow("a")
	require.False(t, ok)
	l.Reset("a")
	suppressed, ok = l.allow("a")
	require.True(t, ok, "it is over, and begins again")
	require.Zero(t, suppressed)
}

// The transport dials the peer every second.
func TestUnreachablePeerIsLoggedHourly(t *testing.T) {
	now := time.Unix(1000, 0)
	l := New(nil)
	l.now = func() time.Time { return now }
	lines := 0
	for range 24 * 60 * 60 {
		now = now.Add(time.Second)
		if _, ok := l.allow("unreachable 1"); ok {
			lines++
		}
	}
	require.Less(t, lines, 24+logBurst+10)
	require.Greater(t, lines, 24)
}
