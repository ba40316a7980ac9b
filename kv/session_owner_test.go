package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
)

const foreignSession = "-SESSIONINVALID the session belongs to another user: start a new session\r\n"

// atSecondLevel gives the machine level 0.2, and its sessions to their users.
func (m *machine) atSecondLevel() *machine {
	m.store.RaiseLevel(release.Second)
	m.owner = kv.OwnedByUser
	return m
}

func TestSessionRefusesOtherOwners(t *testing.T) {
	type owner struct {
		user string
		kind kv.Owner
	}
	owners := []owner{{"", kv.OwnedByUser}, {"u", kv.OwnedByUser}, {"u", kv.OwnedByMembers}}
	for _, first := range owners {
		m, id := newMachine(t).atSecondLevel().as("+@all ~*"), kv.NewSessionID(epoch, 1)
		m.user, m.owner = first.user, first.kind
		require.Equal(t, ":1\r\n", m.do(once(id, 1, "k", "INCR k")))
		m.store = copyOf(t, m.store)
		for _, other := range owners {
			m.user, m.owner = other.user, other.kind
			if other != first {
				require.Equal(t, foreignSession, m.do(once(id, 1, "k", "GET k")))
				require.Equal(t, foreignSession, m.do(once(id, 2, "k", "INCR k")))
			}
		}
		m.user, m.owner = first.user, first.kind
		require.Equal(t, ":2\r\n", m.do(once(id, 2, "k", "INCR k")))
	}
}

func TestSessionContinuesWhenTheLevelRises(t *testing.T) {
	m, id := newMachine(t).as("+@all ~*"), kv.NewSessionID(epoch, 1)
	require.Equal(t, ":1\r\n", m.do(once(id, 1, "k", "INCR k")))
	m.owner = kv.OwnedByUser
	require.Contains(t, m.do(once(id, 2, "k", "INCR k")), "unknown version", "as in release 0.1")

	m.atSecondLevel()
	require.Equal(t, ":1\r\n", m.do(once(id, 1, "k", "INCR k")))
	require.Equal(t, ":2\r\n", m.do(once(id, 2, "k", "INCR k")))
	m.owner = kv.Unowned // from a leader that has not applied the level yet
	require.Equal(t, ":3\r\n", m.do(once(id, 3, "k", "INCR k")))
	m.user, m.owner = "", kv.OwnedByUser
	require.Equal(t, foreignSession, m.do(once(id, 3, "k", "INCR k")))
}

func TestOwnersMoveWithTheirShards(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, shard.Count-1))
	a, b, id := newGroup(t, 1).atSecondLevel(), newGroup(t, 2).atSecondLevel().as("+@all ~*"), kv.NewSessionID(epoch, 1)
	a.take(c[1], c[0])
	require.Equal(t, ":1\r\n", a.do(once(id, 1, "k", "INCR k")))
	a.take(c[2], nil)
	b.take(c[2], c[1])
	a.freeze(2, 2, 0)
	a.store = copyOf(t, a.store)
	o, _ := a.store.Shards().Outgoing(2, 2, 0)
	chunk, err := o.Chunk(nil, 128)
	require.NoError(t, err)
	require.EqualValues(t, 3, chunk[0], "version")
	require.Contains(t, string(chunk), string(golden.Hex("01 0068e5cf8b010000 0100000000000000 0100000000000000 cd1d 02 04000000 3a310d0a 07000000 64656661756c74")))
	old := newGroup(t, 2)
	old.take(c[2], c[1])
	require.Contains(t, old.apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)), "unknown version")

	b.pull(a, 1<<20)
	require.Equal(t, foreignSession, b.do(once(id, 1, "k", "INCR k")))
	b.user = ""
	require.Equal(t, ":1\r\n", b.do(once(id, 1, "k", "INCR k")))
}

func TestOnlyUsersWhoCanWriteTakeMemoryForSessions(t *testing.T) {
	for _, c := range []struct {
		rules, command string
		remembered     bool
	}{
		{"+get %R~k", "GET k", false},
		{"+@all -@write ~*", "EVAL return 0", false},
		{"+@all -@write ~* &*", "DISKV.EXEC k 0 2 GET k 3 PUBLISH c m", false},
		{"+@all -@dangerous %R~*", "GET k", false},
		{"+@all -@dangerous %R~*", "FUNCTION FLUSH", true},
		{"+get ~k (+set %R~*)", "GET k", false},
		{"+get ~k (+set %W~other)", "GET k", true},
		{"+set|k ~k", "SET k v", true},
		{"+flushall", "FLUSHALL", true},
		{"+eval +incr ~*", `EVAL "return redis.call('incr', 'n')" 0`, true},
	} {
		m := newMachine(t).atSecondLevel().as(c.rules)
		m.do(c.command) // the store keeps the source of a script
		before := m.store.Memory()
		require.NotRegexp(t, "^-", m.do(once(kv.NewSessionID(epoch, 1), 1, "k", c.command)), c.rules)
		require.Equal(t, c.remembered, m.store.Sessions() == 1, c.rules)
		require.Equal(t, c.remembered, m.store.Memory() > before, c.rules)
	}
}

func TestSessionsOfMembersKeepTheRepliesOfWriters(t *testing.T) {
	m, id := newMachine(t).atSecondLevel(), kv.NewSessionID(epoch, 1)
	large := strings.Repeat("v", 2*kv.MaxSessionReply)
	m.owner = kv.OwnedByMembers
	for i, line := range []string{"GETSET k new", "SET k new GET", "GETEX k EX 100"} {
		m.doArgs([][]byte{[]byte("SET"), []byte("k"), []byte(large)})
		reply := m.do(once(id, 1+i, "k", line))
		require.Contains(t, reply, large)
		require.Equal(t, reply, m.do(once(id, 1+i, "k", line)), line)
	}

	before := m.as("+@all -@write ~*").store.Memory()
	require.Contains(t, m.do(once(kv.NewSessionID(epoch, 2), 1, "k", `EVAL_RO "return redis.call('get', KEYS[1])" 1 k`)), large)
	require.Less(t, m.store.Memory()-before, int64(len(large)))
}

func TestTheSessionsOfMembersKeepFewCopiesOfALargeValue(t *testing.T) {
	const limit, size = 16 << 20, 1 << 20
	for level, bounded := range map[release.Level]bool{release.Fifth: false, release.Current: true} {
		m := newMachine(t)
		m.store.RaiseLevel(level)
		m.do(fmt.Sprint("DISKV.SETTINGS maxmemory ", limit))
		m.doArgs([][]byte{[]byte("SET"), []byte("k"), make([]byte, size)})
		m.owner = kv.OwnedByMembers
		for i := range uint64(12) {
			require.Greater(t, len(m.do(once(kv.NewSessionID(epoch, 1+i), 1, "k", "GETEX k EX 100"))), size)
		}
		require.Equal(t, bounded, m.store.Memory() < limit/2)
		pop := once(kv.NewSessionID(epoch, 99), 1, "k", "GETDEL k")
		m.do(pop)
		require.Greater(t, len(m.do(pop)), size)
	}
}
