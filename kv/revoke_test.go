package kv_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv"
)

func newRevoker(t *testing.T) (*machine, kv.SessionID) {
	t.Helper()
	m := newMachine(t).atSecondLevel()
	m.store.RaiseLevel(release.Revocations)
	return m, kv.NewSessionID(m.now, 7)
}

// exactly executes lines, each of which is followed by its whole reply.
func (m *machine) exactly(pairs ...string) {
	m.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		require.Equal(m.t, pairs[i+1], m.do(pairs[i]), pairs[i])
	}
}

func kept(reply string) string { return string(resp.AppendBulkString(nil, reply)) }

func TestRevokeFetchesAReplyOrUsesUpTheNumber(t *testing.T) {
	m, id := newRevoker(t)
	m.exactly(
		once(id, 1, "n", "INCR n"), ":1\r\n",
		once(id, 1, "n", "DISKV.REVOKE"), kept(":1\r\n"),
		once(id, 1, "n", "DISKV.REVOKE REFUND"), kept(":1\r\n"),
		once(id, 2, "n", "DISKV.REVOKE"), ":0\r\n",
	)
	m.store = copyOf(t, m.store)
	m.exactly(
		once(id, 2, "n", "INCR n"), relay.Revoked,
		once(id, 2, "n", "DISKV.REVOKE"), ":0\r\n",
		once(id, 3, "n", "INCR n"), ":2\r\n",
	)
	require.Contains(t, m.do(once(id, 2, "n", "DISKV.REVOKE")), "-STALESEQ operation 2 is older")
	require.Contains(t, m.do("DISKV.REVOKE"), "must be an operation of a session")
	require.Contains(t, m.do(once(id, 4, "n", "DISKV.REVOKE ALL")), "syntax")

	m.mustDo("SETRANGE long 70000 x")
	m.do(once(id, 5, "long", "GETSET long short"))
	require.Contains(t, m.do(once(id, 5, "long", "DISKV.REVOKE")), "-REPLYNOTKEPT")
}

func TestAScriptCannotPassForARevokedOperation(t *testing.T) {
	m, id := newRevoker(t)
	reply := m.do(once(id, 1, "n", `EVAL "redis.call('INCR', 'n') return redis.error_reply(ARGV[1])" 0 "`+strings.TrimSpace(relay.Revoked[1:])+`"`))
	require.Equal(t, kept(reply), m.do(once(id, 1, "n", "DISKV.REVOKE")))
}

func TestRevokeNeedsItsLevelAndItsOwner(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	id := kv.NewSessionID(m.now, 7)
	m.store.RaiseLevel(release.Fifth)
	m.mustDo("RPUSH q a b", once(id, 1, "q", "BLPOP q 0"))
	require.Contains(t, m.do(once(id, 2, "q", "DISKV.REVOKE")), "0.6")
	m.store = copyOf(t, m.store) // the image has nothing that release 0.5 lacks

	m.store.RaiseLevel(release.Revocations)
	m.mustDo(once(id, 2, "q", "BLPOP q 0"))
	m.as("+@all ~*").exactly(
		once(id, 2, "q", "DISKV.REVOKE"), foreignSession,
		once(id, 2, "q", "DISKV.REVOKE REFUND"), foreignSession,
		once(id, 3, "q", "DISKV.REVOKE"), foreignSession,
	)
	m.as("+@read ~*").exactly(once(kv.NewSessionID(m.now, 8), 1, "q", "DISKV.REVOKE"), ":0\r\n")
	require.Equal(t, 1, m.store.Sessions(), "a user who changes nothing fills no memory")
}

func TestARefundReturnsTheElementsOnce(t *testing.T) {
	for _, pop := range []string{"BLPOP {a}none {a}l 0", "BRPOP {a}l 0", "BLMPOP 0 1 {a}l LEFT COUNT 2", "BLMPOP 0 1 {a}l RIGHT COUNT 9", "BZPOPMAX {a}z 0", "BZMPOP 0 1 {a}z MIN COUNT 2"} {
		m, id := newRevoker(t)
		feed, replica := m.startFeed(), newFeedReplica(t)
		m.mustDo("DISKV.DB 3 RPUSH {a}l a b c", "DISKV.DB 3 ZADD {a}z 0.1 a 2 b inf c")
		contents := func() string {
			return m.do("DISKV.DB 3 LRANGE {a}l 0 -1") + m.do("DISKV.DB 3 ZRANGE {a}z 0 -1 WITHSCORES")
		}
		before := contents()
		m.as("+@blocking +@read +select ~*").mustDo("DISKV.DB 3 " + once(id, 1, "{a}", pop))
		require.NotEqual(t, before, contents())
		copied := copyOf(t, m.store)
		for _, m.store = range []*kv.Store{m.store, copied} {
			m.exactly(
				once(id, 1, "{a}", "DISKV.REVOKE REFUND"), ":1\r\n",
				once(id, 1, "{a}", "DISKV.REVOKE REFUND"), ":0\r\n",
				once(id, 1, "{a}", "DISKV.REVOKE"), ":0\r\n",
			)
			require.Equal(t, before, contents(), pop)
			if m.store != copied {
				replica.execute(feed.bytes())
				require.Equal(t, liveData(t, m.store, 3, 0), liveData(t, replica.store, 3, 0))
			}
		}
	}
}

func TestOtherCommandsHaveNoRefund(t *testing.T) {
	m, id := newRevoker(t)
	m.mustDo("RPUSH {a}l victim forged x y")
	for seq, line := range []string{"LRANGE {a}l 0 1", `EVAL "return {'victim', 'forged'}" 0`, "LPOP {a}l 2", "BLMOVE {a}l {a}m LEFT LEFT 0", "BLPOP {a}none 0"} {
		reply := m.do(once(id, seq+1, "{a}", line))
		require.Equal(t, kept(reply), m.do(once(id, seq+1, "{a}", "DISKV.REVOKE REFUND")), line)
	}
	require.Equal(t, ":0\r\n", m.do("EXISTS victim"))
}

func TestThePlainPopOfAProxyHasARefund(t *testing.T) {
	for _, pop := range []string{
		"LPOP {a}l", "RPOP {a}l", "LPOP {a}l 2", "RPOP {a}l 9", "LMPOP 2 {a}none {a}l LEFT", "LMPOP 2 {a}none {a}l right COUNT 2",
		"ZPOPMIN {a}z", "ZPOPMAX {a}z 2", "ZMPOP 1 {a}z MAX COUNT 2", "SPOP {a}s", "SPOP {a}s 2",
	} {
		m, session := newHolder(t)
		m.mustDo("DISKV.DB 3 RPUSH {a}l a b c", "DISKV.DB 3 ZADD {a}z 0.1 a 2 b inf c", "DISKV.DB 3 SADD {a}s a b c")
		contents := func() string {
			return m.do("DISKV.DB 3 LRANGE {a}l 0 -1") + m.do("DISKV.DB 3 ZRANGE {a}z 0 -1 WITHSCORES") + m.do("DISKV.DB 3 SORT_RO {a}s ALPHA")
		}
		before := contents()
		m.mustDo("DISKV.DB 3 " + once(session(1), 1, "{a}", pop))
		require.NotEqual(t, before, contents(), pop)
		m.store = copyOf(t, m.store)
		refund := "DISKV.REVOKE REFUND " + session(1).String() + ":1"
		m.exactly(refund, ":1\r\n", refund, ":0\r\n")
		require.Equal(t, before, contents(), pop)
	}

	m, session := newHolder(t)
	long := strings.Repeat("k", 513)
	m.mustDo("RPUSH l a", "SET s x", "RPUSH "+long+" a")
	for i, pop := range []string{"LPOP none", "LPOP l 0", "SPOP none 2", "ZPOPMIN none", "LPOP s", "LMPOP 9 l LEFT", "LPOP " + long} {
		m.do(once(session(i+1), 1, "l", pop))
		require.Empty(t, m.store.EffectiveReceipts(relay.Refund, []byte(session(i+1).String()+":1")), pop)
	}
}

func TestTheRepliesOfReadsNeverPushOutAJob(t *testing.T) {
	m, id := newRevoker(t)
	job := strings.Repeat("j", 1000)
	m.mustDo("RPUSH q "+job, "SET v "+strings.Repeat("v", kv.MaxSessionReply-100))
	popped := m.do(once(id, 1, "q", "BLPOP q 0"))
	first := kv.NewSessionID(m.now, 100)
	for i := range uint64(kv.MaxReplies/kv.MaxSessionReply + 10) {
		m.sleep(1e6)
		m.do(once(kv.NewSessionID(epoch, 100+i), 1, "v", "GET v"))
		if i == 5 {
			m.store = copyOf(t, m.store)
		}
	}
	require.Contains(t, m.do(once(first, 1, "v", "DISKV.REVOKE")), "-REPLYNOTKEPT")
	require.Equal(t, kept(popped), m.do(once(id, 1, "q", "DISKV.REVOKE")))
}

// newHolder returns a machine for the operations of a proxy, with 1 MiB for large held replies.
func newHolder(t *testing.T) (_ *machine, session func(int) kv.SessionID) {
	t.Helper()
	m, _ := newRevoker(t)
	m.owner, m.maxValue = kv.OwnedByProxy, 1<<20
	birth := m.now
	return m, func(n int) kv.SessionID { return kv.NewSessionID(birth, uint64(n)) }
}

func TestAWriteWhoseReplyCannotBeHeldIsUndone(t *testing.T) {
	job := strings.Repeat("j", 600_000)
	for _, pop := range []string{
		"BLPOP {q}l 0", "LPOP {q}l", "LMPOP 1 {q}l LEFT", "BLMOVE {q}l {q}m LEFT LEFT 0", "GETSET {q}s x", "SET {q}s x GET", "GETDEL {q}s", "SPOP {q}t", "ZPOPMIN {q}z",
		"XREADGROUP GROUP g c NOACK STREAMS {q}x >", `EVAL "return redis.call('LPOP', KEYS[1])" 1 {q}l`, "DISKV.EXEC {q} 0 2 LPOP {q}l",
	} {
		m, session := newHolder(t)
		m.mustDo("XGROUP CREATE {q}x g 0 MKSTREAM")
		for _, push := range []string{"RPUSH q", "RPUSH q", "RPUSH {q}l", "SET {q}s", "SADD {q}t", "ZADD {q}z 1", "XADD {q}x 1 f"} {
			m.doArgs(append(args(t, push), []byte(job)))
		}
		m.mustDo("RPUSH q " + job[:1000])
		first := m.do(once(session(1), 1, "q", "LPOP q"))
		m.mustDo(once(session(2), 1, "q", "LPOP q"))
		m.store = copyOf(t, m.store)
		require.Equal(t, "-"+verdict.CannotHold+"\r\n", m.do(once(session(3), 1, "q", pop)), pop)
		m.mustDo(once(session(4), 1, "q", "LPOP q")) // a small job passes

		receipts := fmt.Sprintf("%s:1 %s:1", session(2), session(9))
		require.Equal(t, session(2).String()+":1", string(m.store.EffectiveReceipts(relay.Acknowledge, []byte(receipts))))
		m.mustDo(`DISKV.REVOKE ACK "` + receipts + `"`)
		require.Contains(t, m.do(once(session(3), 1, "q", pop)), job, pop)
		m.exactly(once(session(1), 1, "q", "DISKV.REVOKE"), kept(first))
	}
}

func TestAWriteWhoseReplyIsTooLargeToHoldIsUndone(t *testing.T) {
	m, session := newHolder(t)
	m.maxValue = 64 << 20
	job := make([]byte, 17<<20)
	m.doArgs(append(args(t, "RPUSH q"), job, job))
	for i, pop := range []string{"BLMPOP 0 1 q LEFT COUNT 2", "LPOP q 2", "DISKV.EXEC q 0 2 LPOP q 2 LPOP q"} {
		require.Equal(t, "-"+verdict.TooLargeToHold+"\r\n", fmt.Sprintf("%.1000s", m.do(once(session(i+1), 1, "q", pop))), pop)
	}
	require.Greater(t, len(m.do(once(session(4), 1, "q", `EVAL "return redis.call('LRANGE', 'q', 0, -1)" 0`))), 34<<20, "it changes nothing")
}

func TestNothingPushesOutAHeldReplyOrARevocation(t *testing.T) {
	m, session := newHolder(t)
	m.mustDo("RPUSH q "+strings.Repeat("j", 1000), "SETRANGE v 1000000 x", once(session(2), 1, "q", "DISKV.REVOKE"))
	popped := m.do(once(session(1), 2, "q", "BLPOP q 0"))
	m.mustDo(fmt.Sprintf("DISKV.REVOKE ACK %s:1", session(1)))
	m.owner = kv.OwnedByUser
	for i := range kv.MaxReplies>>20 + 10 {
		m.sleep(2e9)
		m.mustDo(once(session(100+i), 1, "v", `EVAL "return redis.call('GET', 'v')" 0`))
	}
	m.exactly(
		once(session(1), 2, "q", "DISKV.REVOKE"), kept(popped),
		once(session(2), 1, "q", "DISKV.REVOKE"), ":0\r\n",
	)
	require.Contains(t, m.do(once(session(100), 1, "v", "DISKV.REVOKE")), "-REPLYNOTKEPT")
}

func TestProxiesLeaveTheReserveToWorkers(t *testing.T) {
	m, session := newHolder(t)
	m.mustDo("RPUSH q "+strings.Repeat("j", 60_000), "RPUSH short "+strings.Repeat("j", 1000), "SETRANGE ballast 1000000 x")
	m.store.LimitMemory(1 << 20)
	before := m.store.Memory()
	for i := range 200 {
		reply := m.do(once(session(i+1), 1, "q", "LMOVE q q LEFT RIGHT"))
		require.Equal(t, i >= 9, reply == "-"+verdict.CannotHold+"\r\n", i)
		m.mustDo(once(session(i+1000), 1, "q", "LINDEX q 0"))
	}
	held, _ := m.store.HeldReplies()
	require.InDelta(t, 9*60_000, held, 1000)
	require.Less(t, m.store.Memory(), before+50_000, "only the sessions count")
	m.mustDo("LMOVE q q LEFT RIGHT", once(session(999), 1, "short", "LMOVE short short LEFT RIGHT"))
}

func TestOnlyAbandonedRepliesGiveWay(t *testing.T) {
	m, session := newHolder(t)
	job := strings.Repeat("j", 600_000)
	for range 3 {
		m.doArgs(append(args(t, "RPUSH q"), []byte(job)))
	}
	pop := func(n int) string { return m.do(once(session(n), 1, "q", "LPOP q")) }
	waits := func(d time.Duration, stuck bool) {
		t.Helper()
		m.now += int64(d)
		require.Equal(t, "-"+verdict.CannotHold+"\r\n", pop(3))
		m.store = copyOf(t, m.store)
		m.store.LimitMemory(1 << 20)
		_, is := m.store.HeldReplies()
		m.store.LimitMemory(0)
		require.Equal(t, stuck, is)
	}
	abandoned, renewed := pop(1), pop(2)
	waits(time.Second, false)
	waits(48*time.Second, true)
	waits(10*time.Minute, true) // an outage of the group
	waits(9*time.Second, true)
	m.exactly(once(session(1), 1, "q", "DISKV.REVOKE"), kept(abandoned))
	m.mustDo(fmt.Sprintf("DISKV.REVOKE RENEW %s:1", session(2)))
	waits(time.Second, false)
	require.Contains(t, pop(3), job)
	require.Contains(t, m.do(once(session(1), 1, "q", "DISKV.REVOKE")), "-REPLYNOTKEPT")
	m.exactly(once(session(2), 1, "q", "DISKV.REVOKE"), kept(renewed))
}

func TestAReceiptReturnsOnlyItsOwnPop(t *testing.T) {
	m, session := newHolder(t)
	m.mustDo("RPUSH q a b c")
	m.as("+@all ~*").mustDo(once(session(1), 2, "q", "BLPOP q 0"), once(session(2), 1, "q", `EVAL "return redis.call('LPOP', KEYS[1], 1)" 1 q`))
	m.user = kv.Member
	others := fmt.Sprintf("%s:1 %[1]s:3 %s:1 %s:1 x:1 :", session(1), session(2), session(3))
	require.Nil(t, m.store.EffectiveReceipts(relay.Refund, []byte(others)))
	m.exactly(
		`DISKV.REVOKE REFUND "`+others+`"`, ":0\r\n",
		fmt.Sprintf(`DISKV.REVOKE REFUND "%s:2 %[1]s:2"`, session(1)), ":1\r\n",
		"LRANGE q 0 -1", "*2\r\n$1\r\na\r\n$1\r\nc\r\n",
	)
	require.Equal(t, 2, m.store.Sessions())
}

func TestTheCatalogTellsWhatMayBeRepeated(t *testing.T) {
	for line, want := range map[string]relay.Traits{
		"SET k v": {Write: true}, "set k": {Write: true}, "EVAL x 0": {Write: true, Script: true}, "GETEX k": {Write: true}, "SCRIPT FLUSH": {Write: true},
		"GET k": {Read: true}, "MGET a b": {Read: true}, "XINFO STREAM s": {Read: true}, "XREAD STREAMS s 0": {Read: true},
		"DBSIZE": {Query: true}, "KEYS *": {Query: true}, "EVAL_RO x 1 k": {Query: true}, "FT.SEARCH i *": {Query: true},
		"BRPOP q 1.5":               {Write: true, Blocks: true, Timeout: 1500, Refundable: true},
		"BLMOVE a b LEFT LEFT 0":    {Write: true, Blocks: true},
		"LMOVE a b LEFT LEFT":       {Write: true},
		"BLMOVEM a b LEFT LEFT 0":   {Write: true, Blocks: true},
		"BZMOVE a b MIN 1":          {Write: true, Blocks: true, Timeout: 1000},
		"BZMOVE a a MIN 1":          {Write: true},
		"spop k":                    {Write: true, Refundable: true},
		"LPOP":                      {Write: true, Refundable: true},
		"XREAD BLOCK 0 STREAMS s $": {Query: true, Blocks: true},
		"BRPOP q soon":              {Write: true},
		"FT.CURSOR READ i 1":        {},
		"SCRIPT NEW":                {},
		"SHUTDOWN":                  {},
		"DISKV.ONCE k id 1 INCR k":  {},
		"DISKV.DB 1 BLPOP q 0":      {},
		"DISKV.REVOKE":              {},
		"MULTI":                     {},
		"NOSUCH k":                  {Unknown: true},
		"XREADGROUP GROUP g c BLOCK 7 STREAMS s >": {Write: true, Blocks: true, Timeout: 7},
	} {
		require.Equal(t, want, kv.ProxyCatalog().Traits(args(t, line)), line)
	}
}
