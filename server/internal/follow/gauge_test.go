package follow

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGaugeCountsLikeTheGroup(t *testing.T) {
	var g gauge
	require.Zero(t, g.total())
	const keys, name, value, keyAndDeadline = 3000, 4, 4000, 80
	for i := range keys {
		g.add(0, bytes.Fields(fmt.Appendf(nil, "SET %04d %s PXAT 1700000000000", i, strings.Repeat("v", value))))
	}
	require.InDelta(t, keys*(name+value+keyAndDeadline), g.total(), keys)
	require.Less(t, g.sandbox.Memory(), int64(sandboxBytes+2*value))
}
