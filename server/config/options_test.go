package config

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

func TestOnlyTheFirstElectionTimeoutFollowsTheLargestValue(t *testing.T) {
	for size, want := range map[int]time.Duration{0: 0, 64 << 20: 1920 * time.Millisecond} {
		o := Options{MaxValueBytes: size, MaxMemoryBytes: 64 << 30}
		o.setDefaults()
		require.Equal(t, 300*time.Millisecond, o.Replica.ElectionTimeout)
		require.Equal(t, want, o.Replica.FirstElectionTimeout)
	}
}

func TestValueLimit(t *testing.T) {
	for _, tc := range []struct{ flag, memory, want int }{ // MiB
		{0, 64, 8}, {0, 1024, 64}, {0, 65536, 512}, {1, 65536, 1}, {64, 64, 64}, {512, 1024, 512},
	} {
		o := Options{MaxValueBytes: tc.flag << 20, MaxMemoryBytes: int64(tc.memory) << 20}
		o.setDefaults()
		o.setDefaults()
		require.Equal(t, tc.want, o.ValueLimit(release.Current)>>20, tc)
	}
}
