package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
)

// waitingLeader is a leader whose test decides when proposed slots are applied.
type waitingLeader struct {
	*machine
	*kv.Waiters
	slots    [][]func()
	attempts int
}

type waitingClient struct {
	kv.Waiter
	leader *waitingLeader
	state  string // "blocked", "left", or the words of the reply
	gone   bool
}

func newWaitingLeader(t *testing.T) *waitingLeader {
	t.Helper()
	l := &waitingLeader{machine: newMachine(t), Waiters: kv.NewWaiters(16 << 20)}
	l.Follow(l.store, true)
	return l
}

func (l *waitingLeader) prepare(line string) kv.Prepared {
	p, refusal := kv.Prepare(args(l.t, line))
	require.Empty(l.t, string(refusal))
	return p
}

func (l *waitingLeader) enter(line string) *waitingClient { return l.resume(l.prepare(line), 0) }

func (l *waitingLeader) resume(p kv.Prepared, ticket int64) *waitingClient {
	c := &waitingClient{leader: l}
	c.Waiter = kv.Waiter{Prepared: p, Wait: p.Wait(), Client: c, Ticket: ticket}
	l.Enter(&c.Waiter, l.now)
	return c
}

func (l *waitingLeader) propose(line string) {
	p := l.prepare(line)
	l.slots = append(l.slots, []func(){func() { l.apply(p.Command.Append(nil)) }})
	l.Proposed(&p, true)
}

func (l *waitingLeader) applySlot() {
	l.begin()
	for _, command := range l.slots[0] {
		command()
	}
	l.slots = l.slots[1:]
	l.Step()
}

// settle applies all slots and the commands, and returns the number of slots.
func (l *waitingLeader) settle(lines ...string) (slots int) {
	for ; len(l.slots)+len(lines) > 0; slots++ {
		if len(l.slots) == 0 {
			l.propose(lines[0])
			lines = lines[1:]
		}
		l.applySlot()
	}
	return slots
}

func (l *waitingLeader) query(line string) string {
	p := l.prepare(line)
	if reply, ok := l.store.Query(nil, 0, p.Command.Append(nil)); ok {
		return flatWords(read(l.t, reply))
	}
	return "withheld"
}

func flatWords(v resp.Value) string {
	text := string(v.Str)
	if v.Kind == resp.KindInt || v.Kind == resp.KindDouble {
		text = fmt.Sprint(float64(v.Int) + v.Double)
	}
	for _, e := range v.Elems {
		text += " " + flatWords(e)
	}
	return strings.TrimSpace(text)
}

func (c *waitingClient) Attempt(command []byte, follows bool) {
	l := c.leader
	if l.attempts++; !follows {
		l.slots = append(l.slots, nil)
	}
	last := &l.slots[len(l.slots)-1]
	*last = append(*last, func() {
		if c.Write {
			l.Finish(&c.Waiter, l.store.Apply(nil, command))
		} else {
			reply, _ := l.store.Query(nil, 0, command)
			l.Finish(&c.Waiter, reply)
		}
	})
}

func (c *waitingClient) Blocked([]byte) { c.state = "blocked" }
func (c *waitingClient) Gone() bool     { return c.gone }

func (c *waitingClient) Answer(reply []byte) {
	if c.state = "left"; reply != nil {
		c.state = flatWords(read(c.leader.t, reply))
	}
}

const scriptPush = `EVAL "redis.call('RPUSH', unpack(ARGV))" 0 `

func TestWaitersAreServedInOrder(t *testing.T) {
	const group, readGroup = "XGROUP CREATE s g $ MKSTREAM", "XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS s >"
	for name, tc := range map[string]struct {
		before, waiters, writes, want string
		slots                         int
	}{
		"push":         {"", "BLPOP k 0;BRPOP j k k 0;BLPOP k 0", "RPUSH k a b", "k a;k b;blocked", 1},
		"counts":       {"", "BLMPOP 0 1 k LEFT COUNT 2;BLMPOP 0 1 k LEFT COUNT 2;BLPOP k 0", "RPUSH k a b c", "k a b;k c;blocked", 1},
		"sorted set":   {"", "BLPOP k 0;BZPOPMAX k 0;BZMPOP 0 1 k MIN", "ZADD k 1 a 2 b", "blocked;k b 2;k a 1", 1},
		"chain":        {"", "BLPOP c 0;BRPOPLPUSH b c 0;BLMOVE a b LEFT LEFT 0", "RPUSH a x", "c x;x;x", 1},
		"exactly":      {"", "BLMOVEM k j LEFT RIGHT 0 EXACTLY 3 OBO", "RPUSH k a;RPUSH k b;RPUSH k c d", "a b c", 4},
		"too few":      {"", "BLMOVEM k j LEFT RIGHT 0 EXACTLY 3 OBO;BLPOP k 0", "RPUSH k a b", "blocked;k a", 1},
		"bulk chain":   {"", "BLMOVEM b c LEFT LEFT 0 EXACTLY 2 BULK;BLMOVEM a b LEFT LEFT 0 EXACTLY 2 BULK", "RPUSH a x y", "x y;x y", 1},
		"member chain": {"", "BZPOPMIN j 0;BZMOVE k j MAX 0 COUNT 2", "ZADD k 1 a 2 b", "j a 1;b 2 a 1", 1},
		"transaction":  {"", "BLPOP k 0", "DISKV.EXEC k 0 3 LPUSH k a 3 LPUSH k b", "k b", 1},
		"undone push":  {"", "BLPOP k 0;BLPOP k 0", "DISKV.EXEC k 0 3 LPUSH k a 3 SET k v;DEL k;LPUSH k b", "k b;blocked", 3},
		"script":       {"", "BLPOP k 0;BLPOP k 0;BLPOP k 0", scriptPush + "k a b", "k a;k b;blocked", 2},
		"rename":       {"RPUSH j a", "BLPOP k 0", "RENAME j k", "k a", 2},
		"swap":         {"", "DISKV.DB 1 BLPOP k 0", "RPUSH k a;SWAPDB 0 1", "k a", 3},
		"wrong source": {"SET j v", "BLPOP k j 0", "RPUSH k a", "WRONGTYPE[^;]*", 1},
		"wrong later":  {"", "BLPOP j k 0", "SET j v;RPUSH k a", "k a", 2},
		"wrong target": {"SET j v", "BRPOPLPUSH k j 0;BLPOP k 0", "RPUSH k a", "WRONGTYPE[^;]*;k a", 2},
		"group":        {group, readGroup + ";" + readGroup, "XADD s 1 f v", "s 1-0 f v;blocked", 1},
		"no group":     {group, readGroup, "XGROUP DESTROY s g", "NOGROUP[^;]*", 2},
		"no stream":    {group, readGroup + ";" + readGroup, "FLUSHALL", "UNBLOCKED[^;]*;UNBLOCKED[^;]*", 2},
		"history":      {group, "XREADGROUP GROUP g c BLOCK 0 STREAMS s 0", "", "s", 0},
		"readers":      {"XADD s 1 f v", "XREAD BLOCK 0 STREAMS s $;XREAD BLOCK 0 STREAMS t s $ $;XREAD BLOCK 0 STREAMS s 2", "XADD s 2 f w", "s 2-0 f w;s 2-0 f w;blocked", 2},
	} {
		t.Run(name, func(t *testing.T) {
			split := func(s string) []string { return strings.FieldsFunc(s, func(r rune) bool { return r == ';' }) }
			l := newWaitingLeader(t)
			if strings.Contains(tc.waiters, "MOVEM") || strings.Contains(tc.waiters, "BZMOVE") {
				l.store.RaiseLevel(release.BulkMoves)
			}
			l.settle(split(tc.before)...)
			var clients []*waitingClient
			for _, line := range split(tc.waiters) {
				clients = append(clients, l.enter(line))
			}
			l.settle()
			require.Equal(t, tc.slots, l.settle(split(tc.writes)...))
			var states []string
			for _, c := range clients {
				states = append(states, c.state)
			}
			require.Regexp(t, "^"+tc.want+"$", strings.Join(states, ";"))
		})
	}
}

func TestWaitersHideDueElementsFromQueries(t *testing.T) {
	l := newWaitingLeader(t)
	l.enter("BRPOPLPUSH a b 0")
	l.enter("BRPOPLPUSH b c 0")
	l.propose(scriptPush + "a x")
	require.Equal(t, "0", l.query("LLEN a"))
	l.applySlot()
	require.Equal(t, "0", l.query("LLEN other"))
	require.False(t, l.Draining())
	require.Equal(t, "withheld", l.query("LLEN a"))
	require.Equal(t, "withheld", l.query("LLEN c"))
	require.True(t, l.Draining())
	require.Equal(t, "blocked", l.enter("BLPOP a 0").state, "a newcomer does not overtake")
	l.applySlot()
	require.False(t, l.Draining())
	require.Equal(t, "0", l.query("EXISTS a b"))
	require.Equal(t, "x", l.query("LRANGE c 0 -1"))
}

func TestWaitersKeepTicketsAndIDsAtTheNextLeader(t *testing.T) {
	old, next := newWaitingLeader(t), newWaitingLeader(t)
	old.settle("XADD s 1 f v")
	first, second, reader := old.enter("BLPOP k 0"), old.enter("BLPOP k 0"), old.enter("XREAD BLOCK 0 STREAMS s $")
	old.settle()
	next.sleep(time.Second)
	next.settle("XADD s 1 f v", "XADD s 2 f w")
	third := next.enter("BLPOP k 0")
	second, first = next.resume(second.Prepared, second.Ticket), next.resume(first.Prepared, first.Ticket)
	reader = next.resume(reader.Prepared, reader.Ticket)
	next.settle("RPUSH k a b c")
	require.Equal(t, []string{"k a", "k b", "k c", "s 2-0 f w"}, []string{first.state, second.state, third.state, reader.state})
}

func TestWaitersFollowARestoredStore(t *testing.T) {
	l := newWaitingLeader(t)
	c := l.enter("BLPOP k 0")
	l.store = copyOf(t, l.store)
	l.do("RPUSH k a")
	l.Follow(l.store, true)
	require.True(t, l.Step())
	l.settle()
	require.Equal(t, "k a", c.state)
}

func TestWaitersPopOnceInASession(t *testing.T) {
	l, job := newWaitingLeader(t), strings.Repeat("j", 2*kv.MaxSessionReply)
	l.maxValue = 1 << 20
	once := fmt.Sprintf("DISKV.ONCE k %s ", kv.NewSessionID(l.now, 1))
	c := l.enter(once + "1 BLPOP k 0")
	l.settle("DISKV.EXEC k 0 3 RPUSH k a 2 DEL k", fmt.Sprintf(`EVAL "redis.call('RPUSH', 'k', string.rep('j', %d))" 0`, len(job)))
	require.Equal(t, "k "+job, c.state, "a null uses up no number")
	l.store = copyOf(t, l.store)
	l.Follow(l.store, true)
	require.Contains(t, l.do(once+"1 EXISTS k"), job)

	l.enter(once + "2 BLPOP k 0")
	l.settle(once+"2 EXISTS k", "RPUSH k a")
	require.Equal(t, "1", l.query("LLEN k"), "a revoked pop takes nothing")
}

func TestWaitersHaveBoundedWorkAndMemory(t *testing.T) {
	l, n := newWaitingLeader(t), 0
	p := l.prepare("BLPOP k 0")
	for l.resume(p, 0).state == "blocked" {
		n++
	}
	require.Greater(t, n, 10_000)
	require.Contains(t, l.resume(p, 0).state, "OOM")
	require.Zero(t, l.attempts)
	l.settle("RPUSH k a", scriptPush+"k b")
	require.Equal(t, 2, l.attempts)
	l.propose("RPUSH k" + strings.Repeat(" x", 3000))
	require.Less(t, l.attempts, 1500)
	l.settle()
	require.Equal(t, 3002, l.attempts)
	require.Equal(t, "0", l.query("LLEN k"))
	require.Equal(t, "blocked", l.resume(p, 0).state)
}

// Clients come and go while slots are under way.
func TestWaitersLoseNoElement(t *testing.T) {
	rnd, l := rand.New(rand.NewPCG(1, 2)), newWaitingLeader(t)
	key := func() string { return string(rune('a' + rnd.IntN(3))) }
	clients, pushed := []*waitingClient{l.enter("BLPOP a 0")}, 0
	for range 100 {
		for range 30 {
			switch c := clients[max(len(clients)-1-rnd.IntN(8), 0)]; rnd.IntN(10) {
			case 0, 1:
				l.propose([]string{"LPUSH ", scriptPush}[rnd.IntN(2)] + key() + " x x")
				pushed += 2
			case 2, 3, 4, 5:
				line := []string{"BLPOP %s %s 0", "BLMPOP 0 2 %s %s LEFT COUNT 3", "BRPOPLPUSH %s %s 0"}[rnd.IntN(3)]
				clients = append(clients, l.enter(fmt.Sprintf(line, key(), key())))
			case 6:
				if c.gone = rnd.IntN(2) == 0; !c.gone {
					l.Leave(&c.Waiter)
				}
			default:
				if len(l.slots) > 0 {
					l.applySlot()
				}
			}
		}
		l.settle()
		found := strings.Count(l.query("LRANGE a 0 -1")+l.query("LRANGE b 0 -1")+l.query("LRANGE c 0 -1"), "x")
		for _, c := range clients {
			if found += strings.Count(c.state, " x"); c.state == "blocked" {
				require.Equal(t, "0", l.query("LLEN "+string(c.Key)))
			}
		}
		require.Equal(t, pushed, found)
	}
}

func TestWaitRefundRestoresTheKey(t *testing.T) {
	l := newWaitingLeader(t)
	l.settle("RPUSH l a b c", "ZADD z 0.1 a 2 b inf c")
	for _, line := range []string{"BLPOP no l 0", "BRPOP l 0", "BLMPOP 0 1 l LEFT COUNT 2", "BLMPOP 0 1 l RIGHT COUNT 2", "BZPOPMIN z 0", "BZMPOP 0 1 z MAX COUNT 2"} {
		p := l.prepare(line)
		wait := p.Wait()
		l.doArgs(wait.Refund(read(t, []byte(l.do(line)))))
		require.Equal(t, "a b c", l.query("LRANGE l 0 -1"), line)
		require.Equal(t, "a 0.1 b 2 c +Inf", l.query("ZRANGE z 0 -1 WITHSCORES"), line)
	}
}

// The first client claims the element of k, but takes that of j.
func TestWaitersTimeOutOnlyOnEmptyKeys(t *testing.T) {
	l := newWaitingLeader(t)
	l.settle("RPUSH k a")
	l.propose("RPUSH j b")
	first, second, third := l.enter("BLPOP j k 0"), l.enter("BLPOP k 1"), l.enter("BLPOP none 1")
	l.Expire(&second.Waiter)
	l.Expire(&third.Waiter)
	l.settle()
	require.Equal(t, []string{"j b", "k a", "left"}, []string{first.state, second.state, third.state})
	require.Equal(t, 2, l.attempts)
}

// A follower may have applied and acknowledged a push before its leader.
func TestWaiterOfALaggingStoreTimesOutInTheLog(t *testing.T) {
	l := newWaitingLeader(t)
	l.Lags = func() bool { return true }
	w := l.enter("BLPOP k 1")
	l.propose("RPUSH other a")
	l.Expire(&w.Waiter)
	l.settle()
	require.Equal(t, "left", w.state)
	require.Equal(t, 1, l.attempts)
}

func TestOldPoppedRepliesLeaveRoomForWrites(t *testing.T) {
	m := newMachine(t)
	m.maxValue = 1 << 20
	born := m.now
	pop := func(i uint64) string {
		return m.do(fmt.Sprintf("DISKV.ONCE k %s 1 LPOP k", kv.NewSessionID(born, 1+i)))
	}
	m.store.LimitMemory(2 << 20)
	for i := range uint64(4) {
		m.do(`EVAL "redis.call('RPUSH', 'k', string.rep('j', 2^19))" 0`)
		pop(i)
	}
	require.Contains(t, m.do("SET k v"), "-OOM")
	require.Greater(t, len(pop(0)), 1<<19, "a retry may still need it")
	m.sleep(2 * time.Minute)
	m.expect("SET k v", "+OK")
	require.Greater(t, len(pop(3)), 1<<19)
}

func TestALookAtTheKeysOfAWaiterLeavesLittleGarbage(t *testing.T) {
	l := newWaitingLeader(t)
	p := l.prepare("BRPOP jobs 0")
	require.LessOrEqual(t, testing.AllocsPerRun(100, func() { p.Wait() }), 1.0, "the list of keys")
	l.resume(p, 0)
	require.LessOrEqual(t, testing.AllocsPerRun(100, func() { l.Leave(&l.resume(p, 0).Waiter) }), 8.0)
}
