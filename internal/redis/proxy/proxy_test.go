package proxy_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

func TestARoundIsRevokedFromItsEnd(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("DBSIZE", "INCR k", "GET k", "INCR k", "GET k", "INCR k", "DBSIZE", "INCR k")
	c.greet()
	c.answer("DBSIZE", ":0")
	c.seed("1")
	op := "DISKV.OP ~1~1 " + first
	c.answer(op+"0 INCR k; "+op+"1 GET k; "+op+"2 INCR k; "+op+"3 GET k; DISKV.OP.FRESH ~1~1 "+first+"4 INCR k; DBSIZE", ":1")
	c.cut()
	c.greet()
	c.answer(op+"4 DISKV.REVOKE; "+op+"3 DISKV.REVOKE; "+op+"2 DISKV.REVOKE; "+op+"1 DISKV.REVOKE", ":0", "$7\r\n$1\r\n2\r\n\r\n")
	c.cut()
	c.greet()
	c.answer(op+"2 DISKV.REVOKE; "+op+"1 DISKV.REVOKE", "$4\r\n:2\r\n\r\n", "$7\r\n$1\r\n1\r\n\r\n")
	c.answer("GET k", "$1\r\n2")
	c.answer("DISKV.OP.FRESH ~1~2 1 INCR k; DBSIZE", ":3", ":1")
	c.hears(`:0 :1 \$1 1 :2 \$1 2 :3 :1`)
}

func TestAnEndlessWaitOutlivesItsSessions(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("BLPOP q 0")
	c.greet()
	c.seed("1")
	c.answer("DISKV.WAIT 600000 0 DISKV.OP ~1~1 1 BLPOP q 0", ">2\r\n:77\r\n$0\r\n\r\n")
	for _, next := range []string{"~1~1 2", "~2~2 1"} {
		s.pass(10*time.Minute + time.Second)
		c.answer("", "*-1")
		if next == "~2~2 1" {
			c.seed("2")
		}
		c.answer("DISKV.WAIT 600000 77 DISKV.OP " + next + " BLPOP q 0")
	}
	c.hears("")
	c.InputEnded()
	c.greet()
	c.answer("DISKV.OP ~2~2 1 DISKV.REVOKE REFUND", ":0")
	require.True(t, c.Finished())
}

func TestAForgottenSessionIsNeverRepeated(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("INCR k")
	c.greet()
	c.seed("1")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k", "-SESSIONEXPIRED gone")
	c.greet()
	c.answer("DISKV.OP ~1~1 1 DISKV.REVOKE", "-SESSIONEXPIRED gone")
	c.hears("-UNKNOWNRESULT .*SESSIONEXPIRED gone")
	require.True(t, c.Finished())

	c = talk{s.Open(), s}
	c.say("INCR k")
	c.greet()
	c.seed("2")
	c.answer("DISKV.OP.FRESH ~2~2 1 INCR k")
}

func TestARevocationOutlastsAFullDisk(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("INCR k")
	c.greet()
	c.seed("1")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k")
	c.cut()
	for _, reply := range []string{"-MISCONF the disk is full", "$4\r\n:1\r\n\r\n"} {
		c.greet()
		c.answer("DISKV.OP ~1~1 1 DISKV.REVOKE", reply)
		s.pass(proxy.ProbeInterval)
	}
	c.hears(":1")
}

// receipts requires the next message with receipts, and answers it.
func (s *script) receipts(want string) {
	s.tb.Helper()
	m, _ := s.TakeReceipts()
	require.Equal(s.tb, want, s.show(m.Args))
	s.Receipted(m, resp.Value{Kind: resp.KindInt})
}

func TestOnlyDeliveredRepliesAreAcknowledged(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("INCR k")
	c.greet()
	c.seed("1")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k", "+"+strings.Repeat("x", 100))
	s.receipts("")
	c.say("INCR k")
	c.answer("DISKV.OP.FRESH ~1~1 2 INCR k", "+"+strings.Repeat("x", 10_000))
	c.say("INCR k")
	c.answer("DISKV.OP.FRESH ~1~1 3 INCR k")
	s.receipts("DISKV.RELAY ACK ~1~1:2")
	s.receipts("")
	s.pass(time.Second)
	_, lost := s.TakeReceipts()
	require.True(t, lost, "the member may have been behind")
	s.pass(time.Second)
	s.receipts("DISKV.RELAY ACK ~1~1:2")
	require.Zero(t, s.Status().Receipts)
}

func TestAnAwaitedReplyIsRenewed(t *testing.T) {
	s := newScript(t)
	c, worker := talk{s.Open(), s}, talk{s.Open(), s}
	c.say("INCR k")
	c.greet()
	c.seed("1")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k")
	worker.say("BLPOP q 0")
	worker.greet()
	s.pass(10 * time.Second)
	s.receipts("")
	s.pass(time.Minute)
	s.receipts("DISKV.RELAY RENEW ~1~1:1")
	require.Zero(t, s.Status().Receipts)
}

func TestAWriteWithoutSpaceForItsReplyIsKnownNotToHaveRun(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("INCR k")
	c.greet()
	c.seed("1")
	for start := s.now; !c.Closed() && s.Status().Refused == 0; {
		require.Less(t, s.now-start, proxy.DefaultPatience+time.Second)
		c.answer("DISKV.OP.FRESH .* INCR k", "-"+verdict.CannotHold)
		s.pass(time.Second)
		c.greet()
		c.answer("DISKV.OP .* DISKV.REVOKE", ":0")
	}
	c.hears("-TRYAGAIN the command was not executed: for 30s the group has had no space.*")
}

func TestAWriteWithoutSpaceHasIdleSessionsAcknowledgedAgain(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("INCR a", "INCR b")
	c.greet()
	c.seed("1")
	c.answer(".* ~1~1 "+first+"0 INCR a; .* ~1~1 "+first+"1 INCR b", "+"+strings.Repeat("x", 100), ":1")
	s.pass(2 * time.Second)
	s.receipts("DISKV.RELAY ACK ~1~1:" + first + "1")
	require.Zero(t, s.Status().Receipts)

	c.say("INCR c")
	c.answer("DISKV.OP.FRESH ~1~2 1 INCR c", "-"+verdict.CannotHold)
	s.pass(time.Second)
	c.greet()
	c.answer("DISKV.OP .* DISKV.REVOKE", ":0")
	s.receipts("DISKV.RELAY ACK ~1~1:" + first + "1")
}

func TestAProxyLeavesALowDiskForAMemberWithSpace(t *testing.T) {
	s := newScript(t)
	s.disks = map[string]string{"a": "low"}
	s.pass(proxy.ProbeInterval)
	s.disks = map[string]string{"a": "low", "b": "low", "c": "low"}
	s.pass(2 * time.Second)
	require.Equal(t, "a", s.Members().Current(), "they share a disk")

	s.disks["c"] = "ok"
	s.states["c"] = "no"
	s.pass(2 * time.Second)
	require.Equal(t, "a", s.Members().Current())
	s.states["c"] = "yes"
	s.pass(time.Second)
	require.Equal(t, "c", s.Members().Current())
	moves := s.Members().Moves
	s.pass(time.Minute)
	require.Equal(t, moves, s.Members().Moves)

	s.disks["a"] = "ok"
	s.pass(20 * time.Second)
	require.Equal(t, "c", s.Members().Current(), "the disk may soon be low again")
	s.pass(20 * time.Second)
	require.Equal(t, "a", s.Members().Current())
}

func TestOnALowDiskNoReadGoesThroughTheLog(t *testing.T) {
	s := newScript(t)
	s.disks = map[string]string{"a": "low", "b": "low", "c": "low"}
	s.pass(proxy.ProbeInterval)
	c := talk{s.Open(), s}
	c.say("INCR k", "INCR k", "GET k", "EVAL a", "EVAL b", "INCR k")
	c.greet()
	c.seed("1")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k", ":1")
	c.answer("DISKV.OP.FRESH ~1~. . INCR k", ":2")
	c.answer("GET k", ":2")
	c.answer("DISKV.OP.FRESH ~1~. . EVAL a", ":2")
	c.answer("DISKV.OP.FRESH ~1~. . EVAL b", ":2")
}

func TestAfterARefusalForMemoryNoReadGoesThroughTheLog(t *testing.T) {
	const full = "-OOM command not allowed when used memory > 'maxmemory'."
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("INCR k")
	c.greet()
	c.seed("1")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k", full)
	c.say("INCR k", "GET k", "INCR k", "GET k", "INCR k", "GET k", "INCR k")
	c.answer("DISKV.OP.FRESH ~1~. . INCR k; GET k", full, ":0")
	c.answer("DISKV.OP.FRESH ~1~. . INCR k; GET k", ":1", ":1")
	c.answer(`DISKV.OP ~1~. \d+ INCR k; DISKV.OP ~1~. \d+ GET k; DISKV.OP.FRESH ~1~. \d+ INCR k`, ":2", ":2", ":3")
}

func TestAMemberThatAlwaysRefusesEndsThePatience(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("GET k")
	for start := s.now; !c.Finished(); {
		require.Less(t, s.now-start, proxy.DefaultPatience+2*time.Second)
		if _, address := c.Link(); address != "" {
			c.greet()
			c.answer("GET k", "-TRYAGAIN too many requests")
		}
		s.pass(proxy.ProbeInterval)
		if s.now-start > proxy.DefaultPatience+time.Second {
			c.hears("-CLUSTERDOWN .*too many requests.*")
		}
	}

	c = talk{s.Open(), s}
	c.say("GET k")
	c.greet()
	s.pass(2 * proxy.DefaultPatience)
	c.answer("GET k", "$-1")
	c.hears(`\$-1`) // a sound member may take any time
}

func TestAnUnknownCommandIsRepeatedUnlessItsMemberIsNewer(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("NEW")
	c.greet()
	c.answer("NEW")
	c.cut()
	c.answer("DISKV.RELAY p-1", string(resp.AppendStrings(resp.AppendArray(nil, 6), "cluster_id", "1", "feature_level", "0.8", "supported_level", "99.0")))
	c.answer("NEW")
	c.cut()
	c.hears("-UNKNOWNRESULT .*")
}

func TestAPinnedConnectionGetsOnlyWholeReplies(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("MULTI", "HELLO 2", "EXEC")
	c.greet()
	c.answer("MULTI; HELLO 2", "+OK", "+QUEUED")
	c.answer("EXEC", "*1", "*14")
	c.cut()
	c.hears(`\+OK \+QUEUED`)
	require.True(t, c.Finished())

	c = talk{s.Open(), s}
	c.say("SYNC")
	c.greet()
	c.answer("SYNC", "$EOF:mark", "REDIS")
	c.hears(`\$EOF:mark REDIS`)
}

func TestADrainAnswersAllThatItHasSent(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("GET a")
	c.greet()
	s.Drain(2 * time.Second)
	c.say("GET b")
	c.answer("GET a", ":1")
	c.say("GET c")
	s.pass(time.Second)
	c.answer("GET b", ":2")
	c.answer("")
	c.hears(":1 :2 -CLUSTERDOWN the command was not executed: the proxy is stopping")
	require.True(t, c.Finished())
}

func TestTheChoiceOfAMember(t *testing.T) {
	s := newScript(t)
	for _, step := range []struct {
		a, b, c string
		time    time.Duration
		want    string
	}{
		{"yes", "yes", "yes", time.Second, "a"},
		{"no", "no", "no", time.Minute, "a"}, // an election
		{"yes", "yes", "yes", time.Second, "a"},
		{"silent", "silent", "silent", time.Minute, "a"}, // a pause of the proxy
		{"yes", "yes", "yes", time.Second, "a"},
		{"silent", "no", "no", time.Minute, "a"},
		{"silent", "no", "yes", 2 * proxy.ProbeInterval, "c"},
		{"yes", "yes", "yes", 20 * time.Second, "c"},
		{"dead", "silent", "yes", 2 * time.Second, "c"},
		{"yes", "yes", "yes", 29 * time.Second, "c"},
		{"no", "yes", "yes", 2 * time.Second, "b"}, // it has been ready for half a minute
		{"silent", "dead", "yes", time.Second, "c"},
		{"yes", "yes", "yes", time.Second, "c"},
		{"yes", "yes", "no", proxy.ProbeInterval, "c"},
		{"yes", "yes", "no", proxy.ProbeInterval, "a"},
		{"silent", "yes", "yes", 2 * proxy.ProbeInterval, "a"},
		{"yes", "yes", "yes", time.Second, "a"},
		{"no", "no", "no", proxy.ProbeInterval, "a"},
		{"dead", "no", "no", proxy.ProbeInterval, "b"},
		{"dead", "dead", "silent", 2 * time.Second, "c"},
	} {
		s.states = map[string]string{"a": step.a, "b": step.b, "c": step.c}
		s.pass(step.time)
		require.Equal(t, step.want, s.Members().Current(), "%+v", step)
	}
	require.Equal(t, "a: connection refused; b: connection refused; c does not answer", s.Members().Trouble())
}

// No bytes of an application or a member make the proxy panic, or keep its memory.
func FuzzConn(f *testing.F) {
	f.Add([]byte("MULTI\r\nINCR k\r\nEXEC\r\nSUBSCRIBE a b\r\nBLPOP q 0\r\n"), []byte("$32\r\n00000000000000010000000000000000\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n"))
	f.Add([]byte("HELLO 3 AUTH u p SETNAME\r\nAUTH\r\nCLIENT SETNAME\r\nGET k\r\n"), []byte("%1\r\n+a\r\n|1\r\n+b\r\n_\r\n=5\r\ntxt:x\r\n+OK\r\n+OK\r\n>0\r\n>1\r\n:1\r\n"))
	f.Fuzz(func(t *testing.T, commands, replies []byte) {
		s := newScript(t)
		c := s.Open()
		c.Receive(commands)
		for range 2 {
			number, _ := c.Link()
			c.ReceiveLink(number, identity("yes"))
			for i := range replies {
				c.ReceiveLink(number, replies[i:i+1])
			}
			c.LinkEnded(number, "cut")
			s.pass(time.Second)
		}
		c.Gone()
		s.states = map[string]string{}
		for range 150 {
			s.now += 10 * time.Second
			s.pass(proxy.ProbeInterval)
		}
		require.True(t, c.Finished())
		require.Zero(t, s.Status().Buffers)
		require.Zero(t, s.Status().Sessions)
	})
}

func TestNoPartOfADoubtfulTransactionIsCalledUnexecuted(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("MULTI", "INCR k", "EXEC", "GET k")
	c.greet()
	c.seed("1")
	c.answer("MULTI; INCR k; DISKV.OP.FRESH ~1~1 1 EXEC; GET k")
	c.cut()
	s.pass(proxy.DefaultPatience + time.Second)
	c.hears("(-UNKNOWNRESULT [^-]*){3}-ERR the command was not executed[^-]*")
	c.greet()
	c.answer(".* DISKV.REVOKE", ":0")

	c = talk{s.Open(), s}
	c.say("MULTI", "INCR k", "PING", "EXEC")
	c.greet()
	c.answer("MULTI; INCR k; PING; .* EXEC")
	c.cut()
	c.greet()
	c.answer(".* DISKV.REVOKE", "$8\r\n*1\r\n:1\r\n\r\n")
	c.answer("MULTI; INCR k; PING; .* EXEC", "-NOPERM no")
	c.hears("(-UNKNOWNRESULT [^-]*){4}")
}

func TestADismissalIsAskedForAgain(t *testing.T) {
	s := newScript(t)
	c := talk{s.Open(), s}
	c.say("GET k")
	c.greet()
	c.answer("GET k", "$-1")
	c.hears(`\$-1`)
	c.cut()
	c.cut() // the answer to the first question is lost
	c.answer("DISKV.RELAY p-1", "-"+relay.CodeDismissed+" on purpose")
	require.True(t, c.Finished())
}

func TestAProxyStartsWithAMemberThatWorksUnlessOneIsReady(t *testing.T) {
	start := func(a, b string) *script {
		s := &script{tb: t, states: map[string]string{"a": a, "b": b}}
		s.Proxy = proxy.New(proxy.Options{Members: []string{"a", "b"}, Catalog: catalog{}, Name: "p"})
		s.pass(proxy.ProbeInterval)
		return s
	}
	require.Empty(t, start("no", "dead").Members().Current())
	require.Equal(t, "b", start("drained", "yes").Members().Current())

	s := start("drained", "dead")
	require.Equal(t, "a", s.Members().Current())
	q, due := s.TakeQuestion()
	require.True(t, due, "it asks for the other members")
	require.Equal(t, "a", q.Address)
}
