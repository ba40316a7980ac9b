//go:build !e2e

package main

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/kv"
	"diskv/tests/support/bubble"
)

func backlogDump(t *testing.T, jobs int) (path string) {
	t.Helper()
	sandbox := kv.NewSandbox(time.Now().UnixMilli())
	for n := range jobs {
		require.NoError(t, sandbox.Do(0, [][]byte{[]byte("RPUSH"), []byte("q"), []byte(job(n))}))
	}
	var b bytes.Buffer
	_, err := sandbox.WriteTo(&b)
	require.NoError(t, err)
	return saved(t, b.Bytes())
}

func TestImportTakesABacklogAboveTheDataLimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, dump := newScene(t, smallMember), backlogDump(t, backlogJobs)
		target := at(t, s.Addrs[0])
		got := target("import", backlogDump(t, 3*backlogJobs), "--check")
		require.Equal(t, exitDifferent, got.status, got.stdout)
		require.Contains(t, got.stdout, "after CONFIG SET values-on-disk yes list-spill-bytes 8mb, it needs only")

		s.send(sealing, "CONFIG SET max-list-bytes 1mb")
		succeeds(t, target("import", dump, "--check"))
		fails(t, cli.ExitFailure, "max-list-bytes refuses a list of the source", target("import", dump))

		s.send("CONFIG SET max-list-bytes 0")
		succeeds(t, target("import", dump))
		s.requireBacklog("q")
	})
}
