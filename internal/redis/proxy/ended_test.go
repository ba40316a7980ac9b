package proxy_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/relay"
)

func (s *script) setAll(state string) {
	for address := range s.states {
		s.states[address] = state
	}
	s.pass(proxy.ProbeInterval)
}

func TestAWriteThatItsClientHasGivenUpIsRevokedAndNeverSentAgain(t *testing.T) {
	c := seeded(t, "INCR k")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k")
	c.s.setAll("dead")
	c.cut()
	c.s.pass(time.Second)
	c.Gone()
	c.s.setAll("yes")
	c.cut()
	c.s.pass(time.Second)
	c.greet()
	c.answer("DISKV.OP ~1~1 1 DISKV.REVOKE", ":0")
	require.True(t, c.Finished())
}

func TestTheWriteOfAClientThatClosesAtOnceRunsBeforeNewerOnes(t *testing.T) {
	later := seeded(t, "INCR k")
	later.answer("DISKV.OP.FRESH ~1~1 1 INCR k", ":1")
	s := later.s
	s.setAll("no")
	first := talk{s.Open(), s}
	first.say("INCR old")
	first.Gone()
	s.pass(2 * time.Second)
	s.setAll("yes")
	later.say("INCR new")
	later.answer("")
	first.greet()
	first.answer("DISKV.OP.FRESH .* INCR old", ":1")
	later.answer("DISKV.OP.FRESH .* INCR new")
}

// leaves returns a connection whose client has closed it directly behind a write.
func (s *script) leaves(write string) talk {
	c := talk{s.Open(), s}
	c.say(write)
	c.Gone()
	return c
}

// inOutage returns a working connection of a proxy whose members have just stopped being ready.
func inOutage(t *testing.T) talk {
	t.Helper()
	c := working(t)
	c.s.setAll("no")
	return c
}

// takes answers the write that is under way.
func (c talk) takes() { c.answer("", ":1") }

func TestConnectionsThatHaveEndedTogetherRunTogether(t *testing.T) {
	patient := inOutage(t)
	s := patient.s
	crowd := []talk{s.leaves("INCR crowd"), s.leaves("INCR crowd"), s.leaves("INCR crowd")}
	s.pass(time.Second)
	late := s.leaves("INCR late")
	s.setAll("yes")
	patient.say("INCR new")
	late.greet()
	for _, c := range crowd {
		c.greet()
		c.answer("DISKV.OP.FRESH .* INCR crowd")
	}
	for _, c := range crowd {
		late.answer("")
		c.takes()
	}
	late.answer("DISKV.OP.FRESH .* INCR late")
	patient.answer("")
	late.takes()
	patient.answer("DISKV.OP.FRESH .* INCR new")
}

func TestAWriteWaitsOnlyForOlderWritesOfEndedConnections(t *testing.T) {
	shared := inOutage(t)
	s := shared.s
	older := s.leaves("INCR older")
	s.pass(time.Second)
	shared.say("INCR between")
	s.pass(time.Second)
	newer := s.leaves("INCR newer")
	shared.say("INCR last")
	s.setAll("yes")
	shared.answer("")
	older.greet()
	older.answer("DISKV.OP.FRESH .* INCR older", ":1")
	shared.answer(`DISKV.OP.FRESH \S+ \d+ INCR between`, ":1")
	shared.answer("")
	newer.greet()
	newer.answer("DISKV.OP.FRESH .* INCR newer", ":1")
	shared.answer("DISKV.OP.FRESH .* INCR last")
}

func TestTheLineOfEndedConnectionsShrinksAtASlowGroup(t *testing.T) {
	s := inOutage(t).s
	first := s.leaves("INCR first")
	s.pass(relay.GivesUpAfter + time.Second)
	second := s.leaves("INCR second")
	s.setAll("yes")
	second.greet()
	first.greet()
	first.answer("DISKV.OP.FRESH .* INCR first")
	s.pass(time.Second)
	second.answer("")
	s.pass(proxy.ProbeInterval)
	second.answer("DISKV.OP.FRESH .* INCR second")
}

func TestAWriteThatTimesOutBehindAnEndedConnectionPrecedesItsRetry(t *testing.T) {
	retry := inOutage(t)
	s := retry.s
	first := s.leaves("INCR first")
	s.setAll("yes")
	hasty := talk{s.Open(), s}
	hasty.say("INCR old")
	hasty.greet()
	s.pass(2 * proxy.ProbeInterval)
	hasty.Gone()
	retry.say("INCR new")
	first.greet()
	first.answer("DISKV.OP.FRESH .* INCR first", ":1")
	hasty.answer("DISKV.OP.FRESH .* INCR old")
	retry.answer("")
	hasty.takes()
	retry.answer("DISKV.OP.FRESH .* INCR new")
}

func TestOnlyTheOldestEndedConnectionTriesInAnOutage(t *testing.T) {
	s := inOutage(t).s
	oldest := s.leaves("INCR oldest")
	s.pass(proxy.ProbeInterval)
	linked, unlinked := s.leaves("INCR linked"), s.leaves("INCR unlinked")
	oldest.greet()
	oldest.answer("DISKV.OP.FRESH .* INCR oldest")
	linked.greet()
	linked.answer("")
	unlinked.answer("DISKV.RELAY .*")
	unlinked.cut()
	s.pass(time.Second)
	unlinked.answer("")

	s.setAll("yes")
	s.pass(proxy.ProbeInterval)
	linked.answer("DISKV.OP.FRESH .* INCR linked")
	unlinked.greet()
	unlinked.answer("DISKV.OP.FRESH .* INCR unlinked")
}

func TestAtAWorkingMemberOnlyASingleWriteThatHasTimedOutHoldsUpOthers(t *testing.T) {
	for pipeline, next := range map[string]string{
		"INCR old":           "",
		"DBSIZE":             "DISKV.OP.FRESH .* INCR new",
		"DBSIZE; INCR old":   "DISKV.OP.FRESH .* INCR new",
		"INCR old; DBSIZE":   "DISKV.OP.FRESH .* INCR new",
		"EVAL a 0; EVAL b 0": "DISKV.OP.FRESH .* INCR new",
	} {
		t.Run(pipeline, func(t *testing.T) {
			writer := seeded(t, "INCR k")
			writer.answer("DISKV.OP.FRESH ~1~1 1 INCR k", ":1")
			slow := talk{writer.s.Open(), writer.s}
			slow.say(strings.Split(pipeline, "; ")...)
			slow.greet()
			slow.answer(".+")
			writer.s.pass(time.Second)
			slow.InputEnded()
			writer.say("INCR new")
			writer.answer(next)
		})
	}
}

// waitsAndEnds returns a connection that has sent a write, and has closed its sending side after a second.
func (s *script) waitsAndEnds(write string) talk {
	c := talk{s.Open(), s}
	c.say(write)
	c.greet()
	s.pass(time.Second)
	c.InputEnded()
	return c
}

func TestAClientGivesUpBehindAnEndedConnectionOnlyAfterAFailure(t *testing.T) {
	s := inOutage(t).s
	first := s.leaves("INCR first")
	s.setAll("yes")
	first.greet()
	first.answer("DISKV.OP.FRESH .* INCR first")
	s.waitsAndEnds("INCR dropped").hears("-CLUSTERDOWN the command was not executed.*")
	first.takes()

	slow := s.waitsAndEnds("EVAL long 0")
	slow.answer("DISKV.OP.FRESH .* EVAL long 0")
	patient := s.waitsAndEnds("INCR kept")
	patient.answer("DISKV.OP.FRESH .* INCR kept", ":1")
	patient.hears(":1")
}

func TestASharedConnectionGivesUpAlthoughItSendsUntilItCloses(t *testing.T) {
	for name, client := range map[string]struct {
		hadReply bool
		end      func(*proxy.Conn)
		givesUp  bool
	}{
		"a library":                      {true, (*proxy.Conn).InputEnded, true},
		"a logger that reads no replies": {true, (*proxy.Conn).Gone, false},
		"a library without a handshake":  {false, (*proxy.Conn).InputEnded, true},
	} {
		c := inOutage(t)
		s := c.s
		if !client.hadReply {
			c = talk{s.Open(), s}
		}
		for range 5 {
			c.say("INCR k")
			s.pass(proxy.ProbeInterval)
		}
		client.end(c.Conn)
		require.Equal(t, client.givesUp, s.Status().Refused+s.Status().Unknown == 5, name)
	}
}

func TestAPipelineThatGetsItsRepliesIsNotGivenUp(t *testing.T) {
	c := seeded(t, "INCR k")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k")
	c.say("INCR k")
	c.s.pass(2 * time.Second)
	c.answer("", ":1")
	c.say("INCR k")
	c.InputEnded()
	c.s.setAll("no")
	c.hears(":1")
}

func TestAPatientClientOfAHealthyMemberMayCloseItsSendingSide(t *testing.T) {
	c := seeded(t, "INCR k")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k")
	c.s.pass(2 * time.Second)
	c.InputEnded()
	c.answer("", ":1")
	c.hears(":1")
}

func TestAWriteWithAnUnknownResultIsRevokedBeforeNewerOnes(t *testing.T) {
	first := seeded(t, "INCR old")
	first.answer("DISKV.OP.FRESH ~1~1 1 INCR old")
	s := first.s
	s.setAll("no")
	s.pass(proxy.DefaultPatience + time.Second)
	first.hears("-UNKNOWNRESULT .*")
	s.setAll("yes")
	later := talk{s.Open(), s}
	later.say("INCR new")
	later.greet()
	later.answer("")
	first.cut()
	s.pass(time.Second)
	first.greet()
	first.answer("DISKV.OP ~1~1 1 DISKV.REVOKE", ":0")
	later.answer("DISKV.OP.FRESH .* INCR new")
}

func TestALongPipelineIsReadToItsEndInAnOutage(t *testing.T) {
	c := seeded(t, "INCR k")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k", ":1")
	for range 2000 {
		c.Receive([]byte("SET k " + strings.Repeat("v", 1100) + "\r\n"))
	}
	require.False(t, c.AdmitInput())
	c.s.setAll("no")
	require.True(t, c.AdmitInput())
}

func TestALargeFirstCommandIsReadToItsEndInAnOutage(t *testing.T) {
	begin := func(s *script) talk {
		c := talk{s.Open(), s}
		c.Receive([]byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$200000\r\n" + strings.Repeat("v", 100_000)))
		return c
	}
	s := newScript(t)
	c := begin(s)
	require.False(t, c.AdmitInput(), "it may lack a login")
	s.setAll("no")
	require.True(t, c.AdmitInput())
	require.True(t, begin(seeded(t, "INCR k").s).AdmitInput(), "the group needs no login, and may have frozen unnoticed")
}

// working returns a connection whose first write has had its reply.
func working(t *testing.T) talk {
	t.Helper()
	c := seeded(t, "INCR k")
	c.answer("DISKV.OP.FRESH ~1~1 1 INCR k", ":1")
	return c
}

// meetsFullMembers lets each member refuse a link.
func (c talk) meetsFullMembers() {
	for range c.s.states {
		c.answer("DISKV.RELAY .*", "-ERR max number of clients reached")
		c.s.pass(proxy.ProbeInterval)
	}
}

// givesUpALostWrite returns a connection whose write needs a revocation.
func (s *script) givesUpALostWrite() talk {
	c := talk{s.Open(), s}
	c.say("INCR old")
	c.greet()
	c.answer("DISKV.OP.FRESH .* INCR old")
	s.pass(time.Second)
	c.cut()
	c.Gone()
	return c
}

func TestNobodyWaitsForAClientThatAllMembersRefuse(t *testing.T) {
	worker := working(t)
	s := worker.s
	refused := s.leaves("INCR old")
	refused.meetsFullMembers()
	for range 3 {
		s.leaves("INCR crowd")
		s.pass(proxy.ProbeInterval)
		worker.say("INCR new")
		worker.answer("DISKV.OP.FRESH .* INCR new", ":1")
	}
	refused.greet()
	refused.answer("DISKV.OP.FRESH .* INCR old")
}

func TestARevocationHoldsUpOthersOnlyForTheTimeOfAFailover(t *testing.T) {
	for name, goOn := range map[string]func(talk){
		"its link hangs": func(talk) {},
		"it gets no reply": func(c talk) {
			c.greet()
			c.answer("DISKV.OP .* DISKV.REVOKE")
		},
		"the disk is full": func(c talk) {
			c.greet()
			c.answer("DISKV.OP .* DISKV.REVOKE", "-MISCONF the disk is full")
		},
	} {
		t.Run(name, func(t *testing.T) {
			worker := working(t)
			s := worker.s
			goOn(s.givesUpALostWrite())
			worker.say("INCR new")
			s.pass(time.Second)
			worker.answer("")
			s.pass(time.Second)
			worker.answer("DISKV.OP.FRESH .* INCR new")
		})
	}
}

func TestACrowdWhoseLinksHangHoldsUpOthersOnce(t *testing.T) {
	worker := working(t)
	s := worker.s
	for range 15 {
		s.leaves("INCR crowd")
		s.pass(proxy.ProbeInterval)
	}
	worker.say("INCR new")
	worker.answer("DISKV.OP.FRESH .* INCR new")
}

func TestAFailoverKeepsTheOrderAfterTheMembersWereFull(t *testing.T) {
	retry := working(t)
	s := retry.s
	refused := talk{s.Open(), s}
	refused.say("GET k")
	refused.meetsFullMembers()
	s.setAll("no")
	first := s.leaves("INCR old")
	s.pass(3 * time.Second)
	retry.say("INCR new")
	s.setAll("yes")
	s.pass(time.Second)
	retry.answer("")
	first.greet()
	first.answer("DISKV.OP.FRESH .* INCR old", ":1")
	retry.answer("DISKV.OP.FRESH .* INCR new")
}

func TestRoundsWithoutALinkLeaveTheirSessionsToOthers(t *testing.T) {
	worker := working(t)
	s := worker.s
	for range 2 {
		c := talk{s.Open(), s}
		c.say(slices.Repeat([]string{"INCR old"}, 512)...)
		c.greet()
		c.answer("DISKV.OP .*")
		c.cut()
	}
	worker.say("INCR new")
	worker.answer("")
	s.pass(2 * time.Second)
	worker.answer("DISKV.OP.FRESH .* INCR new")
}
