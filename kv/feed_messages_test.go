package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/feedqueue"
	"diskv/internal/state/switchover"
	"diskv/kv"
)

const twoMessages = "DISKV.MESSAGES publish a 1 spublish b 2"

func TestLoggedMessagesReachOnlyTheFeed(t *testing.T) {
	m := machineAt(t, release.Current)
	m.store.Listen(func(p kv.Publication) { t.Errorf("the subscribers get %q twice", p.Payload) })
	require.False(t, m.store.ReplicatesMessages())
	m.mustDo(twoMessages)
	require.Nil(t, m.store.Feed())

	f := m.startFeed()
	require.True(t, m.store.ReplicatesMessages())
	m.mustDo(twoMessages)
	require.Equal(t, "publish a 1; spublish b 2", f.text())

	m.mustDo("DISKV.SETTINGS rdb-dialect redis-6.2")
	m.mustDo(twoMessages)
	require.Equal(t, "publish a 1", f.text(), "that release has no shard channels")

	m.mustDo("DISKV.SETTINGS replicate-publish no")
	require.False(t, m.store.ReplicatesMessages())
	m.mustDo(twoMessages)
	require.Empty(t, f.text())
}

func TestMalformedMessagesAddNothingToTheFeed(t *testing.T) {
	m := machineAt(t, release.Current)
	f := m.startFeed()
	for _, line := range []string{"DISKV.MESSAGES publish a 1 publish b", "DISKV.MESSAGES publish a 1 set b 2"} {
		require.Contains(t, m.do(line), "-ERR syntax error", line)
	}
	require.Empty(t, f.text())
}

func TestAnUpgradeTurnsOnTheReplicationOfPlainMessages(t *testing.T) {
	m := machineAt(t, release.Sixth)
	m.startFeed()
	require.False(t, m.store.ReplicatesMessages())
	require.Contains(t, m.do(twoMessages), "feature level 0.7")

	m.store.RaiseLevel(release.ReplicatedMessages)
	require.False(t, m.store.ReplicatesMessages(), "an old log replays as before")

	m.store.RaiseLevel(release.MessagesAfterUpgrades)
	require.True(t, m.store.ReplicatesMessages())
	require.True(t, copyOf(t, m.store).ReplicatesMessages())

	m.mustDo("DISKV.SETTINGS replicate-publish no")
	require.False(t, copyOf(t, m.store).ReplicatesMessages(), "a restart is no rise")
	m.store.RaiseLevel(release.MessagesAfterUpgrades + 1)
	require.False(t, m.store.ReplicatesMessages(), "a later rise keeps the choice")
}

func TestAFrozenFeedTakesNoMessages(t *testing.T) {
	f := switched(t)
	f.store.RaiseLevel(release.Current)
	f.mustDo("DISKV.SETTINGS replicate-publish yes")
	require.True(t, f.store.ReplicatesMessages())
	require.Equal(t, stepDone, f.move(switchover.Edit{Phase: switchover.Returning}))
	end := f.store.Feed().End()
	require.Equal(t, "+OK\r\n", f.do(twoMessages))
	require.Equal(t, end, f.store.Feed().End())
}

func TestTheLowestTimeLimitCoversAFullBatchOfMessages(t *testing.T) {
	m := machineAt(t, release.Current)
	f := m.startFeed()
	m.mustDo("DISKV.SETTINGS command-time-limit 1")
	var q feedqueue.Queue
	for range 10_000 {
		q.Add(false, []byte("a"), []byte("1"))
	}
	b := q.Take()[0]
	m.mustDo("DISKV.MESSAGES" + strings.Repeat(" publish a 1", b.Messages()))
	require.Len(t, commandsIn(t, f.bytes()), b.Messages())
}
