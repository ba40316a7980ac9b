package sidecar

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// Three of these jobs fill the share of a memory limit of 4 MiB.
var largeJob = strings.Repeat("j", 400_000)

func fillQueue(admin *app, jobs int) {
	admin.t.Helper()
	for range jobs {
		admin.do("RPUSH q " + largeJob)
	}
	admin.check("CONFIG SET maxmemory 4mb", "+OK")
}

func (a *app) heldReplies() int { return a.number("INFO memory", "mem_held_replies") }

func TestNoJobIsLostAmongManyLostReplies(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		workers, g := make([]*app, 8), r.gates[0]
		fillQueue(admin, len(workers))
		for i := range workers {
			workers[i] = r.connect()
			workers[i].check("DEL n", ":0")
		}
		g.set(func() { g.mute = true })
		for _, w := range workers {
			w.send("BLPOP q 0")
		}
		require.Eventually(r.t, func() bool { return admin.do("LLEN q") == ":5\r\n" }, time.Minute, 5*time.Millisecond)
		time.Sleep(300 * time.Millisecond)
		admin.check("LLEN q", ":5")
		g.cutNow()
		for _, w := range workers {
			require.Contains(r.t, w.read(1), largeJob)
		}
		r.await("the receipts", func(s status) bool { return s.Receipts == 0 })
		require.Zero(r.t, admin.heldReplies())
	})
}

func TestAPipelineThatIsSentBackKeepsItsOrder(t *testing.T) {
	virtual(t)
	for name, pop := range map[string]string{
		"small command": "LPOP q", "large command": `EVAL "return redis.call('LPOP', 'q')" 0 ` + strings.Repeat("x", 1100_000),
	} {
		for place, at := range map[string]int{"leader": 0, "forwarding member": 1} {
			t.Run(name+" at a "+place, func(t *testing.T) {
				t.Parallel()
				bubble.Test(t, func(t *testing.T) {
					g := inproc.Start(t, 3)
					leader := g.Leader()
					admin, listener := dial(t, g.Addrs[leader]), dial(t, g.Addrs[(leader+at)%3])
					r := rigFor(t, &inproc.Group{Addrs: []string{g.Addrs[(leader+at)%3]}}, Options{})
					const jobs = 5
					fillQueue(admin, jobs)
					listener.do("SUBSCRIBE c")
					a := r.connect()
					a.send(strings.Repeat(pop+"; INCR n; PUBLISH c m;", jobs) + "LLEN q")
					for n := range jobs {
						require.Contains(t, a.read(1), largeJob)
						a.expect(2, ":"+string(rune('1'+n))+" :1")
						listener.expect(1, "*3 $7 message $1 c $1 m")
					}
					a.expect(1, ":0")
					listener.check("PING", "*2 $4 pong $0")
				})
			})
		}
	}
}

func TestAStoppingProxyLeavesNoReplyBehind(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		admin.do("RPUSH q " + largeJob[:4000])
		r.connect().do("LPOP q")
		r.stop()
		require.NoError(r.t, <-r.ended)
		require.Zero(r.t, admin.heldReplies())
	})
}

func TestAProxyThatStopsAtItsTimeoutLeavesNoReplyBehind(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		fillQueue(admin, 2)
		a, g := r.connect(), r.gates[0]
		a.check("DEL n", ":0")
		g.set(func() { g.mute = true })
		a.send("LPOP q; LPOP q")
		require.Eventually(r.t, func() bool { return admin.heldReplies() > 2*len(largeJob) }, time.Minute, 5*time.Millisecond)
		r.stop()
		require.NoError(r.t, <-r.ended)
		require.Contains(r.t, r.log.String(), "--shutdown-timeout")
		require.Zero(r.t, admin.heldReplies())
		admin.check("LLEN q", ":2")
	})
}

func TestTheRepliesOfADeadProxyGiveWay(t *testing.T) {
	virtual(t)
	scenario(t, 1, func(r *rig, admin *app) {
		fillQueue(admin, 4)
		dead := dial(r.t, r.Addrs[0])
		dead.do("DISKV.RELAY dead")
		for range 3 {
			id := strings.Fields(dead.do("DISKV.SESSION"))[1]
			require.Contains(r.t, dead.do("DISKV.OP "+id+" 1 LPOP q"), largeJob)
		}
		require.Regexp(r.t, "^-TRYAGAIN the command was not executed: .*no space", r.connect().do("BLPOP q 0"))
		require.Equal(r.t, 1, admin.number("INFO memory", "held_replies_stuck"))
		time.Sleep(10 * time.Second)
		require.Contains(r.t, r.connect().do("BLPOP q 0"), largeJob)
		r.await("the receipts", func(s status) bool { return s.Receipts == 0 })
		require.Zero(r.t, admin.heldReplies())
	})
}

func TestAForwardedScriptKeepsItsTrial(t *testing.T) {
	virtual(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		leader := g.Leader()
		admin := dial(t, g.Addrs[leader])
		a := rigFor(t, &inproc.Group{Addrs: []string{g.Addrs[(leader+1)%3]}}, Options{}).connect()
		const poll = `EVAL "return redis.call('GET','n')" 1 n`
		for range 20 {
			a.do(poll)
		}
		before := admin.number("INFO diskv", "slot_commit")
		a.check(poll, "$-1")
		require.Equal(t, before, admin.number("INFO diskv", "slot_commit"))
	})
}
