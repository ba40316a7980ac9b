package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/groupopt"
)

func TestNothingIsPrunedBeforeTheGroupHasItsRetention(t *testing.T) {
	var s Shared
	s.Values[groupopt.Retention] = time.Hour.String()
	require.Equal(t, time.Hour, s.retention(), "the member has its own archive")
	s.Stored = s.Stored.With(groupopt.Archive)
	require.Zero(t, s.retention())
	s.Stored = s.Stored.With(groupopt.Retention)
	require.Equal(t, time.Hour, s.retention())
}
