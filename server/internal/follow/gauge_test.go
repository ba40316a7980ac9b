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
	g := newGauge()
	const keys, name, value, keyAndDeadline = 3000, 4, 4000, 80
	for i := range keys {
		g.add(0, bytes.Fields(fmt.Appendf(nil, "SET %04d %s PXAT 1700000000000", i, strings.Repeat("v", value))))
	}
	require.InDelta(t, keys*(name+value+keyAndDeadline), g.Memory, keys)
	resident, spared := g.bound(true)
	require.InEpsilon(t, keys*(name+keyAndDeadline+24+value/64.0), resident, 0.01)
	require.InEpsilon(t, g.Memory, resident+spared, 0.001)
}

func TestBoundCoversACollectionInPieces(t *testing.T) {
	for _, form := range []string{"HSET k %d %s", "ZADD k %d %[1]d%s", "SADD k %d%s", "RPUSH k %d%s", "XADD k %d-1 f %s", "APPEND k %d%s"} {
		g := newGauge()
		whole := kv.NewSandbox(1)
		for i := 0; whole.Memory() < 6<<20; i++ {
			args := bytes.Fields(fmt.Appendf(nil, form, i, strings.Repeat("v", 700)))
			g.add(0, args)
			require.NoError(t, whole.Do(0, args))
		}
		bound, _ := g.bound(true)
		require.GreaterOrEqual(t, bound, whole.Memory(), form)
		require.Less(t, bound, whole.Memory()*104/100, form)
	}
}
