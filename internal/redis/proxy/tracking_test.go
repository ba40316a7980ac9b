package proxy_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const dropCache = `>2 \$10 invalidate _`

// tracking returns a connection that has turned tracking on with some options.
func tracking(t *testing.T, version, options string) talk {
	t.Helper()
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("HELLO "+version, "CLIENT TRACKING ON"+options)
	c.greet()
	c.answer("HELLO "+version, "+OK")
	c.answer("CLIENT TRACKING ON"+options, "+OK")
	c.hears(`\+OK \+OK`)
	return c
}

func TestAKeptReplyEmptiesTheCacheOfItsClient(t *testing.T) {
	c := tracking(t, "3", " OPTIN")
	c.say("INCR k")
	c.seed("1")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k")
	c.cut()
	c.hears(dropCache)
	c.greet()
	c.answer("HELLO 3 SETNAME ; CLIENT TRACKING ON OPTIN", "+OK", "+OK")
	c.answer("DISKV.OP ~1~1 1 DISKV.REVOKE", "$4\r\n:1\r\n\r\n")
	c.hears(":1 " + dropCache)
	for _, want := range []string{`_ >2 \$10 invalidate \*1 \$1 k ` + dropCache, "_"} { // the first may have been parted from its CLIENT CACHING
		c.say("GET k")
		c.answer("GET k", "_")
		c.hears(want)
	}
}

func TestASilentMemberEmptiesTheCacheOnce(t *testing.T) {
	c := tracking(t, "3", "")
	c.s.setAll("silent")
	c.s.pass(2 * time.Second)
	c.hears(dropCache)
}

func TestTrackingThatCannotMoveClosesButReturnsItsJob(t *testing.T) {
	for _, mode := range [][2]string{{"3", " BCAST"}, {"3", " REDIRECT 7"}, {"2", ""}} {
		c := tracking(t, mode[0], mode[1])
		c.say("BLPOP q 0")
		c.seed("1")
		c.answer("DISKV.WAIT 600000 0 DISKV.OP ~1~1 1 BLPOP q 0")
		c.cut()
		require.True(t, c.Closed(), mode)
		c.greet()
		c.answer("DISKV.OP ~1~1 1 DISKV.REVOKE REFUND", ":1")
		require.EqualValues(t, 1, c.s.Status().Refunds, mode)
	}
}

func TestAnEmptiedCacheAlsoLosesTheKeysOfUnansweredReads(t *testing.T) {
	const dropsK, dropsLate = `>2 \$10 invalidate \*1 \$1 k`, `>2 \$10 invalidate \*1 \$4 late`
	c := tracking(t, "3", "")
	c.say("GET k")
	c.answer("GET k")
	c.cut()
	c.hears(dropsK + " " + dropCache)
	c.greet()
	c.answer("HELLO 3 SETNAME ; CLIENT TRACKING ON", "+OK", "+OK")
	c.answer("GET k", "_", ">2\r\n$10\r\ninvalidate\r\n*1\r\n$4\r\nlate")
	c.hears("_ " + dropCache + " " + dropsLate)
	c.s.pass(300 * time.Millisecond)
	c.hears(dropsK + " " + dropsLate)
	c.s.pass(2 * time.Second)
	c.hears("")
}
