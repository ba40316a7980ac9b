//go:build packages

package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

// writer is a client of the Service that sets write:0, write:1 and so on. It reconnects and repeats a write until the group acknowledges it.
type writer struct {
	t    *testing.T
	stop func()

	mu       sync.Mutex
	endpoint endpoint
	progress progress
}

type progress struct {
	acknowledged int           // all writes below this number
	longest      time.Duration // of one write with its retries, since the last check
	failure      error         // of the last attempt
	final        error         // an error reply since the last check that a client would not retry
}

// startWriter starts a writer, and waits for its first write.
func (g *group) startWriter() *writer {
	g.t.Helper()
	w := &writer{t: g.t, endpoint: endpoint{host: g.field("service/diskv", ".spec.clusterIP"), password: g.password()}}
	ctx, cancel := context.WithCancel(g.t.Context())
	var running sync.WaitGroup
	running.Go(func() { w.write(ctx) })
	w.stop = func() {
		cancel()
		running.Wait()
	}
	g.t.Cleanup(w.stop)
	w.awaitWrite()
	return w
}

// findService points a writer at the Service of a new installation.
func (g *group) findService(w *writer) {
	g.t.Helper()
	host := g.field("service/diskv", ".spec.clusterIP")
	w.reconfigure(func(e *endpoint) { e.host = host })
}

func key(n int) string { return "write:" + strconv.Itoa(n) }

// write writes until ctx ends. It connects again after each four writes, so that it meets all members.
func (w *writer) write(ctx context.Context) {
	const pause = 250 * time.Millisecond // ten groups share the CPUs
	began := time.Now()
	for ctx.Err() == nil {
		c, err := w.server().dial()
		for i := 0; i < 4 && err == nil; i++ {
			n := w.state().acknowledged
			_, err = c.do("SET", key(n), strconv.Itoa(n))
			if err == nil {
				w.acknowledge(time.Since(began))
				time.Sleep(pause)
				began = time.Now()
			}
		}
		if c != nil {
			_ = c.Close()
		}
		if err != nil {
			w.fail(err)
			time.Sleep(pause)
		}
	}
}

func (w *writer) acknowledge(took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.progress.acknowledged++
	w.progress.longest = max(w.progress.longest, took)
}

func (w *writer) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.progress.failure = err
	var reply resp.ErrorReply
	if !errors.As(err, &reply) {
		return
	}
	switch reply.Code() {
	case "CLUSTERDOWN", "TRYAGAIN", "LOADING": // docs/compatibility.md tells clients to retry these
	default:
		w.progress.final = err
	}
}

func (w *writer) state() progress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.progress
}

func (w *writer) server() endpoint {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.endpoint
}

// reconfigure changes the settings of the next connections.
func (w *writer) reconfigure(change func(*endpoint)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.endpoint)
}

// awaitWrite waits for a write that begins after the call, and returns the number of acknowledged writes.
func (w *writer) awaitWrite() int {
	w.t.Helper()
	goal := w.state().acknowledged + 2
	eventually(w.t, 100*time.Millisecond, func() error {
		if now := w.state(); now.acknowledged < goal {
			return errors.Join(errors.New("no write succeeds"), now.failure)
		}
		return nil
	})
	return goal
}

// missing waits until the group takes writes, and returns the numbers of the acknowledged writes that it lacks.
func (w *writer) missing() []int {
	w.t.Helper()
	return w.missingBelow(w.awaitWrite())
}

func (w *writer) missingBelow(n int) (numbers []int) {
	w.t.Helper()
	command := []string{"MGET"}
	for i := range n {
		command = append(command, key(i))
	}
	values := w.ask(command...).Elems
	require.Len(w.t, values, n)
	for i, value := range values {
		if string(value.Str) != strconv.Itoa(i) {
			numbers = append(numbers, i)
		}
	}
	return numbers
}

// ask repeats a command until it succeeds.
func (w *writer) ask(words ...string) (reply resp.Value) {
	w.t.Helper()
	eventually(w.t, time.Second, func() (err error) {
		reply, err = w.server().do(words...)
		return err
	})
	return reply
}

// check requires every acknowledged write. It returns the progress, and resets what counts since the last check.
func (w *writer) check() progress {
	w.t.Helper()
	require.Empty(w.t, w.missing(), "acknowledged writes are lost")
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.progress
	w.progress = progress{acknowledged: p.acknowledged}
	w.t.Logf("       all %d writes are there; the slowest took %.1f s", p.acknowledged, p.longest.Seconds())
	return p
}

// checkUninterrupted also requires that a client that retries for 20 seconds has had no error since the last check.
// That is less than a DNS cache lasts.
func (w *writer) checkUninterrupted() {
	w.t.Helper()
	p := w.check()
	require.NoError(w.t, p.final)
	require.Less(w.t, p.longest, 20*time.Second, fmt.Sprint("the last failure: ", p.failure))
}
