package kv_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/backlog"
	"diskv/internal/release"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/kv"
)

var sourceEnd = backlog.Position{ID: backlog.ID{1}, Offset: 100}

// move applies an edit of the present version, and returns the reply.
func (f *follower) move(e switchover.Edit) string {
	e.Version = f.store.Switchover().Version
	cmd := kv.Command{User: kv.Member, Args: [][]byte{[]byte("DISKV.SWITCHOVER"), []byte(e.Phase.String()), e.Append(nil)}}
	return f.apply(cmd.Append(nil))
}

// switched returns a group that has taken over at sourceEnd, with a key that expires in a minute.
func switched(t *testing.T) *follower {
	t.Helper()
	f := &follower{machine: newMachine(t)}
	start := switchover.Edit{Phase: switchover.Following, Source: "source:6379", Login: upstream.Login{Password: "secret"}}
	f.store.RaiseLevel(release.Second)
	require.Contains(t, f.move(start), "needs feature level 0.3")
	f.store.RaiseLevel(release.Switchover)
	require.Equal(t, stepDone, f.move(start))
	require.Contains(t, f.do("DISKV.FOLLOW other:6379"), "diskvctl migrate start")
	f.claim()
	f.must(upstream.Step{Kind: upstream.Begin, Text: sourceEnd.ID.String(), Offset: sourceEnd.Offset})
	f.load(fmt.Sprint("SET brief 1 PXAT ", f.date(time.Minute)))
	f.must(upstream.Step{Kind: upstream.Switch, Offset: 3})
	require.Equal(t, stepDone, f.move(switchover.Edit{Phase: switchover.Switching, Source: "source:6379"}))
	f.restart()
	require.Contains(t, f.do("SET k 1"), readOnly)
	require.Equal(t, stepDone, f.move(switchover.Edit{Phase: switchover.Switched, At: sourceEnd}))
	return f
}

func TestFeedContinuesTheHistoryOfTheSource(t *testing.T) {
	f := switched(t)
	require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Apply}, "SET late 1")), "STALELINK")
	require.Equal(t, stepDone, f.do("SET k 1"))
	cursor, ok := f.store.Feed().Seek(f.store.Switchover().Translate(sourceEnd))
	require.True(t, ok)
	require.Equal(t, "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\n1\r\n", string(cursor.Next(f.store.Feed().End().Offset)))
	f.restart()
}

func TestFrozenGroupKeepsItsFeedStill(t *testing.T) {
	f := switched(t)
	require.Equal(t, stepDone, f.move(switchover.Edit{Phase: switchover.Returning}))
	end := f.store.Feed().End()
	f.restart()
	f.now += int64(2 * time.Minute)
	for _, line := range []string{"SET k 1", `EVAL "return redis.call('SET', 'k', 1)" 0`, "FUNCTION FLUSH"} {
		require.Contains(t, f.do(line), "READONLY", line)
	}
	for _, line := range []string{"DISKV.FEED seed", `EVAL "return redis.call('PUBLISH', 'c', 1)" 0`} {
		require.NotContains(t, f.do(line), "ERR", line)
	}
	require.Equal(t, []any{end, 1}, []any{f.store.Feed().End(), f.store.Keys()})

	require.Equal(t, stepDone, f.move(switchover.Edit{Phase: switchover.Switched}))
	require.Equal(t, stepDone, f.do("SET k 1"))
	require.Equal(t, 1, f.store.Keys(), "the other key has expired")
}

func TestReturnedGroupTakesNoFullCopy(t *testing.T) {
	f := switched(t)
	require.Equal(t, stepDone, f.move(switchover.Edit{Phase: switchover.Returning}))
	require.Equal(t, stepDone, f.move(switchover.Edit{Phase: switchover.Restoring, At: f.store.Feed().End()}))
	require.Equal(t, stepDone, f.move(switchover.Edit{Phase: switchover.Returned}))
	f.claim()
	require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Begin, Text: "restarted"})), "may lack writes that the group holds")
	f.restart()

	require.Equal(t, stepDone, f.move(switchover.Edit{Phase: switchover.Following, Source: "source:6379"}))
	f.claim()
	f.beginCopy()
}

func TestReplicaOfNoOneEndsAMove(t *testing.T) {
	f := switched(t)
	require.Equal(t, stepDone, f.move(switchover.Edit{Phase: switchover.Returning}))
	require.Contains(t, f.store.Obstacles()[0], "REPLICAOF NO ONE")
	require.Equal(t, stepDone, f.do(`DISKV.FOLLOW ""`))
	f.restart()
	require.Equal(t, stepDone, f.do("SET k 1"))
	require.Equal(t, switchover.None, f.store.Switchover().Phase)
	require.Zero(t, f.store.Source().Login)
}

func TestABackupLacksThePasswordsOfTheSourceAndReplaysAlike(t *testing.T) {
	login := upstream.Login{Password: "sesame"}
	start := switchover.Edit{Phase: switchover.Following, Source: "source:6379", Login: login, Notes: "sesame", Sentinels: switchover.Sentinels{Login: login}}
	f := &follower{machine: newMachine(t)}
	f.store.RaiseLevel(release.BackupsWithoutPasswords)
	require.Equal(t, stepDone, f.move(start))
	f.claim()
	f.must(upstream.Step{Kind: upstream.Begin, Text: sourceEnd.ID.String(), Offset: sourceEnd.Offset})

	image := f.store.Image()
	image.HidePasswords()
	require.NoError(t, image.Records(func(record []byte) error {
		require.NotContains(t, string(record), "sesame")
		return nil
	}))
	require.Equal(t, login, f.store.Source().Login)

	link := f.store.Source().Link
	start.Login.Password = "another"
	require.Equal(t, stepDone, f.move(start))
	require.Equal(t, link, f.store.Source().Link, "a replay from the backup cannot compare the passwords")
}
