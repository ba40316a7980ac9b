package proxy_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/verdict"
)

// first and second begin the numbers of the first two rounds of a shared session.
const first, second = "100000000000", "100000000100"

func (s *script) requireReceipts(want string) {
	s.tb.Helper()
	m, _ := s.TakeReceipts()
	require.Equal(s.tb, want, s.show(m.Args))
}

func TestARoundSharesASession(t *testing.T) {
	c := seeded(t, "INCR a, INCR b")
	c.answer("DISKV.RESUME DISKV.OP ~1~1 "+first+"0 INCR a; DISKV.OP.FRESH ~1~1 "+first+"1 INCR b", ":1", ":1")
	c.say("INCR a", "GET a", "INCR a", "INCR a")
	c.answer("DISKV.OP ~1~1 "+second+"0 INCR a; DISKV.OP ~1~1 "+second+"1 GET a; DISKV.OP ~1~1 "+second+"2 INCR a; DISKV.OP.FRESH ~1~1 "+second+"3 INCR a", ":2")
	c.cut()
	c.greet()
	c.answer("DISKV.OP ~1~1 "+second+"3 DISKV.REVOKE; DISKV.OP ~1~1 "+second+"2 DISKV.REVOKE; DISKV.OP ~1~1 "+second+"1 DISKV.REVOKE",
		":0", "$4\r\n:3\r\n\r\n", "$7\r\n$1\r\n2\r\n\r\n")
	c.answer("DISKV.RESUME DISKV.OP.FRESH ~1~2 1 INCR a", ":4")
	c.hears(`:1 :1 :2 \$1 2 :3 :4`)
	require.Zero(t, c.s.Status().Sessions)
}

func TestASharedSessionWaitsForItsLastReply(t *testing.T) {
	c := seeded(t, "INCR a, INCR a")
	c.answer(".* ~1~1 .*", "+"+strings.Repeat("v", 5000))
	c.s.pass(16 * time.Second)
	c.s.requireReceipts("DISKV.RELAY RENEW ~1~1:" + first + "1")
	c.s.requireReceipts("")

	other := talk{c.s.Open(), c.s}
	other.say("INCR b", "INCR b")
	other.greet()
	other.answer("[^;]* ~1~2 [^;]*; [^;]* ~1~2 [^;]*")

	c.answer("", ":2")
	c.s.requireReceipts("DISKV.RELAY ACK ~1~1:" + first + "1")
}

func TestAPopPartsTheSessionsOfARound(t *testing.T) {
	c := seeded(t, "INCR a, INCR a, LPOP q, INCR a, INCR a")
	c.answer("DISKV.RESUME DISKV.OP ~1~1 " + first + "0 INCR a; DISKV.OP ~1~1 " + first + "1 INCR a; DISKV.OP ~1~2 1 LPOP q; " +
		"DISKV.OP ~1~3 " + first + "0 INCR a; DISKV.OP.FRESH ~1~3 " + first + "1 INCR a")
}

func TestARoundWithoutSpaceFallsBackToSingleSessions(t *testing.T) {
	c := seeded(t, "INCR a, INCR b")
	c.answer(".* ~1~1 .*", "-"+verdict.CannotHold)
	c.greet()
	c.answer(".*REVOKE", ":0", ":0")
	c.answer("DISKV.RESUME DISKV.OP ~1~2 1 INCR a; DISKV.OP.FRESH ~1~3 1 INCR b", ":1", ":1")
	c.hears(":1 :1")
}

func TestOnlyALongRoundOfSmallRepliesGetsAReceipt(t *testing.T) {
	for writes, want := range map[int]string{16: "", 17: "DISKV.RELAY ACK ~1~1:1000000000016"} {
		c := seeded(t, "INCR a"+strings.Repeat(", INCR a", writes-1))
		c.answer(".*", strings.Repeat(":1\r\n", writes))
		c.s.pass(2 * time.Second)
		c.s.requireReceipts(want)
	}
}

func TestTheReceiptOfAStoppingProxyMayOvertakeItsRevocations(t *testing.T) {
	c := seeded(t, "INCR a, INCR a, LPOP q")
	c.answer(".*LPOP q")
	c.s.Abort()
	c.greet()
	c.answer("[^;]*REFUND; [^;]*REVOKE; [^;]*REVOKE", ":1", "-STALESEQ forgotten")
	require.False(t, c.Finished(), "it awaits the last revocation")
	c.answer("", "-STALESEQ forgotten")
	require.True(t, c.Finished())
}
