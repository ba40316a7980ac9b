//go:build e2e

package upgrade

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

const appUser, appPassword = "app", "the-password-of-the-app"

// plainClient is an ordinary Redis client of one member. It neither retries nor follows a
// redirection, and it knows the reply to each of its commands.
type plainClient struct {
	t      *testing.T
	member *process.Member
	rounds atomic.Int64
	stop   func() // ends the connection after the present round
}

func (p *plainClient) start() {
	c, err := process.DialAs(p.member.Addr, appUser, appPassword)
	require.NoError(p.t, err)
	c.Timeout = process.Patience
	ctx, cancel := context.WithCancel(p.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer c.Close()
		for process.Sleep(ctx, 10*time.Millisecond) {
			if err := p.round(c); err != nil {
				p.t.Errorf("the client of %s: %v", p.member.Name, err)
				return
			}
		}
	}()
	p.stop = func() {
		cancel()
		<-done
	}
	p.t.Cleanup(p.stop)
}

func (p *plainClient) round(c *process.Conn) error {
	key := fmt.Sprintf("{app%d}", p.member.Index)
	last, next := strconv.FormatInt(p.rounds.Load(), 10), strconv.FormatInt(p.rounds.Load()+1, 10)
	for _, step := range []struct {
		want    string
		command []string
	}{
		{next, []string{"INCR", key + "count"}},
		{next, []string{"GET", key + "count"}},
		{"OK", []string{"SET", key + "swap", last, "EX", "3600"}},
		{last, []string{"GETSET", key + "swap", next}},
		{next, []string{"EVAL", "return redis.call('hincrby', KEYS[1], 'n', 1)", "1", key + "hash"}},
		{"OK", []string{"MULTI"}},
		{"QUEUED", []string{"ZINCRBY", key + "zset", "1", "m"}},
		{"QUEUED", []string{"RPUSH", key + "queue", next}},
		{"[" + next + " 1]", []string{"EXEC"}},
		{"[" + key + "queue " + next + "]", []string{"BLPOP", key + "queue", "0"}},
	} {
		v, err := c.Do(step.command...)
		if err != nil {
			return fmt.Errorf("%q: %w", step.command, err)
		}
		if got := text(v); got != step.want {
			return fmt.Errorf("%q: got %s, want %s", step.command, got, step.want)
		}
	}
	p.rounds.Add(1)
	return nil
}

func text(v resp.Value) string {
	switch v.Kind {
	case resp.KindInt:
		return strconv.FormatInt(v.Int, 10)
	case resp.KindArray:
		var elements []string
		for _, e := range v.Elems {
			elements = append(elements, text(e))
		}
		return fmt.Sprint(elements)
	default:
		return string(v.Str)
	}
}

// awaitRounds waits until the client has completed two more rounds.
func (p *plainClient) awaitRounds() {
	p.t.Helper()
	want := p.rounds.Load() + 2
	require.Eventually(p.t, func() bool { return p.rounds.Load() >= want || p.t.Failed() }, process.Patience, 5*time.Millisecond)
	if p.t.Failed() {
		p.t.FailNow()
	}
}
