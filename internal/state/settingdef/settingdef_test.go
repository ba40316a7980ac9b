package settingdef

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRowsAreWellFormed(t *testing.T) {
	for _, s := range All() {
		require.Same(t, s, Find(s.Name), "%s stands twice", s.Name)
		require.True(t, s.Alias == "" || Find(s.Alias) == s, "%s stands twice", s.Alias)
		require.NotEmpty(t, s.Help, s.Name)
		require.True(t, s.Default == "" || s.Implied == "", "%s has two defaults", s.Name)
		switch {
		case s.Unit == Text || s.Implied != "":
		case s.Unit == Switch:
			require.Contains(t, []string{"yes", "no"}, s.Default, s.Name)
		case s.Unit == Duration:
			_, err := time.ParseDuration(s.Default)
			require.NoError(t, err, s.Name)
		default:
			require.Equal(t, s.Default, strconv.FormatInt(s.Number(), 10), s.Name)
		}
	}
}

func TestDefaultsOfTimes(t *testing.T) {
	require.Equal(t, 10*time.Second, Named("command-time-limit").Duration())
	require.Equal(t, 7*24*time.Hour, Named("archive-retention").Duration())
	require.Zero(t, Named("election-timeout").Duration())
}
