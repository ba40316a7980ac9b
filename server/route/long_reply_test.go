package route

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/node"
	"diskv/tests/support/bubble"
)

// relayTo forwards a pipeline to a fakeLeader. It returns a line for each reply, with the size of a long one, and the number of open links.
func relayTo(t *testing.T, execute func(name string) string, lines ...string) (got []string, links int) {
	t.Helper()
	rt := &Router{
		node: &node.Node{}, opts: &config.Options{Replica: replica.Options{RequestTimeout: time.Minute}},
		sessions: newOnceSessions(), forwardLinks: newForwardLinks(LinkPrefix),
	}
	defer rt.forwardLinks.close()
	rt.view.Store(&View{following: true, LeaderAddr: fakeLeader(t, execute)})
	var commands []*kv.Prepared
	for _, line := range lines {
		p, _ := kv.Prepare(bytes.Fields([]byte(line)))
		commands = append(commands, &p)
	}
	relay := func(i int, reply *LongReply) {
		size := 0
		err := reply.Each(func(part []byte) bool {
			require.Less(t, len(part), wholeReply+16)
			size += len(part)
			return true
		})
		got = append(got, fmt.Sprint(i, " ", size, " ", err == nil))
		if err != nil {
			reply.Repeat()
		}
	}
	rt.ForwardInParts(commands, relay, func(i int, v resp.Value) { got = append(got, fmt.Sprint(i, " ", string(v.Str))) })
	return got, len(rt.forwardLinks.open)
}

func nulls(n int) string { return fmt.Sprintf("*%d\r\n%s", n, strings.Repeat("_\r\n", n)) }

func TestTheRepliesBehindALongWriteComeFromItsLink(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		replies := map[string]string{"LPOP": nulls(resp.DefaultMaxElems + 1), "SET": "-MISCONF x\r\n", "RPOP": resp.KeepAlive + "+late\r\n"}
		var executed atomic.Int64
		got, links := relayTo(t, func(name string) string {
			executed.Add(1)
			return replies[name]
		}, "LPOP q 2000000", "RPOP q", "LPOP q 2000000", "SET k v")
		long := fmt.Sprint(" ", len(replies["LPOP"]), " true")
		require.Equal(t, []string{"0" + long, "1 late", "2" + long, "3 MISCONF x"}, got)
		require.EqualValues(t, 4, executed.Load(), "no write is sent again")
		require.Equal(t, 1, links)
	})
}

func TestALongWriteThatBreaksOffIsAskedForAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		whole := nulls(wholeReply)
		broken := whole[:len(whole)-3] + ">0\r\n"
		for breaks, last := range map[int]string{1: " true", maxRepeats + 1: " false"} {
			pops := 0
			got, _ := relayTo(t, func(name string) string {
				if name != "LPOP" {
					return "+OK\r\n"
				}
				pops++
				if pops <= breaks {
					return broken
				}
				return whole
			}, "LPOP q 2000000", "SET k v")
			require.Len(t, got, min(breaks, maxRepeats)+2)
			require.Regexp(t, "^0 .*"+last, got[len(got)-2])
			require.Equal(t, "1 OK", got[len(got)-1])
		}
	})
}

func TestTheReplyToABlockingPopMayHaveAnyLength(t *testing.T) {
	for _, whole := range []string{nulls(2), nulls(resp.DefaultMaxElems + 1)} {
		l, b := &link{in: resp.NewReplyReader(strings.NewReader(whole), resp.ReplyOptions{})}, &Blocking{AnyLength: true}
		reply, err := l.readAnswer(b)
		require.NoError(t, err)
		require.Equal(t, whole, string(b.Encode(reply)))
	}
}

func TestLongRepliesPassInPartsAndInOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		replies := map[string]string{
			"SET": "+OK\r\n", "GET": "+small\r\n", "KEYS": resp.KeepAlive + resp.KeepAlive + "*0\r\n",
			"MGET": nulls(resp.DefaultMaxElems + 1), "SMEMBERS": resp.KeepAlive + "*2\r\n>1\r\n",
		}
		got, links := relayTo(t, func(name string) string { return replies[name] }, "SET k v", "GET k", "KEYS *", "MGET k", "GET k", "SMEMBERS k", "GET k")
		require.Equal(t, []string{"0 OK", "1 small", "2 4 true", fmt.Sprint("3 ", len(replies["MGET"]), " true"), "4 small", "5 0 false", "6 small"}, got)
		require.Equal(t, 1, links, "no link with an unread reply stays")
	})
}
