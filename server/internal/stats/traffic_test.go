package stats

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorCodesKeepTheLinesOfInfo(t *testing.T) {
	var counts Traffic
	for _, reply := range []string{"ERR no\r\n", "A:B#C x\r\n", "A\x1bB\vC\r\n", "A\u2028B\xffC x\r\n"} {
		counts.CountError([]byte(reply))
	}
	require.Equal(t, map[string]int64{"ERR": 1, "A_B_C": 3}, maps.Collect(counts.Codes))
}
