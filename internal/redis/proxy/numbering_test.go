package proxy_test

import (
	"bytes"
	"strings"
	"testing"

	"diskv/internal/redis/verdict"
)

// greetWithRuns is greet for a member of release 0.8.
func (c talk) greetWithRuns() {
	c.answer("DISKV.RELAY p-.*", string(bytes.ReplaceAll(identity("yes"), []byte("0.7"), []byte("0.8"))))
}

// seededWithRuns is seeded for such a member.
func seededWithRuns(t *testing.T, pipeline string) talk {
	t.Helper()
	return seededAfter(t, pipeline, talk.greetWithRuns)
}

func TestOneHeadNumbersARun(t *testing.T) {
	for pipeline, want := range map[string]string{
		"INCR a, INCR b":                                   "DISKV.OP ~1~1 #0 INCR a; DISKV.OP.FRESH ~1~1 #1 INCR b",
		"INCR a, GET a, INCR b, GET b":                     "DISKV.RUN ~1~1 #0 2; INCR a; GET a; DISKV.OP.FRESH ~1~1 #2 INCR b; GET b",
		"INCR a, INCR b, PING, INCR c":                     "DISKV.RUN ~1~1 #0 2; INCR a; INCR b; PING; DISKV.OP.FRESH ~1~1 #3 INCR c",
		"INCR a, PUBLISH c m, INCR b, INCR c":              "DISKV.RUN ~1~1 #0 3; INCR a; PUBLISH c m; INCR b; DISKV.OP.FRESH ~1~1 #3 INCR c",
		"MULTI, INCR a, EXEC, MULTI, INCR b, EXEC, INCR c": "MULTI; INCR a; DISKV.RUN ~1~1 #0 4; EXEC; MULTI; INCR b; EXEC; DISKV.OP.FRESH ~1~1 #4 INCR c",
		"INCR a, INCR a, LPOP q, INCR b, INCR b, INCR b": "DISKV.RUN ~1~1 #0 2; INCR a; INCR a; DISKV.OP ~1~2 1 LPOP q; " +
			"DISKV.RUN ~1~3 #0 2; INCR b; INCR b; DISKV.OP.FRESH ~1~3 #2 INCR b",
	} {
		seededWithRuns(t, pipeline).answer(strings.ReplaceAll(want, "#", first))
	}
}

func TestARunEndsWithThePlacesOfItsSession(t *testing.T) {
	c := seededWithRuns(t, "INCR a"+strings.Repeat(", PING", 998)+", INCR b, INCR c, INCR d, INCR e")
	c.answer("DISKV.RUN ~1~1 " + first + "0 1000; INCR a(; PING)+; INCR b; DISKV.RUN ~1~2 " + first + "0 2; INCR c; INCR d; DISKV.OP.FRESH ~1~2 " + first + "2 INCR e")
}

func TestARunIsRevokedByTheNumbersOfItsOperations(t *testing.T) {
	c := seededWithRuns(t, "GET a, INCR a, PING, GET a, INCR a, INCR b")
	c.answer("DISKV.RUN ~1~1 " + first + "0 5; DISKV.RESUME GET a; INCR a; PING; GET a; INCR a; DISKV.OP.FRESH ~1~1 " + first + "5 INCR b")
	c.cut()
	c.greetWithRuns()
	var revocations []string
	for _, place := range "54310" {
		revocations = append(revocations, "DISKV.OP ~1~1 "+first+string(place)+" DISKV.REVOKE")
	}
	c.answer(strings.Join(revocations, "; "), ":0", "$4\r\n:2\r\n\r\n", "$7\r\n$1\r\n1\r\n\r\n", "$4\r\n:1\r\n\r\n", "$7\r\n$1\r\n0\r\n\r\n")
	c.answer("PING; DISKV.RESUME DISKV.OP.FRESH ~1~2 1 INCR b", "+PONG", ":1")
	c.hears(`\$1 0 :1 \+PONG \$1 1 :2 :1`)
}

func TestTheFirstReadsGetNumbersOnlyBesideOthers(t *testing.T) {
	for pipeline, want := range map[string]string{
		"GET a, INCR a":                                         "GET a",
		"GET a, INCR a, GET a":                                  "GET a",
		"DBSIZE, INCR a, GET a, INCR a":                         "DBSIZE",
		strings.Repeat("GET a, ", 49) + "INCR a, GET a, INCR a": "(GET a;? ?){49}",
		strings.Repeat("GET a, ", 48) + "INCR a, GET a, INCR a": "DISKV.SESSION",
	} {
		s := newScript(t)
		c := talk{s.Open(), s}
		c.say(strings.Split(pipeline, ", ")...)
		c.greetWithRuns()
		c.answer(want)
	}
}

func TestALongFirstReadRunsAsAQuery(t *testing.T) {
	const pipeline = "GET a, INCR a, GET b, INCR b"
	c := seededWithRuns(t, pipeline)
	long := "-" + verdict.LongRead
	c.answer("DISKV.RUN .*", long, long, long, long)
	c.answer("DISKV.RESUME GET a", ":0")
	c.answer("DISKV.RUN [^;]*; INCR a; GET b; [^;]* INCR b", ":1", ":0", ":1")
	c.say(strings.Split(pipeline, ", ")...)
	c.answer("GET a")
}

func TestTheFirstReadsOfAWatcherGetNoNumbers(t *testing.T) {
	c := seededWithRuns(t, "INCR a, WATCH a")
	c.answer(".*", ":1", "+OK")
	c.say("GET a", "INCR b", "GET b", "INCR b")
	c.answer("GET a")
}
