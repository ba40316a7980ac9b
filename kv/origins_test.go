package kv_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/origin"
	"diskv/kv"
)

// numbered applies INCR as a command of origin 7.
func (m *machine) numbered(number uint64) string {
	m.begin()
	command := kv.Command{Args: args(m.t, "INCR n")}
	return string(m.store.Apply(nil, origin.Head{Kind: origin.Command, Origin: 7, Number: number}.Append(nil, command.Append(nil))))
}

func TestOriginsSurviveAnImageButNoNewGroup(t *testing.T) {
	m := newMachine(t)
	require.Contains(t, m.numbered(1), "unknown version", "as in release 0.1")
	m.atSecondLevel().apply(origin.Head{Kind: origin.Register, Origin: 7}.Append(nil, nil))
	require.Equal(t, ":1\r\n", m.numbered(1))
	m.store = copyOf(t, m.store)
	require.Empty(t, m.numbered(1))
	require.Equal(t, ":2\r\n", m.numbered(2))
	m.store.BeginAnew()
	require.Empty(t, m.numbered(3))
}

func TestLaterRepliesLeaveThoseOfAnImageIntact(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	m.apply(origin.Head{Kind: origin.Register, Origin: 7}.Append(nil, nil))
	m.numbered(1)
	image := m.store.Image()
	encode := func() (all []byte) {
		require.NoError(t, image.Records(func(record []byte) error {
			all = append(all, record...)
			return nil
		}))
		return all
	}
	before, incr := encode(), kv.Command{Args: args(t, "INCR n")}
	for n := range uint64(20) {
		m.apply(origin.Head{Kind: origin.Command, Origin: 7, Number: 2 + n, Seen: m.store.Slot()}.Append(nil, incr.Append(nil)))
	}
	require.Equal(t, before, encode())
}

// The repetition of a refused write would run after the later writes of its pipeline.
func TestASessionOfAMemberRemembersARefusal(t *testing.T) {
	m, id := newMachine(t).atSecondLevel(), kv.NewSessionID(epoch, 1)
	m.owner = kv.OwnedByMembers
	require.Equal(t, "+OK\r\n", m.do("SET k old"))
	m.store.LimitMemory(1)
	require.Contains(t, m.do(once(id, 1, "k", "SET k new")), "-OOM")
	m.store.LimitMemory(0)
	require.Contains(t, m.do(once(id, 1, "k", "SET k new")), "-OOM")
	require.Equal(t, "+OK\r\n", m.do(once(id, 2, "k", "SET k new")))
}
