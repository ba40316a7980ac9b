package kv_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
)

func TestIdleTime(t *testing.T) {
	m := newMachine(t)
	m.do("SET k v")
	for _, access := range []string{"GET k", "TOUCH k", "APPEND k x", "SET k w"} {
		m.sleep(5 * time.Second)
		m.expect("TTL k", ":-1", "TYPE k", "string", "EXISTS k", ":1", "OBJECT IDLETIME k", ":5", "OBJECT IDLETIME k", ":5")
		m.expect(access, "", "OBJECT IDLETIME k", ":0")
	}
	m.store = copyOf(t, m.store)
	m.sleep(7 * time.Second)
	for _, step := range [][2]string{{"GET k", ":7"}, {"TOUCH k", ":0"}} {
		query := kv.Command{NoTouch: true, Args: args(t, step[0])}
		m.store.Query(nil, m.now, query.Append(nil))
		m.expect("OBJECT IDLETIME k", step[1])
	}
}

func TestReadsCannotMakeMembersDiverge(t *testing.T) {
	leader, follower := newMachine(t), newMachine(t)
	for _, line := range []string{
		"SET k v", `EVAL "return redis.call('set','idle',redis.call('object','idletime','k'))" 0`,
		"DISKV.EXEC k 0 3 OBJECT IDLETIME k 2 INCR n", "DEL k",
	} {
		leader.sleep(time.Minute)
		follower.sleep(time.Minute)
		leader.do("GET k")
		require.Equal(t, leader.do(line), follower.do(line), line)
		require.Equal(t, leader.store.Effects(), follower.store.Effects(), line)
		require.Equal(t, leader.store.Digest(), follower.store.Digest(), line)
	}
}

func TestUseAtAnotherMemberCountsOnlyForTheSameVersion(t *testing.T) {
	here, there := newMachine(t), newMachine(t)
	both := func(line string) {
		for _, m := range []*machine{here, there} {
			m.do(line)
			m.sleep(time.Minute)
		}
	}
	fetch := func() {
		changed, second := there.store.LastUse(0, []byte("k"), there.now)
		here.store.NoteUse(0, []byte("k"), changed, second, here.now)
	}
	both("SET k v")
	fetch()
	here.expect("OBJECT IDLETIME k", ":60")
	there.do("GET k")
	both("SET other v")
	fetch()
	here.expect("OBJECT IDLETIME k", ":60")

	here.do("SET k w")
	both("SET other v")
	there.do("GET k")
	fetch()
	here.expect("OBJECT IDLETIME k", ":60")
}
