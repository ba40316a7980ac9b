package main

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestMoveTellsSlowSilentAndAbsentApart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		leader := g.Leader()
		moved, do := (leader+1)%3, at(t, g.Addrs[leader])
		g.Stop((leader + 2) % 3)
		move := func(address string) outcome { return do("member", "move", fmt.Sprint(moved), address) }
		require.Contains(t, do("upgrade", "status").stdout, "is unknown")

		address := g.Addrs[moved] + "-new"
		require.Contains(t, move(address).stderr, "diskvctl: without member")

		silent, err := sockets.Listen("unix", strings.TrimPrefix(address, "unix:"))
		require.NoError(t, err)
		defer silent.Close()
		require.Contains(t, move(address).stderr, "runs at "+address+" (no answer within 5s)")

		succeeds(t, move(startProxy(t, g.Addrs[moved], 2*time.Second, strings.NewReplacer())))
		g.Stop(leader) // the proxy waits for its connections
		g.Stop(moved)
	})
}

func TestConversionTakesNoSilenceForAPass(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, masters := inproc.Start(t, 3), inproc.StartShardmasters(t, 1).Addrs[0]
		leader := g.Leader()
		other, do := (leader+1)%3, at(t, g.Addrs[leader])
		g.Stop(other)
		silent, err := sockets.Listen("unix", strings.TrimPrefix(g.Addrs[other], "unix:"))
		require.NoError(t, err)
		defer silent.Close()
		require.Contains(t, do("cluster", "create", masters).stderr, "the reads at "+g.Addrs[other]+" are unknown")
		succeeds(t, do("cluster", "create", "--dry-run", "--force", masters))
	})
}

func TestForfeitTakesNoSilenceForAbsence(t *testing.T) {
	f, now := &forfeit{id: 2}, time.Now()
	require.NoError(t, f.checkGone(&member{err: syscall.ECONNREFUSED}))
	require.ErrorContains(t, f.checkGone(&member{err: context.DeadlineExceeded, asked: now, answered: now.Add(probeTimeout)}), "may still run")
	require.ErrorContains(t, f.checkGone(&member{err: client.ErrorReply("LOADING")}), "may still run")
}
