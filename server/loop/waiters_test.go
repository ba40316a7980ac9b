package loop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/replica"
)

func TestABlockedCommandGetsTheElementOfAScript(t *testing.T) {
	g := newRig(t, setup{size: 3})
	pop := new(call)
	g.follower().put(func(r *replica.Replica) { r.Await(pop, encode("BLPOP", "q", "0"), 0) })
	g.run(time.Second)
	require.False(t, pop.done)
	g.leader().do("EVAL", "redis.call('RPUSH', 'q', 'job')", "0") // only the state shows this push
	require.Equal(t, "*2\r\n$1\r\nq\r\n$3\r\njob", g.await(pop))
}

func TestTheLeadersFactsJudgeTheWritesOfFollowers(t *testing.T) {
	g := newRig(t, setup{size: 3})
	g.leader().facts.LowDiskError = "MISCONF low"
	require.Equal(t, "-MISCONF low", g.follower().do("SET", "k", "v"))
	g.leader().facts = Facts{FewReplicas: true}
	require.Contains(t, g.follower().do("SET", "k", "v"), "-NOREPLICAS")
	g.leader().facts = Facts{}
	require.Equal(t, "+OK", g.follower().do("SET", "k", "v"))
}

// The element belongs to the blocked client from its push on, but only the leader's dispatcher holds reads back for that.
func TestTheDispatcherLearnsThatItsMemberLeads(t *testing.T) {
	g := newRig(t, setup{size: 3})
	m := g.leader()
	g.follower().put(func(r *replica.Replica) { r.Await(new(call), encode("BLPOP", "q", "0"), 0) })
	g.run(time.Second)
	m.do("EVAL", "redis.call('RPUSH', 'q', 'job')", "0")
	now, _ := m.r.LeaderTime()
	reply, answered := m.store().Query(nil, now, encode("LLEN", "q"))
	require.False(t, answered, "%q", reply)
}
