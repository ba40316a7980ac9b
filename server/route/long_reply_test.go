package route

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/atomicptr"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/node"
	"diskv/tests/bubble"
)

func TestLongRepliesPassInPartsAndInOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const elements = resp.DefaultMaxElems + 1
		replies := map[string]string{
			"SET": "+OK\r\n", "GET": "+small\r\n", "KEYS": resp.KeepAlive + resp.KeepAlive + "*0\r\n",
			"MGET": fmt.Sprintf("*%d\r\n%s", elements, strings.Repeat("_\r\n", elements)), "SMEMBERS": resp.KeepAlive + "*2\r\n>1\r\n",
		}
		rt := &Router{
			node: &node.Node{}, opts: &config.Options{Replica: replica.Options{RequestTimeout: time.Minute}},
			sessions: newOnceSessions(), forwardLinks: newForwardLinks(LinkPrefix),
		}
		defer rt.forwardLinks.close()
		atomicptr.Store(&rt.view, &View{following: true, LeaderAddr: fakeLeader(t, func(name string) string { return replies[name] })})
		var commands []*kv.Prepared
		for _, line := range []string{"SET k v", "GET k", "KEYS *", "MGET k", "GET k", "SMEMBERS k", "GET k"} {
			p, _ := kv.Prepare(bytes.Fields([]byte(line)))
			commands = append(commands, &p)
		}
		var got []string
		relay := func(i int, reply *LongReply) {
			size := 0
			err := reply.Each(func(part []byte) bool {
				require.Less(t, len(part), wholeReply+16)
				size += len(part)
				return true
			})
			got = append(got, fmt.Sprint(i, " ", size, " ", err == nil))
		}
		rt.ForwardInParts(commands, relay, func(i int, v resp.Value) { got = append(got, fmt.Sprint(i, " ", string(v.Str))) })
		require.Equal(t, []string{"0 OK", "1 small", "2 4 true", fmt.Sprint("3 ", len(replies["MGET"]), " true"), "4 small", "5 0 false", "6 small"}, got)
		require.Len(t, rt.forwardLinks.open, 1, "no link with an unread reply stays")
	})
}
