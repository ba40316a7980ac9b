package proxy_test

import (
	"strings"
	"testing"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/verdict"
)

const (
	longRead = "-" + verdict.LongRead
	unread   = "-ERR this command was not executed, because an earlier read of its pipeline has failed[^:]*: send both again"
)

// seeded returns a connection that has sent a pipeline with a write at its head.
func seeded(t *testing.T, pipeline string) talk {
	t.Helper()
	return seededAfter(t, pipeline, talk.greet)
}

// seededAfter is seeded with another greeting.
func seededAfter(t *testing.T, pipeline string, greet func(talk)) talk {
	t.Helper()
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say(strings.Split(pipeline, ", ")...)
	greet(c)
	c.seed("1")
	return c
}

func TestALongReadBeginsTheNextRoundOnTheSameLink(t *testing.T) {
	c := seeded(t, "INCR a, GET k, PUBLISH c m, MULTI, INCR k, EXEC")
	c.answer("DISKV.OP ~1~1 "+first+"0 INCR a; DISKV.OP ~1~1 "+first+"1 GET k; PUBLISH c m; MULTI; INCR k; DISKV.OP.FRESH ~1~1 "+first+"2 EXEC",
		":1", longRead, longRead, "+OK", "+QUEUED", longRead)
	c.answer("DISKV.RESUME GET k; PUBLISH c m; MULTI; INCR k", "$1\r\nv", ":2", "+OK", "+QUEUED")
	c.answer("DISKV.OP.FRESH ~1~2 1 EXEC", "*1\r\n:3")
	c.hears(`:1 \$1 v :2 \+OK \+QUEUED \*1 :3`)
}

func TestARoundBehindALongReadIsShort(t *testing.T) {
	c := seeded(t, "INCR a"+strings.Repeat(", GET k, INCR k", 20))
	c.answer("(DISKV.OP[^;]*;? ?){41}", ":1", strings.Repeat(longRead+"\r\n", 40))
	c.answer("DISKV.RESUME GET k", "$1\r\nv")
	c.answer("(DISKV.OP[^;]*; ){19}GET k")
}

func TestALongReadBeforeASettingNeedsANewLink(t *testing.T) {
	c := seeded(t, "INCR a, GET k, INCR k, PUBLISH c m, SELECT 1")
	c.answer(".*; SELECT 1", ":1", longRead)
	c.greet()
	c.answer("DISKV.OP ~1~1 "+first+"2 DISKV.REVOKE; DISKV.OP ~1~1 "+first+"1 DISKV.REVOKE", ":0", ":0")
	c.answer("GET k", "$1\r\nv")
	c.answer("DISKV.OP.FRESH ~1~2 1 INCR k; PUBLISH c m; SELECT 1", ":2", ":5", "+OK")
	c.hears(`:1 \$1 v :2 :5 \+OK`)
}

// watching returns a connection that watches a key, and has then sent a pipeline with a write at its head.
func watching(t *testing.T, pipeline string) talk {
	t.Helper()
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say(strings.Split("WATCH w, "+pipeline, ", ")...)
	c.greet()
	c.answer("WATCH w", "+OK")
	c.seed("1")
	return c
}

func TestAWatchedTransactionIsNeverSentBack(t *testing.T) {
	c := watching(t, "INCR a, MULTI, GET k, LPOP l, EXEC")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR a", "-"+verdict.OutOfMemory)
	c.answer("MULTI; GET k; LPOP l; DISKV.OP.FRESH ~1~1 2 EXEC", "+OK", "+QUEUED", "+QUEUED", "*2\r\n:1\r\n:2")
	c.hears(`\+OK -OOM .* \+OK \+QUEUED \+QUEUED \*2 :1 :2`)
}

func TestAWatchOutlastsACommandThatIsSentBack(t *testing.T) {
	for _, rest := range []string{"MULTI, EXEC", "MULTI, DISCARD", "UNWATCH", "WATCH v", "SELECT 1", "INFO"} {
		t.Run(rest, func(t *testing.T) {
			c := watching(t, "INCR a, PING, INCR b, "+rest)
			link, _ := c.Link()
			c.answer("DISKV.OP ~1~1 "+first+"0 INCR a; PING; DISKV.OP.FRESH ~1~1 "+first+"1 INCR b", "-"+verdict.OutOfMemory, "+PONG", longRead)
			c.answer("DISKV.RESUME DISKV.OP.FRESH ~1~2 1 INCR b", ":1")
			c.answer(strings.ReplaceAll(rest, ",", ";"))
			if now, _ := c.Link(); now != link {
				t.Fatal("the watch has ended with its link")
			}
		})
	}
}

func TestOnlyAWatchedTransactionBeginsARound(t *testing.T) {
	c := watching(t, "INCR a, GET k, INCR b, MULTI, INCR c, EXEC, MULTI, INCR d, EXEC")
	c.answer("DISKV.OP [^;]* INCR a; DISKV.OP [^;]* GET k; DISKV.OP.FRESH [^;]* INCR b", ":1", ":2", ":3")
	c.answer("MULTI; INCR c; DISKV.OP [^;]* EXEC; MULTI; INCR d; DISKV.OP.FRESH [^;]* EXEC")
}

func TestAWriteThatRunsBehindALongReadIsSettled(t *testing.T) {
	c := seeded(t, "INCR a, GET k, INCR b")
	c.answer(".*INCR b", ":1", longRead, "-UNKNOWNRESULT open")
	c.greet()
	c.answer("DISKV.OP ~1~1 " + first + "2 DISKV.REVOKE; DISKV.OP ~1~1 " + first + "1 DISKV.REVOKE")
}

func TestNoLaterRoundChangesTheKeyOfAFailedRead(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("GET k", "MULTI", "INCR k", "EXEC", "INCR k", "INCR other", "INCR k", "BLPOP k 0", "EVAL s 0", "MULTI", "INCR other", "EXEC")
	c.greet()
	c.answer("GET k; MULTI; INCR k", "-IOERR damaged", "+OK", "+QUEUED")
	c.answer("DISKV.ABORT; EXEC", "-ERR unknown command", "-EXECABORT previous errors")
	c.seed("1")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR other", ":1")
	c.answer("MULTI; INCR other", "+OK", "+QUEUED")
	c.answer("DISKV.OP.FRESH ~1~1 2 EXEC", "*1\r\n:2")
	c.hears(`-IOERR damaged \+OK \+QUEUED ` + unread + " " + unread + " :1( " + unread + `){3} \+OK \+QUEUED \*1 :2`)

	c.say("INCR k")
	c.answer("DISKV.OP.FRESH ~1~1 3 INCR k")
}

func TestTheRuleCoversAPipelineThatIsStillArriving(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.Receive([]byte("GET k\r\nINC"))
	c.greet()
	c.answer("GET k", "-OOM too large")
	c.say("R k")
	c.hears("-OOM too large " + unread)

	c.say("GET k", "INCR k")
	c.answer("GET k", "-WRONGTYPE as in Redis")
	c.seed("1")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k")
}

func TestAReadThatAFailoverHasLostStopsTheWritesThatRunAgain(t *testing.T) {
	c := seeded(t, "INCR a, GET k, INCR b, INCR k")
	c.answer(".*INCR k", ":1")
	c.cut()
	c.greet()
	c.answer("(DISKV.OP ~1~1 "+first+". DISKV.REVOKE;? ?){3}", ":0", "$4\r\n:1\r\n\r\n", "-REPLYNOTKEPT gone")
	c.answer("")
	c.hears(":1 -REPLYNOTKEPT .* :1 " + unread)
}

func TestTheRepetitionOfARevokedReadDecidesAboutTheLaterWrites(t *testing.T) {
	// repeating returns a connection whose member has refused the GET, run the next write, and failed.
	repeating := func(t *testing.T) talk {
		t.Helper()
		c := seeded(t, "INCR a, GET k, INCR b, INCR k, EVAL s 0")
		c.answer(".*EVAL s 0", ":1")
		c.cut()
		c.greet()
		c.answer("(DISKV.OP ~1~1 "+first+". DISKV.REVOKE;? ?){4}", ":0", ":0", "$4\r\n:2\r\n\r\n", ":0")
		return c
	}
	const read = "DISKV.OP ~1~1 " + first + "1 GET k"

	t.Run("an error of Redis", func(t *testing.T) {
		c := repeating(t)
		c.answer(read, "-NOPERM denied")
		c.answer(`DISKV.OP ~1~. \d+ INCR k; DISKV.OP.FRESH ~1~. \d+ EVAL s 0`, ":3", ":4")
		c.hears(":1 -NOPERM denied :2 :3 :4")
	})
	for name, reply := range map[string]string{"no refusal": relay.Revoked, "a refusal that loses it": "-IOERR damaged"} {
		t.Run(name, func(t *testing.T) {
			c := repeating(t)
			c.answer(read, reply)
			c.answer("")
			c.hears(":1 -(" + verdict.Overtaken + "|IOERR damaged) :2 " + unread + " " + unread)
		})
	}
	t.Run("a second failure", func(t *testing.T) {
		c := repeating(t)
		c.answer(read)
		c.cut()
		c.greet()
		c.answer(read, relay.Revoked)
		c.answer("")
		c.hears(":1 -" + verdict.Overtaken + " :2 " + unread + " " + unread)
	})
}

func TestTheHeldReplyOfAReadIsAcknowledged(t *testing.T) {
	c := seeded(t, "INCR a, GET k, INCR k")
	c.answer(".*INCR k", ":1", "$5000\r\n"+strings.Repeat("v", 5000), ":2")
	receipts, due := c.s.TakeReceipts()
	if !due || c.s.show(receipts.Args) != "DISKV.RELAY ACK ~1~1:"+first+"2" {
		t.Fatalf("the proxy sends %q", receipts.Args)
	}
}

func TestAWriteThatMayHaveRunBehindAFailedReadIsNotCalledUnexecuted(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("INCR a", "GET k", "INCR k")
	c.greet()
	c.answer("DISKV.SESSION", "-NOPERM") // so the writes get no numbers
	c.answer("INCR a; GET k; INCR k", ":1", "-OOM too large")
	c.cut()
	c.hears(":1 -OOM too large -UNKNOWNRESULT .*")
}
