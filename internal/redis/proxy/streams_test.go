package proxy_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/relay"
)

// scarce is the memory of the proxies of these tests.
const scarce = 4 << 20

func scarceScript(t *testing.T) *script {
	t.Helper()
	s := newScript(t)
	s.Proxy = proxy.New(proxy.Options{Members: []string{"a", "b", "c"}, Catalog: catalog{}, Name: "p", MaxBuffers: scarce})
	s.pass(proxy.ProbeInterval)
	return s
}

// asks returns a connection whose commands are under way.
func (s *script) asks(lines ...string) talk {
	c := talk{s.Open(), s}
	c.say(lines...)
	c.greet()
	c.answer(".+")
	return c
}

func bulk(size int) string {
	return "$" + strconv.Itoa(size) + "\r\n" + strings.Repeat("x", size) + "\r\n"
}

// gets passes bytes from the member.
func (c talk) gets(data string) {
	number, _ := c.Link()
	c.ReceiveLink(number, []byte(data))
}

// carries passes bytes from the member as a driver does, to a client that reads only when the proxy waits for it.
// It returns the output, and the most memory that the proxy has had.
func (c talk) carries(data string) (output string, most int64) {
	const packet = 4099
	var all strings.Builder
	for ; len(data) > 0; data = data[min(packet, len(data)):] {
		if !c.AdmitReplies() {
			all.WriteString(c.reads())
			require.True(c.s.tb, c.AdmitReplies())
		}
		c.gets(data[:min(packet, len(data))])
		most = max(most, c.s.Status().Buffers)
	}
	return all.String() + c.reads(), most
}

func TestAReplyOfAnySizePassesInLittleMemory(t *testing.T) {
	const many = scarce / 8
	for name, reply := range map[string]string{
		"a string":    bulk(2 * scarce),
		"an array":    "*" + strconv.Itoa(many) + "\r\n" + strings.Repeat(bulk(10), many),
		"a map":       "|1\r\n+a\r\n_\r\n%" + strconv.Itoa(many) + "\r\n" + strings.Repeat("$-1\r\n~2\r\n,1.5\r\n*0\r\n", many),
		"a long line": "+" + strings.Repeat("x", 2*scarce) + "\r\n",
		"an error":    "-ERR " + strings.Repeat("x", 2*scarce) + "\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			c := scarceScript(t).asks("GET a", "GET b", "GET c", "GET d")
			replies := ":1\r\n" + reply + reply + ":2\r\n"
			output, most := c.carries(replies)
			require.True(t, output == replies) //nolint:testifylint // a diff would take minutes
			require.Less(t, most, int64(scarce/2))
			c.say("GET e")
			c.answer("GET e", ":3")
			c.hears(":3")
		})
	}
}

func TestRepliesAreStreamedWhileTheyFillTheMemoryTogether(t *testing.T) {
	s, reply := scarceScript(t), bulk(scarce/5)
	var streams int
	for range 10 {
		c := s.asks("GET k")
		c.gets(reply[:len(reply)-2])
		c.gets("\r")
		streams += min(len(c.reads()), 1)
	}
	require.Equal(t, 6, streams)
	require.Less(t, s.Status().Buffers, int64(scarce))
}

func TestOnlyAFailureInAStreamEndsTheConnection(t *testing.T) {
	s := scarceScript(t)
	kept := s.asks("GET k")
	kept.gets(bulk(scarce / 5)[:scarce/10])
	kept.cut()
	kept.greet()
	kept.answer("GET k", ":1")
	kept.hears(":1")

	streamed := s.asks("GET k", "GET later")
	streamed.gets(bulk(scarce)[:12])
	streamed.cut()
	streamed.hears(`\$4194304 xx`)
	require.True(t, streamed.Finished())
}

func TestAStreamStaysAtAMemberThatIsDrained(t *testing.T) {
	s, reply := scarceScript(t), bulk(scarce)
	c := s.asks("GET k")
	c.gets(reply[:100])
	s.states["a"] = "drained"
	s.pass(3 * time.Second)
	output, _ := c.carries(reply[100:])
	require.Len(t, output, len(reply))
	_, address := c.Link()
	require.NotEqual(t, "a", address)
	require.False(t, c.Closed())
}

func TestTheReplyToAWriteIsKeptIfTheGroupCanHoldIt(t *testing.T) {
	for size, want := range map[int]string{relay.MaxHeldReply / 2: "", 2 * relay.MaxHeldReply: `\$\d+`} {
		c := scarceScript(t).asks("EVAL script 0")
		c.gets("$32\r\n" + strings.Repeat("0", 32) + "\r\n")
		c.answer("DISKV.OP.FRESH .* EVAL script 0", "$"+strconv.Itoa(size))
		c.hears(want)
	}
}

func TestAStreamedTransactionKeepsItsSettings(t *testing.T) {
	c := scarceScript(t).asks("MULTI", "GET k", "SELECT 1", "GET k", "SELECT 99", "EXEC")
	c.carries("+OK\r\n" + strings.Repeat("+QUEUED\r\n", 4) + "*4\r\n*2\r\n-ERR inner\r\n" + bulk(scarce) + "+OK\r\n*1\r\n:1\r\n-ERR no such database\r\n")
	c.cut()
	c.greet()
	c.answer("SELECT 1")
}

func TestNoInvalidationSplitsAStream(t *testing.T) {
	c, reply := tracking(t, "3", ""), bulk(proxy.DefaultMaxBuffers/3)
	c.say("DBSIZE")
	c.answer("DBSIZE")
	c.gets(reply[:100])
	c.s.setAll("silent")
	c.s.pass(2 * time.Second)
	require.Equal(t, reply[:100], c.reads())
	output, _ := c.carries(reply[100:])
	require.Regexp(t, "^xx\r\n>2\r\n.*\r\ninvalidate", output[len(reply)-104:])
}

func TestTheProxyReadsNothingForAClientThatHasLeft(t *testing.T) {
	for pipeline, finished := range map[string]bool{
		"GET a":              true,
		"GET a, GET b, PING": true,
		"GET a, INCR k":      false,
		"GET a, PUBLISH c m": false,
	} {
		for _, begun := range []string{"", bulk(scarce)[:100]} {
			c := scarceScript(t).asks(strings.Split(pipeline, ", ")...)
			c.gets(begun)
			c.Gone()
			require.Equal(t, finished, c.Finished(), pipeline)
		}
	}
}

func TestTheTransactionOfAClientThatHasLeftRuns(t *testing.T) {
	c := working(t)
	c.say("MULTI", "INCR k")
	c.answer("MULTI; INCR k")
	c.say("EXEC")
	c.Gone()
	c.answer("", "+OK", "+QUEUED")
	c.answer("DISKV.OP.FRESH .* EXEC")
}
