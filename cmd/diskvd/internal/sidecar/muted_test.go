package sidecar

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/tests/support/bubble"
)

func TestAMutedWriteThatExceedsALimitEndsItsConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, 1)
		for _, mode := range []string{"OFF", "SKIP"} {
			a := r.connect()
			a.send("SET k v; CLIENT REPLY " + mode + "; INCR k; CLIENT REPLY ON")
			require.Equal(t, "+OK\r\n+OK\r\n", a.read(2), "Redis gives that error too")
			a.send("CLIENT REPLY " + mode + "; INCR " + strings.Repeat("k", kv.MaxKey+1) + "; CLIENT REPLY ON")
			require.Equal(t, "EOF", a.read(1))
		}
	})
}
