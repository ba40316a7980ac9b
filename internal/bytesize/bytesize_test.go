package bytesize

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRounding(t *testing.T) {
	for bytes, want := range map[int64][2]string{
		-1: {"0 B", "0 B"}, 620: {"620 B", "620 B"}, 1 << 30: {"1.0 GiB", "1.0 GiB"}, 1<<30 + 1: {"1.0 GiB", "1.1 GiB"},
		10<<20 + 1: {"10 MiB", "11 MiB"}, 1000<<20 + 1: {"1000 MiB", "1001 MiB"}, math.MaxInt64: {"8.0 EiB", "8.0 EiB"},
	} {
		require.Equal(t, want, [2]string{Format(bytes), AtLeast(bytes)}, bytes)
	}
}
