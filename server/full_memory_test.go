package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/verdict"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// fullGroup is a group that the list jobs has filled. The deletion of that list ends the refusals.
type fullGroup struct {
	*group
	admin *conn // at the leader
}

func startFullGroup(t *testing.T, changes ...func(*server.Options)) fullGroup {
	t.Helper()
	g := fullGroup{group: steadyGroup(t, 3, append(changes, forwarding)...)}
	g.admin = g.dialLeader()
	g.admin.do("SCRIPT LOAD " + anyCall)
	g.fill(t)
	time.Sleep(2 * time.Second) // for the reports of all members
	return g
}

func (g fullGroup) fill(t *testing.T) {
	t.Helper()
	require.Equal(t, "OK", g.admin.do("CONFIG SET maxmemory 0"))
	g.admin.do("RPUSH jobs" + strings.Repeat(" "+strings.Repeat("j", 1000), 1000))
	require.Equal(t, "OK", g.admin.do("CONFIG SET maxmemory 500kb"))
	for i := range g.nodes {
		g.dial(i).do("LLEN jobs")
	}
}

// slotsOf returns the number of slots that a step takes.
func (g fullGroup) slotsOf(t *testing.T, step func()) int64 {
	t.Helper()
	before := number(t, g.admin.text("INFO diskv"), "slot_commit")
	step()
	return number(t, g.admin.text("INFO diskv"), "slot_commit") - before
}

func onlyLeaderServes(o *server.Options) { o.Replica.LeaderOnly = true }

func TestRefusedWritesTakeNoSlots(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*server.Options){"at each member": forwarding, "forwarded": onlyLeaderServes} {
		bubble.Run(t, name, func(t *testing.T) {
			g := startFullGroup(t, change)
			call := callAny(g.admin)
			for i := range g.nodes {
				c := g.dial(i)
				slots := g.slotsOf(t, func() {
					for range 30 {
						replies := c.pipeline("SET k v", "SET k v EX 9", call+"RPUSH jobs x", "LLEN jobs", "SADD s m", "MULTI", "SET k v", "EXEC")
						require.Regexp(t, `^(-OOM [^|]*\|){3}1000\|-OOM [^|]*\|OK\|[^|]*\|-EXECABORT `, strings.Join(replies, "|"))
					}
				})
				require.Less(t, slots, int64(10), "member %d", i)
			}
		})
	}
}

func TestARefusalKeepsItsPlaceAmongTheWrites(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*server.Options){"at each member": forwarding, "forwarded": onlyLeaderServes} {
		bubble.Run(t, name, func(t *testing.T) {
			g := startFullGroup(t, change)
			for i := range g.nodes {
				c, other := g.dial(i), g.dial((i+1)%3)
				replies := c.pipeline("SET k early", "DEL jobs", "SET k late", "GET k")
				require.Regexp(t, `^-OOM [^|]*\|1\|OK\|"late"$`, strings.Join(replies, "|"))
				for _, frees := range []string{"DEL jobs", "CONFIG SET maxmemory 1gb", "PEXPIRE jobs 1"} {
					g.fill(t)
					require.Regexp(t, "^-OOM ", c.do("SET k v"))
					other.do(frees)
					if frees == "PEXPIRE jobs 1" {
						time.Sleep(2 * time.Millisecond)
					}
					require.Equal(t, "OK", c.do("SET k v"), frees)
				}
				g.fill(t)
			}
		})
	}
}

func TestPipelinesOfAFullGroupShareTheirSlots(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startFullGroup(t)
		// The queue is small, because pops from large values on disk need further slots.
		require.Equal(t, []string{"OK", "400", "OK"},
			g.admin.pipeline("CONFIG SET maxmemory 0", "RPUSH queue"+strings.Repeat(" j", 400), "CONFIG SET maxmemory 1"))
		work := callAny(g.admin) + "RPOPLPUSH queue active"
		for _, lines := range [][]string{{work}, {work, "SET k v"}, {"SET k v", "LPOP queue"}} {
			slots := g.slotsOf(t, func() {
				for i, reply := range g.admin.pipeline(slices.Repeat(lines, 100)...) {
					require.Equal(t, lines[i%len(lines)] == "SET k v", strings.HasPrefix(reply, "-OOM "), reply)
				}
			})
			require.Less(t, slots, int64(15), lines)
		}
	})
}

// testRelay sends operations as a proxy does.
type testRelay struct {
	*conn
	sessions []string
	seq      int
}

// round numbers some writes. ends means that no further one belongs to their round.
func (r *testRelay) round(ends bool, lines ...string) string {
	r.seq++
	for i, line := range lines {
		if i == len(r.sessions) {
			r.sessions = append(r.sessions, r.text("DISKV.SESSION"))
		}
		word := "DISKV.OP"
		if ends && i == len(lines)-1 {
			word = "DISKV.OP.FRESH"
		}
		lines[i] = fmt.Sprint(word, " ", r.sessions[i], " ", r.seq, " ", line)
	}
	lines[0] = "DISKV.RESUME " + lines[0]
	return strings.Join(r.pipeline(lines...), "|")
}

// remembers reports whether the group has the reply to an operation of the last round.
func (r *testRelay) remembers(place int) bool {
	return r.do(fmt.Sprint("DISKV.OP ", r.sessions[place], " ", r.seq, " DISKV.REVOKE")) != "0"
}

func TestTheGroupRemembersARefusalOnlyBeforeALoggedWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startFullGroup(t)
		call := callAny(g.admin)
		r := &testRelay{conn: g.dial(g.follower())}
		r.do("DISKV.RELAY token")
		require.Regexp(t, `^(-OOM [^|]*\|?){3}$`, r.round(true, "SET a 1", "SET b 1", "SET c 1"))
		require.False(t, r.remembers(0) || r.remembers(1) || r.remembers(2))

		for _, write := range []string{"LPOP jobs", call + "LPOP jobs"} {
			require.Regexp(t, `^-OOM [^|]*\|"j+"$`, r.round(true, "SET a 1", write))
			require.True(t, r.remembers(0), write)
		}
		require.Regexp(t, `^"j+"\|-OOM `, r.round(true, "LPOP jobs", "SET a 1"))
		require.False(t, r.remembers(1))

		require.Regexp(t, "^-OOM ", r.round(false, "SET a 1"))
		require.Equal(t, "-"+verdict.LongRead, r.round(true, "DEL jobs"), "the refusal may not have reached the proxy")
		require.Equal(t, "1", r.round(true, "DEL jobs"))
	})
}

func TestAWriteThatMayHaveAnotherCopyIsRefusedInTheLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startFullGroup(t)
		write := "DISKV.ONCE k " + g.admin.text("DISKV.SESSION") + " 1 SET k v"
		slots := g.slotsOf(t, func() {
			for range 10 {
				require.Regexp(t, "^-OOM ", g.admin.do(write))
			}
		})
		require.GreaterOrEqual(t, slots, int64(10))
	})
}
