package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// watching is a run of diskvctl changes.
type watching struct {
	t        *testing.T
	lines    *bufio.Scanner
	position string // of the last line
	stop     func() (status int)
}

func watch(t *testing.T, args ...string) *watching {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	out, in := io.Pipe()
	ended := make(chan int, 1)
	go func() {
		ended <- run(ctx, append([]string{"changes", "--timeout", patience.String()}, args...), noEnv, nil, in, io.Discard)
		_ = in.Close()
	}()
	w := &watching{t: t, lines: bufio.NewScanner(out), stop: func() int {
		cancel()
		_, _ = io.Copy(io.Discard, out)
		return <-ended
	}}
	require.Equal(t, "[]", w.next())
	return w
}

// next returns the commands of the next line.
func (w *watching) next() string {
	w.t.Helper()
	require.True(w.t, w.lines.Scan())
	var line struct {
		Position string
		Commands json.RawMessage
	}
	require.NoError(w.t, json.Unmarshal(w.lines.Bytes(), &line))
	w.position = line.Position
	return string(line.Commands)
}

func TestChangesGoOnAtAnotherMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		c := openClient(t, g)
		w := watch(t, "--addr", g.Addrs[0])
		require.NoError(t, c.Put(t.Context(), "k", []byte("\xff\n")))
		require.JSONEq(t, `[{"db":0,"args":["SET","k",{"base64":"/wo="}]}]`, w.next())
		first := w.position

		g.Stop(0)
		require.NoError(t, c.Put(t.Context(), "k", []byte("é")))
		const second = `[{"db":0,"args":["SET","k","é"]}]`
		require.JSONEq(t, second, w.next())
		_, err := c.Do(t.Context(), client.Update("EVAL", "redis.call('select', 3) redis.call('mset', 'a', 1, 'b', 2)", "0"))
		require.NoError(t, err)
		const third = `[{"db":3,"args":["SET","a","1"]},{"db":3,"args":["SET","b","2"]}]`
		require.JSONEq(t, third, w.next())
		require.Equal(t, cli.ExitOK, w.stop())

		again := watch(t, "--addr", g.Addrs[2], "--from", first)
		require.Equal(t, []string{second, third}, []string{again.next(), again.next()})
		require.Equal(t, w.position, again.position)
		require.Equal(t, cli.ExitOK, again.stop())
	})
}

func TestChangesOmitPlainMessagesButRenewTheirPosition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		w := watch(t, "--addr", g.Addrs[0])
		g.Do(0, "PUBLISH", "a", "plain")
		g.Do(0, "EVAL", "redis.call('publish', 'a', 'script')", "0")
		require.JSONEq(t, `[{"db":0,"args":["PUBLISH","a","script"]}]`, w.next())

		g.Do(0, "CONFIG", "SET", "repl-backlog-size", "1mb")
		for range 16 {
			g.Do(0, "PUBLISH", "a", strings.Repeat("m", maxUnprinted))
			require.Equal(t, "[]", w.next())
		}
		require.Equal(t, cli.ExitOK, w.stop())
		require.Equal(t, cli.ExitOK, watch(t, "--addr", g.Addrs[0], "--from", w.position).stop())
	})
}

func TestChangesWaitForTheMemberWithThePosition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		g.Stop(2)
		retried(t, regexp.QuoteMeta(g.Addrs[2])+".* did not answer", at(t, g.Addrs[0]), "changes", "--timeout", "300ms", "--from", strings.Repeat("ab", 20)+":14")
	})
}

func TestChangesReportALostPosition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do := at(t, inproc.Start(t, 1).Addrs...)
		gone := do("changes", "--from", strings.Repeat("ab", 20)+":14")
		require.Equal(t, outcome{exitNotFound, "", gone.stderr}, gone)
		require.Contains(t, gone.stderr, "changes are missing")
		require.Equal(t, cli.ExitUsage, do("changes", "--from", "14").status)
	})
}
