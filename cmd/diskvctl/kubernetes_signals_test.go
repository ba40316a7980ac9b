//go:build !e2e

package main

import (
	"os"
	"os/signal"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAHangUpEndsACommandInOrderExceptUnderNohup(t *testing.T) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // the test itself may run under nohup
	defer signal.Reset(syscall.SIGHUP, syscall.SIGPIPE)
	ctx, release := untilHangUp(t.Context())
	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
	<-ctx.Done()
	release()
	require.True(t, signal.Ignored(syscall.SIGPIPE))

	signal.Ignore(syscall.SIGHUP)
	_, release = untilHangUp(t.Context())
	defer release()
	require.True(t, signal.Ignored(syscall.SIGHUP))
}
