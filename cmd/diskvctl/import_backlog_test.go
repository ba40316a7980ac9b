//go:build !e2e

package main

import (
	"bytes"
	"strings"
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

func TestCompareAndImportReadAllOfABacklog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a, b := newScene(t, smallMember), newScene(t, smallMember)
		a.send(sealing)
		b.send(sealing)
		a.pushBacklog("q")
		a.send("EXPIRE q 9000")
		target, url := at(t, b.Addrs[0]), strings.Replace(a.Addrs[0], "unix:", "unix://", 1)
		succeeds(t, target("import", url))
		b.requireBacklog("q")
		require.Contains(t, target("import", url).stdout, "1 key already there")
		succeeds(t, target("compare", url, b.Addrs[0]))

		b.send("RPOP q", "RPUSH q other")
		got := target("compare", url, b.Addrs[0])
		require.Equal(t, exitDifferent, got.status)
		require.Contains(t, got.stdout, "list with different content")
	})
}
