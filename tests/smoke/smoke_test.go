// Package smoke has the only test of go test ./... that starts real processes and waits for real timers.
//
// It bounds no latency, and permits elections and failed writes at any time, so a busy machine only makes it slower.
package smoke

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/datadir/inspect"
	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

func TestAcknowledgedWritesSurviveAKillAndALostDisk(t *testing.T) {
	ctx := t.Context()
	g := process.StartGroup(t, process.Options{BootstrapOnce: true, Args: []string{"--min-free-bytes", "1"}})
	w := startWriters(t, g.Client(t))
	w.awaitMore(t)

	leader, err := g.Leader(ctx)
	require.NoError(t, err)
	t.Logf("kill -9 of the leader, %s", leader.Name)
	leader.Kill()
	w.awaitMore(t)
	require.NoError(t, leader.Start())
	require.NoError(t, g.Ready(ctx))

	// Every write during the leader's absence has needed the vote of this member.
	victim := g.Members[(leader.Index+1)%len(g.Members)]
	t.Logf("%s loses its disk", victim.Name)
	require.NoError(t, victim.LoseDisk())
	w.awaitMore(t)
	require.NoError(t, victim.Start())
	require.NoError(t, victim.Readmitted(ctx, 0))
	w.awaitMore(t)
	w.stop()

	t.Log("kill -9 of all members")
	g.Kill()
	require.NoError(t, g.Start())
	c := g.Client(t)
	for _, key := range w.acknowledged {
		value, _, err := c.Get(process.Patiently(t), key)
		require.NoError(t, err, key)
		require.Equal(t, valueOf(key), string(value))
	}

	// A member may forward a read, so only its files prove that it has the data.
	require.NoError(t, g.Converged(ctx))
	g.Kill()
	for _, m := range g.Members {
		stored := readDirectory(t, m.Dir)
		for _, key := range w.acknowledged {
			require.Equal(t, valueOf(key), stored[key], "in the directory of %s", m.Name)
		}
	}
	t.Logf("each member has all %d acknowledged writes", len(w.acknowledged))
}

func valueOf(key string) string { return "value of " + key }

// writers put new keys until stop returns.
type writers struct {
	stop func()

	mu           sync.Mutex
	acknowledged []string // keys
	lastError    error
}

func startWriters(t *testing.T, c *client.Client) *writers {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := &writers{stop: func() {
		cancel()
		running.Wait()
	}}
	t.Cleanup(w.stop)
	for writer := range 4 {
		running.Go(func() {
			for n := 0; process.Sleep(ctx, 10*time.Millisecond); n++ {
				w.put(ctx, c, fmt.Sprintf("key-%d-%d", writer, n))
			}
		})
	}
	return w
}

func (w *writers) put(ctx context.Context, c *client.Client, key string) {
	err := c.Put(ctx, key, []byte(valueOf(key)))
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.lastError = err
		return
	}
	w.acknowledged = append(w.acknowledged, key)
}

// awaitMore waits for 40 more acknowledged writes.
func (w *writers) awaitMore(t *testing.T) {
	t.Helper()
	w.mu.Lock()
	want := len(w.acknowledged) + 40
	w.mu.Unlock()
	require.NoError(t, process.Await(t.Context(), "acknowledged writes", func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.acknowledged) >= want {
			return nil
		}
		return errors.Join(fmt.Errorf("%d of %d", len(w.acknowledged), want), w.lastError)
	}))
}

// readDirectory replays the data directory of a stopped member, and returns its keys and values.
func readDirectory(t *testing.T, path string) map[string]string {
	t.Helper()
	dir, err := inspect.Open(path)
	require.NoError(t, err)
	state, err := dir.Replay(inspect.Target{Accepted: true}, nil)
	require.NoError(t, err)
	var commands strings.Builder
	_, err = state.WriteCommands(&commands, inspect.Selection{})
	require.NoError(t, err)

	stored := map[string]string{}
	in := resp.NewCommandReader(strings.NewReader(commands.String()), resp.Options{})
	for args, err := in.ReadCommand(); err == nil; args, err = in.ReadCommand() {
		if string(args[0]) == "SET" {
			stored[string(args[1])] = string(args[2])
		}
	}
	return stored
}
