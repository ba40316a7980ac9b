package config

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestElectionTimeoutFollowsTheLargestValue(t *testing.T) {
	for size, want := range map[int]time.Duration{0: 300 * time.Millisecond, 64 << 20: 1920 * time.Millisecond} {
		o := Options{MaxValueBytes: size}
		o.setDefaults()
		require.Equal(t, want, o.Replica.ElectionTimeout)
	}
}
