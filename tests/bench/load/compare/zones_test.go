package main

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// exampleZones returns three rounds, whose ratios are 0.09, 0.10 and 0.11.
func exampleZones() *zoneResults {
	z := &zoneResults{origin: exampleOrigin, Rounds: 3}
	for round := range z.Rounds {
		for i, page := range []float64{1 + float64(round), 4, 50, 70, 2, 49} {
			z.Measured = append(z.Measured, waits{round, places[i].title, page, 2})
		}
	}
	return z
}

func TestTwoOfThreeZonesAreAway(t *testing.T) {
	z := exampleZones()
	require.Equal(t, spread{0.10, 0.09, 0.11}, z.ratio())
	require.Len(t, z.rows(), len(places))
	require.Equal(t, waits{Place: atLeader.title, Page: 2, Set: 2}, z.rows()[0])
}

func TestProxyDelaysBothDirections(t *testing.T) {
	echo, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = echo.Close() })
	go func() {
		if c, err := echo.Accept(); err == nil {
			_, _ = io.Copy(c, c)
			_ = c.Close()
		}
	}()
	const delay = 10 * time.Millisecond
	p, err := newProxy(echo.Addr().String(), delay)
	require.NoError(t, err)
	t.Cleanup(p.close)
	c, err := net.Dial("tcp", p.addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })

	for _, sent := range [][]byte{[]byte("x"), bytes.Repeat([]byte("0123456"), 30_000)} {
		begun, got := time.Now(), make([]byte, len(sent))
		_, err = c.Write(sent)
		require.NoError(t, err)
		_, err = io.ReadFull(c, got)
		require.NoError(t, err)
		require.GreaterOrEqual(t, time.Since(begun), 2*delay)
		require.Equal(t, sent, got)
	}

	p.close()
	_, err = c.Read(make([]byte, 1))
	require.Error(t, err, "the connection ends with the proxy")
}
