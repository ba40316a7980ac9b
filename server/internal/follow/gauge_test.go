package follow

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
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

func TestBoundCoversACollectionInPieces(t *testing.T) {
	for _, form := range []string{"HSET k %d %s", "ZADD k %d %[1]d%s", "SADD k %d%s", "RPUSH k %d%s", "XADD k %d-1 f %s", "APPEND k %d%s"} {
		var g gauge
		whole := kv.NewSandbox(1)
		for i := 0; whole.Memory() < sandboxBytes*3/2; i++ {
			args := bytes.Fields(fmt.Appendf(nil, form, i, strings.Repeat("v", 700)))
			g.add(0, args)
			require.NoError(t, whole.Do(0, args))
		}
		require.GreaterOrEqual(t, g.bound(), whole.Memory(), form)
		require.Less(t, g.bound(), whole.Memory()*104/100, form)
	}
}
