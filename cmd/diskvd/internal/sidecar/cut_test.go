package sidecar

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/size"
)

// exchange is a pipeline, and the number of its replies if that differs from the number of its commands.
type exchange struct {
	pipeline string
	replies  int
}

// conversations have no reply that may differ after a failure. Each ends with reads that show all its effects.
var conversations = map[string][]exchange{
	"pipelines": {
		{pipeline: "AUTH app secret; SELECT 1; CLIENT SETNAME a; INCR n; GET n; INCR n; GET n"},
		{pipeline: "GET n; DEL n; INCR n; SELECT 2; INCR n; DBSIZE; ZADD z 1.5 m; ZRANGE z 0 -1 WITHSCORES; ZPOPMIN z"},
		{pipeline: "INCR n; SET n 1 WRONG; SET other 1; TS.ADD t 1; LPUSH n x; PING; EVAL \"return redis.call('INCR','n')\" 0"},
		{pipeline: "CLIENT GETNAME; ACL WHOAMI; GET n; SELECT 1; GET n"},
	},
	"transactions": {
		{pipeline: "MULTI; INCR n; HSET h f v"},
		{pipeline: "HGETALL h; EXEC; MULTI; GET n; EXEC; INCR n"},
		{pipeline: "MULTI; INCR n; PING; SELECT 1; INCR n; EXEC; INCR n"},
		{pipeline: "MULTI; TS.ADD t 1; INCR"},
		{pipeline: "INCR n; EXEC; MULTI; INCR n; DISCARD; INCR n"},
		{pipeline: "GET n; SELECT 0; GET n"},
	},
	"queues": {
		{pipeline: "RPUSH l a b c d; BLPOP l 0; BRPOP l 1; BLMOVE l m LEFT LEFT 0; BLPOP none 0.01; ZADD z 1 a 2 b; BZPOPMIN z 0"},
		{pipeline: "LRANGE l 0 -1; LRANGE m 0 -1; ZCARD z"},
	},
	"subscriptions": {
		{"SUBSCRIBE a b c; PSUBSCRIBE p*; PING", 5},
		{"UNSUBSCRIBE a b; PUNSUBSCRIBE; UNSUBSCRIBE; INCR n", 5},
		{"SUBSCRIBE a; RESET; INCR n", 3},
	},
}

var clientID = regexp.MustCompile(`id\r\n:\d+`)

// converse returns all replies to a conversation with empty databases.
func converse(admin, a *app, hello string, conversation []exchange) string {
	a.t.Helper()
	admin.check("FLUSHALL", "+OK")
	var all strings.Builder
	all.WriteString(clientID.ReplaceAllString(a.do(hello), ""))
	for _, e := range conversation {
		commands := a.send(e.pipeline)
		all.WriteString(a.read(max(commands, e.replies)))
	}
	require.NoError(a.t, a.conn.Close())
	return all.String()
}

func contents(admin *app) string {
	return admin.do("SELECT 0; GET n; LRANGE l 0 -1; DBSIZE; SELECT 1; GET n; DBSIZE; SELECT 2; GET n; DBSIZE")
}

// The gate cuts the link at each byte in each direction, and every other time cuts the next link too. The member gets the rest of a cut
// round when the conversation is over. The small size takes a sample of the bytes.
func TestAConversationSurvivesACutAtEveryByte(t *testing.T) {
	t.Parallel()
	for name := range conversations {
		for _, hello := range []string{"HELLO 2", "HELLO 3"} {
			t.Run(name+" "+hello, func(t *testing.T) {
				t.Parallel()
				bubble.Test(t, func(t *testing.T) { cutEverywhere(t, name, hello) })
			})
		}
	}
}

func cutEverywhere(t *testing.T, name, hello string) {
	t.Helper()
	conversation := conversations[name]
	r, dice := newRig(t, 1), rand.New(rand.NewPCG(1, 2))
	g, admin := r.gates[0], dial(t, r.Addrs[0])
	admin.check("ACL SETUSER app on >secret +@all ~n ~z", "+OK")
	want := converse(admin, dial(t, r.Addrs[0]), hello, conversation)
	wantContents := contents(admin)
	require.Equal(t, want, converse(admin, r.connect(), hello, conversation), "without a cut")
	var sizes [2]int
	g.set(func() { sizes = g.passed })
	stride := size.Pick(7, 1) // odd, so that every other cut has a second one
	if bubble.Real {
		stride = 97 // each cut takes real time
	} else if hello == "HELLO 3" {
		stride = size.Pick(29, 1) // it differs only in its replies
	} else if name == "subscriptions" {
		stride = size.Pick(3, 1) // the replies to its only writes have four bytes
	}
	for direction, bytes := range sizes {
		for at := 0; at < bytes; at += stride {
			cuts := []cut{{direction, at}}
			if at%2 == 1 {
				second := dice.IntN(2)
				cuts = append(cuts, cut{second, dice.IntN(sizes[second]/2 + 100)})
			}
			g.set(func() { g.cuts = append([]cut(nil), cuts...) })
			require.Equal(t, want, converse(admin, r.connect(), hello, conversation), "cuts %v", cuts)
			g.set(func() { g.cuts = nil })
			g.deliverLate()
			require.Equal(t, wantContents, contents(admin), "cuts %v", cuts)
		}
	}
	r.await("the end of all connections", func(s status) bool { return s.Open+s.Settling == 0 })
	s := r.proxy.status()
	require.Zero(t, s.Sessions)
	require.Zero(t, s.Buffers)
	require.Positive(t, s.Resumed)
	require.True(t, stride > 7 || s.Fetched > 0 && s.Revoked > 0, "%+v", s)
}
