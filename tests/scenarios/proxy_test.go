//go:build e2e

package scenarios

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// proxied is an application behind diskvd proxy. It never connects again, and repeats nothing.
type proxied struct {
	*process.Sidecar
	pushed atomic.Int64
	taken  sync.Map // jobs
}

func startProxy(t *testing.T, g *process.Group) *proxied {
	t.Helper()
	sidecar, err := g.StartSidecar(t.Context())
	require.NoError(t, err)
	p := &proxied{Sidecar: sidecar}
	t.Cleanup(p.Kill)
	require.Eventually(t, func() bool { return p.member() != "" }, patience, 10*time.Millisecond)
	return p
}

// member returns the address of the member that the proxy uses.
func (p *proxied) member() (address string) {
	for _, match := range regexp.MustCompile(`"using a member" address=(\S+)`).FindAllStringSubmatch(p.Output(), -1) {
		address = match[1]
	}
	return address
}

func (p *proxied) dial(t *testing.T) *process.Conn {
	t.Helper()
	c, err := process.Dial(p.Addr)
	require.NoError(t, err)
	c.Timeout = patience
	t.Cleanup(c.Close)
	return c
}

// produce sends pipelines that count in each way, and push a job.
func (p *proxied) produce(ctx context.Context, c *process.Conn, key string) error {
	for n := int64(0); ctx.Err() == nil; n += 3 {
		pipeline := fmt.Sprintf("INCR %[1]s\r\nGET %[1]s\r\nMULTI\r\nINCR %[1]s\r\nEXEC\r\nEVAL \"return redis.call('INCR', KEYS[1])\" 1 %[1]s\r\nRPUSH jobs %[1]s-%d\r\n", key, n)
		if err := c.SendRaw(pipeline, 7); err != nil {
			return err
		}
		var got []byte
		for range 7 {
			v, err := c.Receive()
			if err != nil {
				return fmt.Errorf("%s after %q: %w", key, got, err)
			}
			got = resp.AppendValue(got, v)
		}
		want := fmt.Sprintf(":%d\r\n%s+OK\r\n+QUEUED\r\n*1\r\n:%d\r\n:%d\r\n:", n+1, resp.AppendBulkString(nil, strconv.FormatInt(n+1, 10)), n+2, n+3)
		if !strings.HasPrefix(string(got), want) {
			return fmt.Errorf("%s has the replies %q instead of %q", key, got, want)
		}
		p.pushed.Add(1)
	}
	return nil
}

// work takes jobs until it gets an empty one.
func (p *proxied) work(c *process.Conn) error {
	for {
		v, err := c.Do("BLPOP", "jobs", "0")
		if err != nil || len(v.Elems[1].Str) == 0 {
			return err
		}
		if _, again := p.taken.LoadOrStore(string(v.Elems[1].Str), true); again {
			return fmt.Errorf("job %s has come twice", v.Elems[1].Str)
		}
	}
}

func TestAnApplicationBehindAProxySeesOnlyPauses(t *testing.T) {
	t.Parallel()
	g, random := newGroup(t), newRandom(t)
	p := startProxy(t, g)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	const each = 3
	producers, workers := make(chan error, each), make(chan error, each)
	for i := range each {
		producer, worker := p.dial(t), p.dial(t)
		go func() { producers <- p.produce(ctx, producer, "counter"+strconv.Itoa(i)) }()
		go func() { workers <- p.work(worker) }()
	}
	awaitWrites := func() {
		goal := p.pushed.Load() + 30
		require.Eventually(t, func() bool { return p.pushed.Load() >= goal || len(producers)+len(workers) > 0 }, patience, time.Millisecond)
	}
	for fault := range *kills {
		awaitWrites()
		victim := leaderOf(t, g)
		for _, m := range g.Members {
			if m.Public == p.member() && (fault < 3 || random.IntN(3) > 0) {
				victim = m
			}
		}
		switch fault % 3 {
		case 0:
			victim.Kill()
		case 1:
			require.NoError(t, victim.Pause())
		default:
			_, err := victim.Stop(patiently(t))
			require.NoError(t, err)
		}
		awaitWrites()
		if victim.Running() {
			require.NoError(t, victim.Resume())
		} else {
			restart(t, victim)
		}
		require.NoError(t, g.Ready(patiently(t)))
	}
	stop()
	for range each {
		require.NoError(t, <-producers, p.Output())
	}
	_, err := p.dial(t).Do("RPUSH", "jobs", "", "", "")
	require.NoError(t, err)
	for range each {
		require.NoError(t, <-workers, p.Output())
	}
	var taken int64
	for range p.taken.Range {
		taken++
	}
	require.Equal(t, p.pushed.Load(), taken)
	status, err := p.Stop(patiently(t))
	require.NoError(t, err)
	require.Zero(t, status, p.Output())
}
