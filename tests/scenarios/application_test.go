//go:build e2e

package scenarios

import (
	"context"
	"fmt"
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

// application is a program written for one Redis server. It never reconnects, follows no redirection
// and repeats nothing. Any error or unexpected reply fails the test.
type application struct {
	t        *testing.T
	name     string // is part of its keys, and is its channel
	commands *process.Conn
	waiters  []*process.Conn // by tag; each is in one BLPOP from start to finish
	rounds   atomic.Int64
	stop     context.CancelFunc
	running  sync.WaitGroup
}

// appTags are hash tags whose shards lie in different quarters.
var appTags = []string{"{a}", "{b}", "{c}", "{d}"}

// startApplication connects an application to a member.
func startApplication(t *testing.T, m *process.Member) *application {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	a := &application{t: t, name: m.Name, commands: dial(t, m), stop: stop}
	worker, subscriber := dial(t, m), dial(t, m)
	_, err := subscriber.Do("SUBSCRIBE", a.name)
	require.NoError(t, err)
	for i := range appTags {
		prefix := a.prefix(i)
		c := dial(t, m)
		require.NoError(t, c.Send("BLPOP", prefix+"last", "0"))
		a.waiters = append(a.waiters, c)
	}
	a.running.Go(func() {
		for process.Sleep(ctx, 10*time.Millisecond) {
			if err := a.round(worker, subscriber); err != nil {
				t.Errorf("the application at %s, round %d: %v", m.Name, a.rounds.Load(), err)
				return
			}
			a.rounds.Add(1)
		}
	})
	t.Cleanup(a.running.Wait)
	return a
}

// prefix returns the start of the keys of a round.
func (a *application) prefix(round int) string { return appTags[round%len(appTags)] + a.name + ":" }

// round uses each kind of request once. All replies follow from the number of the round.
func (a *application) round(worker, subscriber *process.Conn) error {
	round := int(a.rounds.Load())
	prefix, before, n := a.prefix(round), round/len(appTags), strconv.Itoa(round)
	count := func(i int) string { return strconv.Itoa(3*before + i) }
	if err := worker.Send("BLPOP", prefix+"jobs", "0"); err != nil {
		return err
	}
	for _, batch := range [][]struct{ command, reply string }{
		{{"SET " + prefix + "value " + n, "OK"}},
		{{"GET " + prefix + "value", n}},
		{{"INCR " + prefix + "count", count(1)}, {"GET " + prefix + "count", count(1)}, {"INCR " + prefix + "count", count(2)}, {"GET " + prefix + "value", n}},
		{
			{"MULTI", "OK"}, {"INCR " + prefix + "count", "QUEUED"}, {"RPUSH " + prefix + "rounds " + n, "QUEUED"},
			{"EXEC", fmt.Sprint(count(3), " ", before+1)},
		},
		{{"RPUSH " + prefix + "jobs " + n, "1"}},
		{{"PUBLISH " + a.name + " " + n, "1"}},
	} {
		var lines strings.Builder
		for _, request := range batch {
			lines.WriteString(request.command + "\r\n")
		}
		if err := a.commands.SendRaw(lines.String(), len(batch)); err != nil {
			return err
		}
		for _, request := range batch {
			if err := expect(a.commands, request.reply); err != nil {
				return fmt.Errorf("%s: %w", request.command, err)
			}
		}
	}
	if err := expect(worker, prefix+"jobs "+n); err != nil {
		return fmt.Errorf("BLPOP: %w", err)
	}
	if err := subscriber.SendRaw("", 1); err != nil {
		return err
	}
	return expect(subscriber, "message "+a.name+" "+n)
}

func expect(c *process.Conn, want string) error {
	v, err := c.Receive()
	if got := replyText(v); err == nil && got != want {
		err = fmt.Errorf("got %q instead of %q", got, want)
	}
	return err
}

func replyText(v resp.Value) string {
	if v.Kind == resp.KindInt {
		return strconv.FormatInt(v.Int, 10)
	}
	words := []string{string(v.Str)}
	for _, e := range v.Elems {
		words = append(words, replyText(e))
	}
	return strings.TrimSpace(strings.Join(words, " "))
}

// await waits for a whole round with each tag.
func (a *application) await() {
	a.t.Helper()
	want := a.rounds.Load() + int64(len(appTags)) + 1
	require.Eventually(a.t, func() bool { return a.t.Failed() || a.rounds.Load() >= want }, patience, 5*time.Millisecond)
	if a.t.Failed() {
		a.t.FailNow()
	}
}

// finish stops the rounds, checks that each has left its element, and ends the long waits.
func (a *application) finish() {
	a.t.Helper()
	a.await()
	a.stop()
	a.running.Wait()
	for i := range appTags {
		prefix := a.prefix(i)
		var want []string
		for round := i; round < int(a.rounds.Load()); round += len(appTags) {
			want = append(want, strconv.Itoa(round))
		}
		require.NoError(a.t, a.commands.Send("LRANGE", prefix+"rounds", "0", "-1"))
		require.NoError(a.t, expect(a.commands, strings.Join(want, " ")))
		_, err := a.commands.Do("RPUSH", prefix+"last", "job")
		require.NoError(a.t, err)
		require.NoError(a.t, expect(a.waiters[i], prefix+"last job"))
	}
}
