package sidecar

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/bubble"
	"diskv/tests/inproc"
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
		require.Less(r.t, admin.number("INFO memory", "used_memory"), len(largeJob))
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
		before := admin.number("INFO memory", "used_memory")
		r.connect().do("LPOP q")
		r.stop()
		require.NoError(r.t, <-r.ended)
		require.Less(r.t, admin.number("INFO memory", "used_memory"), before-3000)
	})
}
