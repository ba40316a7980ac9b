package main

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestBenchLeavesTheKeysAsTheyWere(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, func(o *server.Options) { o.MinFreeBytes, o.Replica.RequestTimeout = 1<<20, patience })
		c, do := openClient(t, g), at(t, g.Addrs...)
		const own = "diskv-bench:0"
		require.NoError(t, c.Put(t.Context(), own, []byte("mine")))
		requireUnchanged := func() {
			t.Helper()
			require.Equal(t, own+"\n", do("scan").stdout)
			require.Contains(t, do("get", own).stdout, "mine")
		}

		results := parse[[]benchResult](t, retried(t, "per_second", do, "bench", "--json", "--duration=20ms", "--keys=200"))
		require.Len(t, results, 2)
		for _, r := range results {
			require.Positive(t, r.Requests)
			require.IsNonDecreasing(t, []float64{0, r.P50, r.P99, r.Max})
		}
		require.NotContains(t, do("status").stdout, "deleted")
		requireUnchanged()

		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		a := &app{client: c, timeout: patience, Out: io.Discard, Err: io.Discard}
		ended := make(chan error, 1)
		go func() {
			ended <- (&benchmark{app: a, duration: 2 * patience, clients: 4, keys: 200, valueBytes: 1}).run(ctx)
		}()
		require.Eventually(t, func() bool {
			for key := range c.Scan(ctx, "diskv-bench:*:0") {
				ttl, err := c.Do(ctx, client.Query("TTL", key))
				return err == nil && ttl.Int > 0
			}
			return false
		}, patience, time.Millisecond, "a key with an expiry")
		interrupt()
		require.ErrorIs(t, <-ended, context.Canceled)
		requireUnchanged()

		_, err := c.Ask(t.Context(), g.Addrs[0], "CONFIG", "SET", "maxmemory", "1mb", "maxmemory-policy", "allkeys-random")
		require.NoError(t, err)
		retried(t, "too little free memory", do, "bench")
		requireUnchanged()
	})
}
