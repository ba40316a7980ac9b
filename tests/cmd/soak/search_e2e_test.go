//go:build e2e

package main

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAHangIsAFailure(t *testing.T) {
	s := &search{ctx: t.Context(), out: io.Discard, deadline: time.Now().Add(200*time.Millisecond - patience)}
	_, err := s.shell("ulimit -c 0; trap 'exit 0' QUIT; sleep 600")
	require.ErrorIs(t, err, errHung)
}
