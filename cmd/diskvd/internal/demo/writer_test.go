package demo

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestWriterMeasuresAnOutageAndNoticesALoss(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, g := t.Context(), inproc.Start(t, 1)
		proxy, stopProxy, err := startProxy(g.Addrs)
		require.NoError(t, err)
		defer stopProxy()
		w := newWriter(proxy)
		w.start(ctx)
		defer w.stop()
		require.NoError(t, w.awaitWrite(ctx, time.Now().Add(5*time.Millisecond)))
		g.Stop(0)
		time.Sleep(300 * time.Millisecond)
		g.Run(0)
		require.NoError(t, w.awaitWrite(ctx, time.Now()))
		w.stop()
		writes, longest := w.takeRound()
		require.GreaterOrEqual(t, longest, 250*time.Millisecond)
		found, err := w.verify(ctx, g.Addrs[0])
		require.NoError(t, err)
		require.Equal(t, writes, found)
		require.Zero(t, w.errors+w.doubled)

		c := connection{address: g.Addrs[0]}
		defer c.close()
		for _, command := range [][]string{{"DEL", keyOf(0)}, {"SET", keyOf(1), "another"}} {
			_, err = c.do(ctx, command...)
			require.NoError(t, err)
		}
		_, err = w.verify(ctx, g.Addrs[0])
		require.ErrorContains(t, err, "2 of ")

		again := newWriter(g.Addrs[0]) // without the proxy, and on keys that have their values
		again.start(ctx)
		require.NoError(t, again.awaitWrite(ctx, time.Now().Add(5*time.Millisecond)))
		g.Stop(0)
		time.Sleep(10 * time.Millisecond)
		again.stop()
		require.Positive(t, again.doubled)
		require.Positive(t, again.errors)
	})
}
