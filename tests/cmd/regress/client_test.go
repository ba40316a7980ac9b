package main

import (
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

// answer lets a client receive replies, whose lines are separated by spaces. It reports whether the program has gone on.
func answer(t *testing.T, pipeline commands, replies string) (a *app, wentOn bool) {
	t.Helper()
	conn, _ := net.Pipe() // only for its deadlines
	a = &app{}
	in := strings.NewReader(strings.ReplaceAll(replies+" ", " ", "\r\n"))
	a.clients = []*client{{app: a, conn: conn, in: resp.NewReplyReader(in, resp.ReplyOptions{})}}
	defer a.close()
	a.play(func(a *app) {
		a.clients[0].receive(pipeline)
		wentOn = true
	})
	return a, wentOn
}

func TestRepliesAreChecked(t *testing.T) {
	for _, test := range []struct {
		pipeline commands
		replies  string
		failures []string
	}{
		{join(cmd("GET a").gets("x"), cmd("GET b").gets(nil), cmd("INCR c").gets(positive)), "$1 x $-1 :3", nil},
		{cmd("GET a").gets("x"), "$1 y", []string{`GET got the wrong reply "y"`}},
		{cmd("GET a").gets(""), "$-1", []string{"GET got the wrong reply nil"}},
		{cmd("INCR a").gets(0), "$1 0", []string{`INCR got the wrong reply "0"`}},
		{cmd("MGET a").gets([]string{"x"}), "*2 +x +y", []string{`MGET got the wrong reply ["x" "y"]`}},
		{cmd("SET a 1").gets(anything), "-OOM", []string{"SET got the error OOM"}},
		{multi(cmd("INCR a").gets(1)), "+OK +QUEUED *1 :1", nil},
		{multi(cmd("INCR a").gets(1)), "+OK +QUEUED *1 :2", []string{"EXEC got the wrong reply [2]"}},
		{multi(cmd("EVALSHA a")), "+OK +QUEUED *1 -NOSCRIPT", []string{"EXEC got the error NOSCRIPT"}},
		{join(cmd("GET a"), cmd("GET b"), cmd("DEL a").gets(1)), "-ERR1 -ERR2 :0", []string{"GET got the error ERR1", "DEL got the wrong reply 0"}},
		{join(cmd("GET a"), cmd("DEL a")), "+x", []string{"DEL got no reply: EOF"}},
	} {
		a, wentOn := answer(t, test.pipeline, test.replies)
		require.Equal(t, test.failures, a.failures, test.replies)
		require.Equal(t, test.failures == nil, wentOn, test.replies)
	}
}

func TestDigestHasOnlyRepliesThatAreLeftToTheReleases(t *testing.T) {
	digest := func(results string) uint32 {
		a, _ := answer(t, multi(cmd("GET a"), cmd("PTTL a").gets(anything)), "+OK +QUEUED +QUEUED *2 "+results)
		return a.digest()
	}
	require.Equal(t, digest("+x :100"), digest("+x :99"))
	require.NotEqual(t, digest("+x :100"), digest("+y :100"))
}
